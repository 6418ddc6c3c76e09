/*
 * range_drop.c - all keys of some slots go at once.
 *
 *   the slots locked: names (memory, and rows that memory does not know) -> DEL effects; then under the gate
 *   frames into the log, one deletion of the range into the memtable; then the objects are forgotten
 *
 * (1) Nothing is changed before every name is known: a store that cannot be read leaves all as it was.
 * (2) Nothing of the slots is in the air (pass), and tombstones in memory are forgotten too: no older or later row of theirs lands
 *     after the deletion but by a command that came after it.
 * (3) A crash finds either the deletion or frames that replay redoes key by key. A floor that is beyond them was written after it.
 * (4) If keys were ever renamed across slots, which happens only outside a cluster, a slot's range may hold elements of other slots' keys.
 *     Then only records and hints are deleted as ranges, and the elements are left to the reaper.
 */
#include "engine/set/copy/range.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/words.h"
#include "engine/key/record.h"
#include "engine/key/row.h"
#include "engine/set/copy/script.h"
#include "engine/set/slot/counts.h"
#include "engine/set/slot/garbage.h"
#include "engine/set/txn/internal.h"
#include "engine/set/writer/reclaim_saved.h"

#include <stdlib.h>

struct place { /* in the script's text */
    size_t at, size;
};

struct drop {
    struct set *set;
    struct space *space;
    struct script script;
    struct buf places;  /* struct place of each name */
    slot_t first, last; /* locked */
    uint64_t keys;
    bool crossed;       /* rule (4) applies */
    struct buf garbage; /* then: struct garbage of each BIG key */
};

/* ---- Names ---- */

static void add_name(struct drop *d, slot_t slot, struct slice name, bool expires)
{
    size_t at = script_key(&d->script, slot);

    WORDS(&d->script.text, SLICE_LITERAL("DEL"), name);
    buf_append(&d->places, &(struct place){d->script.text.size - 2 - name.size, name.size}, sizeof(struct place));
    (void)script_effect(&d->script, at, -1, expires ? -1 : 0);
}

static void add_rows(struct drop *d, slot_t slot, unsigned form, struct slice value)
{
    struct garbage g = {.uid = atomic_load(&d->space->uid), .slot = slot};

    if (!d->crossed || form != OBJ_BIG || value.size < sizeof(struct obj_big))
        return;
    memcpy(&g.id, value.data, sizeof g.id);
    buf_append(&d->garbage, &g, sizeof g);
}

/* Clients that cache these keys would hear of no further change from this node. */
static void report_names(const struct drop *d)
{
    enum { NAMES_MAX = 256 }; /* in one message */
    const struct place *places = (const struct place *)d->places.data;
    size_t all = d->places.size / sizeof *places;
    struct slice names[NAMES_MAX];

    for (size_t i = 0; i < all;) {
        size_t count = 0;

        for (; count < NAMES_MAX && i < all; i++)
            names[count++] = slice_of(d->script.text.data + places[i].at, places[i].size);
        set_report_dropped(d->set, names, count);
    }
}

static void names_in_memory(struct drop *d, slot_t number)
{
    const struct table *table = &d->space->slots[number].table;

    for (uint32_t i = 0; i < table->capacity; i++) {
        const struct obj *o = table_at(table, i);

        if (o == NULL || o->state & STATE_TOMB)
            continue;
        add_name(d, number, obj_key(o), o->expire_ms != 0);
        add_rows(d, number, o->form, obj_value(o));
    }
}

static enum err names_in_store(struct drop *d, slot_t number)
{
    struct cursor *c = NULL;
    struct record record;
    struct row row;
    enum err e;

    TRY(slot_rows_open(d->set, d->space, number, ROW_KEY, STORE_SCAN, &c));
    for (cursor_first(c); cursor_valid(c); cursor_next(c)) {
        if ((e = row_parse(cursor_key(c), &row)) != OK || (e = record_decode(cursor_value(c), &record)) != OK)
            goto done;
        if (table_find(&d->space->slots[number].table, row.hash, row.name) != NULL)
            continue;
        add_name(d, number, row.name, record.expire_ms != 0);
        add_rows(d, number, record.form, record.value);
    }
    e = cursor_end(c);
done:
    cursor_close(c);
    return e;
}

static enum err find_names(struct drop *d)
{
    for (unsigned i = d->first; i <= d->last; i++)
        parcels_deliver(d->set, (slot_t)i);
    d->crossed = rename_crossed_slots(d->set, d->space);
    for (unsigned i = d->first; i <= d->last; i++) {
        const struct slot *slot = &d->space->slots[i];

        names_in_memory(d, (slot_t)i);
        if (slot->live != slot->keys)
            TRY(names_in_store(d, (slot_t)i));
    }
    script_end(&d->script);
    return OK;
}

/* ---- Dropping ---- */

static void count_frame(struct drop *d, const struct script_frame *f, lsn_t end)
{
    struct slot *slot = &d->space->slots[f->slot];

    if (slot->counts_since == 0)
        slot->counts_since = end;
    slot_changed(d->space, f->slot);
    set_count(d->set, d->space, f->slot, f->keys, f->expires);
    d->keys += (uint64_t)-f->keys;
}

static void delete_kind(struct drop *d, struct batch *b, slot_t slot, enum row_kind kind)
{
    struct buf lower = {0}, upper = {0};

    row_kind_start(&lower, slot, kind);
    row_kind_start(&upper, slot, kind);
    row_successor(&upper);
    batch_delete_range(b, set_family(d->set, d->space), buf_slice(&lower), buf_slice(&upper));
    buf_free(&lower);
    buf_free(&upper);
}

/* The rows go in the memtable, whose flush waits for the gate and syncs the log. */
static enum err delete_rows(struct drop *d)
{
    const struct garbage *garbage = (const struct garbage *)d->garbage.data;
    size_t garbage_count = d->garbage.size / sizeof *garbage;
    struct batch *b = batch_new();
    struct buf lower = {0}, upper = {0};
    enum err e;

    row_slot(&lower, d->first);
    row_slot(&upper, d->last + 1u);
    if (!d->crossed)
        batch_delete_range(b, set_family(d->set, d->space), buf_slice(&lower), buf_slice(&upper));
    for (unsigned i = d->first; i <= d->last && d->crossed; i++) {
        delete_kind(d, b, (slot_t)i, ROW_KEY);
        delete_kind(d, b, (slot_t)i, ROW_EXPIRY);
    }
    for (size_t i = 0; i < garbage_count; i++) {
        row_garbage(&lower, garbage[i].slot, garbage[i].id);
        batch_put(b, set_family(d->set, d->space), buf_slice(&lower), (struct slice){0});
    }
    e = store_write(d->set->store, b);
    for (size_t i = 0; i < garbage_count && e == OK; i++)
        garbage_add(d->set->garbage, &garbage[i]);
    batch_free(b);
    buf_free(&lower);
    buf_free(&upper);
    return e;
}

static enum err drop_locked(struct drop *d, lsn_t *end)
{
    struct set *s = d->set;

    TRY(find_names(d));
    if (d->script.frame_count > 0) {
        pthread_rwlock_rdlock(&writer_of(s)->gate);
        for (size_t i = 0; i < d->script.frame_count; i++) {
            const struct script_frame *f = &d->script.frames[i];

            *end = script_append(&d->script, i, s->journal) + (f->text_end - f->text_at);
            count_frame(d, f, *end);
        }
        writer_check(delete_rows(d));
        pthread_rwlock_unlock(&writer_of(s)->gate);
        reclaim_owe(s, d->space, d->first, d->last);
        report_names(d);
    }
    for (unsigned i = d->first; i <= d->last && d->keys > 0; i++) {
        struct slot *slot = &d->space->slots[i];

        check(slot->keys == 0 && slot->expires == 0);
        set_forget_slot(s, slot);
    }
    return OK;
}

/* Locks as many slots as fit, one at least. */
static slot_t lock_some(struct set *s, struct space *space, slot_t first, slot_t last)
{
    uint64_t keys = 0;
    unsigned i = first;

    for (; i <= last && i - first < RANGE_DROP_SLOTS_MAX; i++) {
        if (i == first)
            lock_table_lock(&s->locks, i);
        else if (!slot_lock_next(s, (slot_t)i))
            break;
        keys += space->slots[i].keys;
        if (keys > RANGE_DROP_KEYS_MAX && i > first) {
            lock_table_unlock(&s->locks, i);
            break;
        }
    }
    return (slot_t)(i - 1);
}

uint64_t range_drop_keys_affordable(struct set *s)
{
    enum { KEY_BYTES = 256 }; /* a usual name and its effect, here and in the log's buffer */
    uint64_t keys = atomic_load(&writer_of(s)->dirty_bytes_max) / KEY_BYTES;

    return keys < RANGE_DROP_KEYS_MAX ? RANGE_DROP_KEYS_MAX : keys > RANGE_DROP_SLOT_KEYS_MAX ? RANGE_DROP_SLOT_KEYS_MAX : keys;
}

enum err range_drop(struct set *s, unsigned db, slot_t first, slot_t last, unsigned *next, uint64_t *keys, lsn_t *end,
                    range_forbidden *forbidden, void *context)
{
    struct space *space = set_space(s, db);
    struct drop d = {.set = s, .space = space, .first = first, .script = {.db = (uint16_t)db, .cause = CAUSE_EXPORT}};
    enum err e = OK;

    check(first <= last && last < SLOTS);
    *keys = 0;
    *next = last + 1u;
    if (space == NULL)
        return OK;
    pass_lock(s);
    d.last = lock_some(s, space, first, last);
    if (forbidden(context) || atomic_load(&s->modes.following))
        e = err_set(ERR_INVALID, "this node has become a replica");
    else if (space->slots[first].keys > RANGE_DROP_SLOT_KEYS_MAX)
        e = ERR_RANGE;
    else
        e = drop_locked(&d, end);
    for (unsigned i = first; i <= d.last; i++)
        lock_table_unlock(&s->locks, i);
    pass_unlock(s);
    script_free(&d.script);
    buf_free(&d.places);
    buf_free(&d.garbage);
    if (e == OK) {
        *keys = d.keys;
        *next = d.last + 1u;
    }
    return e;
}

/* ---- Space ---- */

/* Waits while RocksDB is compacting the same files itself. */
static enum err compact_when_free(struct set *s, struct compaction *c)
{
    enum { NAP_MS = 10, PATIENCE_MS = 60000 };
    msec_t until_ms = clock_steady_ms() + PATIENCE_MS;
    enum err e;

    while ((e = compaction_step(s->store, c)) == ERR_AGAIN && !s->stopping && clock_steady_ms() < until_ms)
        clock_nap_ms(NAP_MS);
    return e == ERR_AGAIN ? err_set(e, "other compactions are using the files") : e;
}

enum err range_compact(struct set *s, unsigned db, slot_t first, slot_t last, uint64_t *freed)
{
    struct space *space = set_space(s, db);
    struct compaction c = {.first_slot = first, .end_slot = last + 1u};
    uint64_t before, after;
    enum err e;

    *freed = 0;
    if (space == NULL)
        return OK;
    pass_lock(s);
    c.uid = atomic_load(&space->uid);
    before = store_property(s->store, "rocksdb.live-sst-files-size");
    e = writer_flush(s);
    pass_unlock(s);
    while (e == OK && !c.done && !s->stopping)
        e = compact_when_free(s, &c);
    if (e == OK && c.done)
        reclaim_settle(s, &c);
    compaction_fini(&c);
    after = store_property(s->store, "rocksdb.live-sst-files-size");
    *freed = before > after ? before - after : 0;
    return e;
}
