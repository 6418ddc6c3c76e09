/*
 * graft.c - see graft.h.
 *
 * (1) Rows go to the store directly. That is safe because the stage has no object and no index entry for these keys, and because a crash
 *     discards the whole stage.
 * (2) The rows of a replaced key are left to the reaper. The new key has a new id, so the two never mix.
 */
#include "engine/set/copy/graft.h"

#include "base/alloc.h"
#include "engine/key/record.h"
#include "engine/set/cache/hints.h"
#include "engine/set/copy/view.h"
#include "engine/set/slot/counts.h"
#include "engine/set/slot/ids.h"
#include "engine/set/txn/internal.h"
#include "engine/store/snapshot.h"

#include <stdlib.h>

enum { BATCH_BYTES = 1 << 20, PASS_BYTES = 8 << 20, KINDS = 3 };

static const enum row_kind kinds[KINDS] = {ROW_RANKS, ROW_SCORE, ROW_ELEMENT}; /* read from the end */

/* Decodes a record. *big is zero unless the key has rows. */
static enum err decode(struct slice bytes, struct record *record, struct obj_big *big)
{
    *big = (struct obj_big){0};
    TRY(record_decode(bytes, record));
    if (record->form != OBJ_BIG)
        return OK;
    if (record->value.size < sizeof *big)
        return err_set(ERR_CORRUPT, "the record of a large value has only %zu bytes", record->value.size);
    memcpy(big, record->value.data, sizeof *big);
    return OK;
}

/* ---- The source ---- */

struct source_family {
    unsigned uid;
    lsn_t born;
};

struct graft_reader {
    /* Of the view's moment. Records come from the snapshot, and rows from the view's cursor. */
    struct set *set;
    struct set_view *view;
    struct store_snapshot *snapshot;
    struct source_family *families; /* by database */
    uint64_t histories;
    /* Of the last key */
    struct cursor *cursor;
    struct buf prefix, record;
    slot_t slot;
    uint64_t id;
    size_t kinds_left;
    bool begun; /* the cursor is on the row that was returned last */
};

/* All commands are stopped. */
static void take_snapshot(void *context)
{
    struct graft_reader *r = context;
    struct set *s = r->set;

    r->snapshot = store_snapshot_open(s->store);
    r->histories = s->databases.histories;
    for (unsigned db = 0; db < s->visible; db++) {
        struct space *space = set_space(s, db);

        if (space != NULL)
            r->families[db] = (struct source_family){atomic_load(&space->uid), store_family_born(set_family(s, space))};
    }
}

enum err graft_reader_open(struct set *s, struct graft_reader **out)
{
    struct graft_reader *r = xcalloc(1, sizeof *r);
    enum err e;

    r->set = s;
    r->families = xcalloc(s->visible, sizeof *r->families);
    e = set_view_open_marked(s, &r->view, take_snapshot, r);
    if (e != OK) {
        graft_reader_close(r);
        return e;
    }
    *out = r;
    return OK;
}

void graft_reader_close(struct graft_reader *r)
{
    if (r == NULL)
        return;
    store_snapshot_close(r->snapshot);
    set_view_close(r->view);
    buf_free(&r->prefix);
    buf_free(&r->record);
    free(r->families);
    free(r);
}

const struct set_view *graft_reader_view(const struct graft_reader *r)
{
    return r->view;
}

/* r->prefix is the key's row. No family is dropped while a slot is locked. */
static enum err read_record(struct graft_reader *r, const struct source_family *source)
{
    struct set *s = r->set;
    struct family *family;
    enum err e;

    lock_table_lock(&s->locks, r->slot);
    family = store_family(s->store, source->uid);
    if (s->databases.histories == r->histories && family != NULL && store_family_born(family) == source->born)
        e = store_snapshot_get(r->snapshot, family, buf_slice(&r->prefix), &r->record);
    else
        e = err_set(ERR_CLOSED, "a database has been flushed or replaced");
    lock_table_unlock(&s->locks, r->slot);
    return e;
}

enum err graft_read_key(struct graft_reader *r, unsigned db, struct slice name, struct slice *record)
{
    struct record decoded = {0};
    struct obj_big big = {0};
    enum err e = ERR_NOT_FOUND;

    r->cursor = set_view_cursor(r->view, db);
    r->slot = hash_slot(name);
    r->kinds_left = 0;
    r->begun = false;
    buf_reset(&r->record);
    row_key(&r->prefix, r->slot, hash_name(name), name);
    if (set_view_slot_keys(r->view, db, r->slot) > 0)
        e = read_record(r, &r->families[db]);
    if (e == OK)
        e = decode(buf_slice(&r->record), &decoded, &big);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    r->id = big.id;
    r->kinds_left = e == OK && decoded.form == OBJ_BIG ? KINDS : 0;
    *record = buf_slice(&r->record);
    return OK;
}

enum err graft_read_row(struct graft_reader *r, struct graft_row *out)
{
    for (; r->kinds_left > 0; r->kinds_left--, r->begun = false) {
        const enum row_kind kind = kinds[r->kinds_left - 1];
        struct slice key;

        if (r->begun) {
            cursor_next(r->cursor);
        } else {
            row_id_start(&r->prefix, r->slot, kind, r->id);
            cursor_seek(r->cursor, buf_slice(&r->prefix));
            r->begun = true;
        }
        if (!cursor_valid(r->cursor)) {
            TRY(cursor_end(r->cursor));
            continue;
        }
        key = cursor_key(r->cursor);
        if (key.size >= r->prefix.size && memcmp(key.data, r->prefix.data, r->prefix.size) == 0) {
            *out = (struct graft_row){kind, slice_of(key.data + r->prefix.size, key.size - r->prefix.size), cursor_value(r->cursor)};
            return OK;
        }
    }
    return ERR_NOT_FOUND;
}

/* ---- The destination ---- */

struct graft {
    struct set *set;
    struct batch *batch;
    struct buf key, record;
    size_t written; /* bytes since the last pass of the writer */
    /* Of the last key */
    struct family *family;
    slot_t slot;
    uint64_t id; /* 0: it has no rows */
};

struct graft *graft_new(struct set *s)
{
    struct graft *g = xcalloc(1, sizeof *g);

    g->set = s;
    g->batch = batch_new();
    return g;
}

void graft_free(struct graft *g)
{
    if (g == NULL)
        return;
    batch_free(g->batch);
    buf_free(&g->key);
    buf_free(&g->record);
    free(g);
}

/* A pass of the writer flushes the memtables if they are full, which makes a fast sender wait for the disk. */
static enum err write_batch(struct graft *g)
{
    g->written += batch_bytes(g->batch);
    TRY(store_write(g->set->store, g->batch));
    batch_clear(g->batch);
    if (g->written < PASS_BYTES)
        return OK;
    g->written = 0;
    return writer_pass(g->set, false);
}

static enum err write_if_full(struct graft *g)
{
    return batch_bytes(g->batch) >= BATCH_BYTES ? write_batch(g) : OK;
}

/* due_ms: when something in the slot expires; 0: nothing new does. */
static void count(struct graft *g, struct space *space, slot_t number, int64_t keys, int64_t expires, msec_t due_ms)
{
    lock_table_lock(&g->set->locks, number);
    set_count(g->set, space, number, keys, expires);
    if (due_ms != 0) {
        slot_expires(space, &space->slots[number].cold_expire_ms, due_ms);
        hints_added(space, number, due_ms);
    }
    lock_table_unlock(&g->set->locks, number);
}

void graft_count(struct graft *g, unsigned db, slot_t slot, int64_t keys, int64_t expires)
{
    count(g, set_space_make(g->set, SET_DATABASES_MAX + db), slot, keys, expires, 0);
}

/* g->key is the key's row. Its expiry hint may stay: a hint without a key is dropped later. */
static enum err remove_old(struct graft *g, struct space *space)
{
    struct store_value value = {0};
    struct record old;
    struct obj_big big;
    enum err e = store_get(g->set->store, g->family, STORE_DISK_ONCE, buf_slice(&g->key), &value);

    if (e == OK)
        e = decode(value.bytes, &old, &big);
    store_value_free(&value);
    if (e != OK)
        return e == ERR_NOT_FOUND ? OK : e;
    count(g, space, g->slot, -1, -(old.expire_ms != 0), 0);
    batch_delete(g->batch, g->family, buf_slice(&g->key));
    if (old.form == OBJ_BIG) {
        row_garbage(&g->record, g->slot, big.id);
        batch_put(g->batch, g->family, buf_slice(&g->record), (struct slice){0});
    }
    return OK;
}

/* g->key is the key's row. */
static enum err add_new(struct graft *g, struct space *space, struct slice name, struct slice bytes, lsn_t last_change)
{
    struct record record;
    struct obj_big big;
    msec_t due_ms;

    TRY(decode(bytes, &record, &big));
    buf_reset(&g->record);
    buf_append_slice(&g->record, bytes);
    record_set_last_change(g->record.data, last_change);
    if (record.form == OBJ_BIG) {
        big.id = g->id = ids_next(g->set->ids);
        memcpy(g->record.data + (record.value.data - bytes.data), &big, sizeof big);
    }
    batch_put(g->batch, g->family, buf_slice(&g->key), buf_slice(&g->record));
    due_ms = obj_record_due_ms(&record);
    if (due_ms != 0) {
        row_expiry(&g->key, g->slot, due_ms, name);
        batch_put(g->batch, g->family, buf_slice(&g->key), (struct slice){0});
    }
    count(g, space, g->slot, 1, record.expire_ms != 0, due_ms);
    return OK;
}

enum err graft_key(struct graft *g, unsigned db, struct slice name, struct slice record, lsn_t last_change)
{
    struct space *space = set_space_make(g->set, SET_DATABASES_MAX + db);

    g->family = set_family(g->set, space);
    g->slot = hash_slot(name);
    g->id = 0;
    row_key(&g->key, g->slot, hash_name(name), name);
    TRY(remove_old(g, space));
    if (record.size > 0)
        TRY(add_new(g, space, name, record, last_change));
    return write_if_full(g);
}

enum err graft_row(struct graft *g, const struct graft_row *row)
{
    if (g->id == 0)
        return err_set(ERR_CORRUPT, "a row belongs to no large value");
    row_id_start(&g->key, g->slot, row->kind, g->id);
    buf_append_slice(&g->key, row->name);
    batch_put(g->batch, g->family, buf_slice(&g->key), row->value);
    return write_if_full(g);
}

enum err graft_finish(struct graft *g)
{
    return write_batch(g);
}
