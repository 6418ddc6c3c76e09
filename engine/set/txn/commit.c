/*
 * commit.c - the effects of a transaction, and how they become one frame of the journal.
 *
 * (1) active_since is published before the frame is appended and cleared after every change is marked dirty or has
 *     landed, so that the writer's floor never passes a change it has not seen.
 * (2) Rows land under the gate, held until the frame is in the journal.
 * (3) The frame is appended and the transaction's events and outputs are released in one step (events.c).
 */
#include "engine/set/txn/rows/rows_priv.h"

#include "base/array.h"
#include "base/check.h"
#include "base/words.h"
#include "engine/set/cache/weight.h"
#include "engine/set/slot/garbage.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/commit.h"
#include "engine/set/txn/rename_priv.h"

#include <stdio.h>
#include <stdlib.h>

enum { MULTI_BYTES = 15 }; /* *1\r\n$5\r\nMULTI\r\n, kept free in front of the text */
enum { EXEC_BYTES = 14 };

/* ---- Effects ---- */

static struct journal_effect *effect_add(struct txn *t, size_t bytes)
{
    struct journal_effect *e;

    t->effects.storage.size = t->effects.count * sizeof *t->effects.list;
    (void)buf_reserve(&t->effects.storage, sizeof *t->effects.list);
    t->effects.list = (struct journal_effect *)(void *)t->effects.storage.data;
    e = &t->effects.list[t->effects.count++];
    *e = (struct journal_effect){.bytes = (uint32_t)bytes, .slot = SLOT_NODE, .kind = JOURNAL_MARK};
    return e;
}

void txn_set_cause(struct txn *t, enum cause cause)
{
    t->effects.cause = cause;
}

bool txn_has_only_expiries(const struct txn *t)
{
    return t->effects.count == t->lane.frame_effects || t->effects.count == t->effects.expiries_end;
}

void txn_note_expired_fields(struct txn *t)
{
    t->effects.expires_fields = true;
    t->effects.expiries_end = t->effects.count;
}

void set_mark_deletions(struct set *s, bool on)
{
    atomic_store(&s->modes.marks_deletions, on);
}

static void mark_cause(struct txn *t, unsigned db)
{
    const struct slice mark = cause_mark(t->effects.cause);

    buf_append_slice(&t->effects.text, mark);
    effect_add(t, mark.size)->db = (uint16_t)db;
    t->effects.marks++;
    t->effects.marked_cause = t->effects.cause;
}

static void text_begin(struct txn *t, unsigned db)
{
    if (t->effects.count == t->lane.frame_effects) {
        t->effects.text.size = 0;
        buf_reserve(&t->effects.text, MULTI_BYTES);
        t->effects.text.size = MULTI_BYTES;
        t->effects.marked_cause = CAUSE_CLIENT;
        t->effects.deletes_early = t->effects.expires_fields = false;
        t->effects.expiries_end = 0;
    } else if (t->effects.list[t->effects.count - 1].db != db) {
        char digits[8];
        int n = snprintf(digits, sizeof digits, "%u", db % 100000);
        struct slice words[2] = {SLICE_LITERAL("SELECT"), slice_of(digits, (size_t)n)};

        effect_add(t, words_append(&t->effects.text, words, 2))->db = (uint16_t)db;
    }
    if (__builtin_expect(t->effects.cause != t->effects.marked_cause, 0))
        mark_cause(t, db);
}

/* Gives the unbound changes of o (all, if o is NULL) to the effect that was added last. */
static void bind(struct txn *t, const struct obj *o)
{
    struct journal_effect *e = &t->effects.list[t->effects.count - 1];

    for (size_t i = t->changes.unbound; i < t->changes.touched_count; i++) {
        struct touched *entry = &t->changes.touched[i];

        if (entry->effect != EFFECT_NONE || (o != NULL && entry->o != o))
            continue;
        check(e->slot == SLOT_NODE || e->slot == entry->slot);
        entry->effect = (uint32_t)(t->effects.count - 1);
        e->slot = entry->slot;
        e->kind = JOURNAL_KEY;
        e->keys += entry->keys;
        e->expires += entry->expires;
    }
    while (t->changes.unbound < t->changes.touched_count && t->changes.touched[t->changes.unbound].effect != EFFECT_NONE)
        t->changes.unbound++;
}

void txn_effect_room(struct txn *t, size_t bytes)
{
    check(t->locks.slot_count == 0 && t->effects.count == 0);
    t->effects.text.size = 0;
    (void)buf_reserve_pages(&t->effects.text, MULTI_BYTES + cause_mark(CAUSE_IMPORT).size + bytes + EXEC_BYTES);
    if (t->set->journal->room != NULL)
        t->set->journal->room(t->set->journal->context, bytes);
}

void txn_effect(struct txn *t, struct obj *o, const struct slice *words, size_t word_count)
{
    (void)touch(t, o);
    text_begin(t, o->db);
    effect_add(t, words_append(&t->effects.text, words, word_count))->db = o->db;
    bind(t, o);
    t->effects.of_command++;
}

void txn_node_effect(struct txn *t, enum journal_kind kind, unsigned db, struct slice text)
{
    struct journal_effect *e;

    text_begin(t, db);
    buf_append_slice(&t->effects.text, text);
    e = effect_add(t, text.size);
    e->kind = (uint16_t)kind;
    e->db = (uint16_t)db;
}

void txn_mark(struct txn *t, const struct slice *words, size_t count)
{
    buf_clear(&t->record);
    (void)words_append(&t->record, words, count);
    txn_node_effect(t, JOURNAL_MARK, t->db, buf_slice(&t->record));
    t->effects.marks++;
}

void txn_change_outside(struct txn *t, struct slice command, void *context, txn_save *save)
{
    check(!t->options.replay && (t->effects.save == NULL || t->effects.save == save));
    t->changed = true;
    t->effects.save = save;
    t->effects.save_context = context;
    if (t->options.follow)
        return;
    txn_node_effect(t, JOURNAL_MARK, t->db, command);
    t->effects.marks++;
}

void txn_command_end(struct txn *t, struct slice raw, const struct slice *words, size_t count_)
{
    if (t->command_changed && t->effects.of_command == 0 && !t->options.replay) {
        check(t->changes.unbound < t->changes.touched_count);
        text_begin(t, t->db);
        if (raw.size > 0)
            buf_append_slice(&t->effects.text, raw);
        effect_add(t, raw.size > 0 ? raw.size : words_append(&t->effects.text, words, count_))->db = (uint16_t)t->db;
        bind(t, NULL);
    }
    check(t->options.replay || t->changes.unbound == t->changes.touched_count); /* a change without an effect would be lost */
    if (LISTENED(t))
        events_command(t);
    if (t->locks.slot_count == 1 && t->space != NULL && !t->options.follow)
        slot_add_command(&t->space->slots[t->locks.slots[0]]);
    if (__builtin_expect(t->memory.changed_bytes >= t->memory.early_at_bytes, 0) && t->changes.touched_count > 0)
        txn_write_early(t, t->changes.touched[t->changes.touched_count - 1].o);
    t->command_changed = false;
    t->effects.of_command = 0;
    t->effects.cause = CAUSE_CLIENT;
    t->memory.passing_bytes_max = UINT64_MAX;
}

/* ---- Commit ---- */

/* Rule 3 of cause.h. Returns whether it has added a mark. A replica repeats the marks of its master instead. */
static bool mark_deletion(struct txn *t)
{
    const uint16_t db = t->effects.list[t->effects.count - 1].db;
    const bool is_expiry = t->effects.expires_fields && txn_has_only_expiries(t);
    const struct slice mark = cause_mark(is_expiry ? CAUSE_EXPIRY : CAUSE_CLIENT);

    if (!(t->effects.deletes_early || is_expiry) || t->options.follow ||
        !atomic_load_explicit(&t->set->modes.marks_deletions, memory_order_relaxed))
        return false;
    buf_append_slice(&t->effects.text, mark);
    effect_add(t, mark.size)->db = db;
    return true;
}

static struct slice text_finish(struct txn *t)
{
    struct journal_effect *own;
    size_t commands = t->effects.marks + mark_deletion(t);
    uint16_t db;

    for (size_t i = t->lane.frame_effects; i < t->effects.count; i++)
        commands += t->effects.list[i].kind != JOURNAL_MARK;
    if (commands < 2)
        return slice_of(t->effects.text.data + MULTI_BYTES, t->effects.text.size - MULTI_BYTES);
    memcpy(t->effects.text.data, "*1\r\n$5\r\nMULTI\r\n", MULTI_BYTES);
    buf_append(&t->effects.text, "*1\r\n$4\r\nEXEC\r\n", EXEC_BYTES);
    db = t->effects.list[t->effects.count - 1].db; /* before the list moves */
    effect_add(t, EXEC_BYTES)->db = db;
    effect_add(t, 0);
    own = t->effects.list + t->lane.frame_effects;
    memmove(own + 1, own, (t->effects.count - t->lane.frame_effects - 1) * sizeof *own);
    own[0] = (struct journal_effect){.bytes = MULTI_BYTES, .slot = SLOT_NODE, .kind = JOURNAL_MARK, .db = own[1].db};
    for (size_t i = t->lane.frame_touched; i < t->changes.touched_count; i++)
        t->changes.touched[i].effect++;
    return buf_slice(&t->effects.text);
}

/*
 * Local effects all stand at the end of their frame, and a count row holds a slot's changes through a position: all of a
 * frame's or none. So the slot's first effect carries them, or replay would take the first and leave out the rest.
 */
static void deltas_join(struct journal_effect *effects, size_t count)
{
    enum { SEARCHED_MAX = 64 };
    uint32_t *first = count > SEARCHED_MAX ? calloc(SLOTS, sizeof *first) : NULL; /* index + 1 */

    check(first != NULL || count <= SEARCHED_MAX);
    for (size_t i = 0; i < count; i++) {
        struct journal_effect *e = &effects[i];
        size_t k = 0;

        if (e->slot >= SLOTS || (e->keys == 0 && e->expires == 0))
            continue;
        if (first != NULL && first[e->slot] == 0)
            first[e->slot] = (uint32_t)i + 1;
        if (first != NULL)
            k = first[e->slot] - 1;
        while (k < i && (effects[k].slot != e->slot || effects[k].db != e->db))
            k++;
        if (k == i)
            continue;
        effects[k].keys += e->keys;
        effects[k].expires += e->expires;
        e->keys = e->expires = 0;
    }
    free(first);
}

/*
 * Turns the effects about keys into local ones, and drops the others. They will all stand at the end of the frame, after any FLUSHDB and
 * SWAPDB in it. So each gets the database that its key ends up in, and one whose key is flushed later is left out.
 */
static void keep_local(struct txn *t, struct slice own)
{
    size_t kept = t->lane.frame_effects, at = 0, passed = 0;

    for (size_t i = t->lane.frame_effects; i < t->effects.count; i++) {
        struct journal_effect e = t->effects.list[i];

        if (e.kind == JOURNAL_KEY && (t->replacements.count == 0 || replacements_follow(t, passed, &e.db))) {
            buf_append(&t->effects.translated, own.data + at, e.bytes);
            e.kind |= JOURNAL_LOCAL;
            t->effects.list[kept++] = e;
        }
        passed += e.kind == JOURNAL_FLUSH || e.kind == JOURNAL_SWAP;
        at += e.bytes;
    }
    t->effects.count = kept;
    deltas_join(t->effects.list + t->lane.frame_effects, kept - t->lane.frame_effects);
}

/* Inserts an effect for the next bytes of the stream at index *at, before the local effects. */
static void stream_add(struct txn *t, size_t *at, size_t bytes, enum journal_kind kind, unsigned db)
{
    if (bytes == 0)
        return;
    (void)effect_add(t, 0);
    memmove(t->effects.list + *at + 1, t->effects.list + *at, (t->effects.count - 1 - *at) * sizeof *t->effects.list);
    t->effects.list[(*at)++] =
        (struct journal_effect){.bytes = (uint32_t)bytes, .slot = SLOT_NODE, .kind = (uint16_t)kind, .db = (uint16_t)db};
}

/*
 * The frame of a transaction that follows a primary: its bytes as they came. If they are what this transaction would have
 * written itself, as a stream of another Cairn node is, its effects are those of the stream; else the bytes are a MARK
 * and the effects are local. FLUSHDB and SWAPDB need positions of their own, so they stay effects of the stream. Returns whether the
 * effects are local.
 */
static bool stream_finish(struct txn *t, struct slice own, struct slice *text)
{
    size_t from = t->effects.translated.size, at = t->lane.frame_effects, done = 0;

    if (slice_equal(own, t->effects.stream))
        return false;
    buf_append_slice(&t->effects.translated, t->effects.stream);
    keep_local(t, own);
    for (size_t i = 0; i < t->replacements.count; i++) {
        const struct replacement *r = &t->replacements.list[i];
        size_t begin = (size_t)(r->command.data - t->effects.stream.data);

        check(begin >= done && begin + r->command.size <= t->effects.stream.size);
        stream_add(t, &at, begin - done, JOURNAL_MARK, r->a);
        stream_add(t, &at, r->command.size, r->kind, r->a);
        done = begin + r->command.size;
    }
    stream_add(t, &at, t->effects.stream.size - done, JOURNAL_MARK, t->effects.stream_db);
    *text = slice_of(t->effects.translated.data + from, t->effects.translated.size - from);
    return true;
}

bool txn_frame(struct txn *t, struct slice *text)
{
    struct slice own = t->effects.count > t->lane.frame_effects ? text_finish(t) : (struct slice){0};

    *text = own;
    return t->options.follow && stream_finish(t, own, text);
}

/* In order; later entries of an object overwrite earlier ones. */
void txn_stamp(struct txn *t, const struct stamp *where)
{
    lsn_t lsn = where->base;
    size_t next = where->effect;

    for (size_t i = where->touched; i < where->touched_end; i++) {
        struct touched *entry = &t->changes.touched[i];
        struct slot *slot = &entry->space->slots[entry->slot];
        lsn_t at = t->options.replay ? t->replay_lsn : where->all_at;

        if (at == 0) {
            if (entry->effect < next) { /* effects of different keys may be bound out of order */
                next = where->effect;
                lsn = where->base;
            }
            while (next <= entry->effect)
                lsn += t->effects.list[next++].bytes;
            at = lsn;
        }
        entry->o->last_change = at;
        if (__builtin_expect(entry->moves_out, 0))
            move_stamp(t, entry->o, at);
        if (obj_elements(entry->o) != NULL)
            obj_elements(entry->o)->rows = ROWS_NAMED;
        if (entry->keys != 0 || entry->expires != 0)
            if (slot->counts_since == 0 && !t->options.replay)
                slot->counts_since = at;
        obj_dirty(t->set, slot, entry->o);
        slot_changed(entry->space, entry->slot);
    }
}

bool txn_lands_rows(const struct txn *t)
{
    return t->changes.renames || txn_lands_own_rows(t);
}

bool txn_lands_own_rows(const struct txn *t)
{
    bool rows = batch_count(t->batch) > 0;

    for (size_t i = 0; i < t->changes.touched_count && !rows; i++)
        rows = t->changes.touched[i].through;
    return rows;
}

static int by_place(const void *a, const void *b)
{
    const struct touched *x = *(struct touched *const *)a, *y = *(struct touched *const *)b;

    if (x->space != y->space)
        return (uintptr_t)x->space < (uintptr_t)y->space ? -1 : 1;
    return x->slot != y->slot ? x->slot - y->slot : ((uintptr_t)x->o > (uintptr_t)y->o) - ((uintptr_t)x->o < (uintptr_t)y->o);
}

size_t touched_distinct(struct buf *list)
{
    struct touched **all = (struct touched **)(void *)list->data;
    size_t count = list->size / sizeof(struct touched *), kept = 0;

    if (count > 1)
        array_sort((void *)all, count, sizeof(struct touched *), by_place);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || all[kept - 1]->o != all[i]->o)
            all[kept++] = all[i];
    return kept;
}

/* Records that must land with their rows, and the rows. */
void txn_settle(struct txn *t)
{
    struct buf through = {0};

    if (t->changes.renames)
        rename_commit(t);
    for (size_t i = 0; i < t->changes.touched_count; i++)
        if (t->changes.touched[i].through)
            buf_append(&through, (const void *)&(struct touched *){&t->changes.touched[i]}, sizeof(struct touched *));
    for (size_t i = 0, count = touched_distinct(&through); i < count; i++) {
        const struct touched *entry = ((struct touched **)(void *)through.data)[i];

        write_through(t, entry->space, entry->o);
    }
    buf_free(&through);
    if (batch_count(t->batch) > 0)
        rows_write(t);
    for (size_t i = 0; i < t->changes.garbage_count; i++) /* only now: the reaper may start at once */
        garbage_add(t->set->garbage, &t->changes.garbage[i]);
    t->changes.garbage_count = 0;
    if (t->changes.transfers.size > 0)
        move_committed(t);
}

/* Tombstones that the store never needs to hear of, and sizes. */
void txn_account(struct txn *t)
{
    const bool finds_last_entry = t->changes.touched_count <= 64; /* otherwise no object may be freed, since a later entry may name it */

    for (size_t i = 0; i < t->changes.touched_count; i++) {
        struct touched *entry = &t->changes.touched[i];
        struct obj *o = entry->o;

        for (size_t k = i + 1; o != NULL && k < t->changes.touched_count && finds_last_entry; k++)
            if (t->changes.touched[k].o == o)
                o = NULL; /* its last entry does it */
        if (o == NULL)
            continue;
        weigh_change(&t->account, entry->space, o, entry->renamed);
        if (finds_last_entry && o->state & STATE_TOMB && !(o->state & STATE_HELD) && (o->state & STATE_SURE || !(o->state & STATE_DIRTY))) {
            struct slot *slot = &entry->space->slots[entry->slot];

            if (o->state & STATE_DIRTY)
                obj_clean(t->set, slot, o);
            obj_forget(t->set, slot, o);
        } else {
            obj_charge(&t->account, o);
        }
    }
}

/* The commit step: the frame goes into the log, and what the transaction has to say goes out. Returns the frame's end. */
static lsn_t append_and_release(struct txn *t, bool rows, struct stamp *where)
{
    struct set *s = t->set;
    const struct events_part all = {.events_end = t->events.count, .touched_end = t->changes.touched_count};
    bool releases = __builtin_expect((t->listens | t->events.count) != 0, 0) && events_any(t, &all);
    struct slice text;
    bool local = txn_frame(t, &text), counts;
    lsn_t end;

    if (__builtin_expect(t->changes.uncommitted.size > 0, 0)) /* the rest joins it, so that DBSIZE sees both at once */
        txn_show_counts(t);
    counts = t->changes.unshown.keys != 0;
    atomic_store(&t->account.active_since, set_log_tail(s) + 1);
    if (rows)
        gate_read(t);
    if (releases)
        events_lock(s);
    if (counts)
        txn_counts_begin(t);
    where->base =
        s->journal->append(s->journal->context, t->effects.list, t->effects.count, text, local ? &t->effects.translated : &t->effects.text);
    if (counts)
        txn_counts_end(t);
    else if (t->changes.unshown.space != NULL || t->changes.uncommitted.size > 0)
        txn_counts_settle(t);
    if (releases)
        events_release(t, &all, true);
    end = where->base + (t->options.follow ? t->effects.stream.size : text.size);
    t->memory.frame_bytes = text.size;
    where->all_at = local ? end : 0;
    return end;
}

static enum err save_outside(struct txn *t, lsn_t end)
{
    txn_save *save = t->effects.save;

    t->effects.save = NULL;
    TRY(t->set->journal->sync(t->set->journal->context, end));
    return save(t->effects.save_context);
}

enum err txn_commit(struct txn *t, lsn_t *end)
{
    bool rows;
    struct stamp where = {0};

    *end = 0;
    if (!t->changed && !t->options.follow) {
        if (__builtin_expect(t->events.count > 0, 0)) { /* misses, published messages */
            events_lock(t->set);
            events_release(t, &(struct events_part){.events_end = t->events.count}, false);
            events_clear(t);
        }
        return OK;
    }
    check(t->options.replay || t->changes.unbound == t->changes.touched_count);
    rows = txn_lands_rows(t);
    if (!t->options.replay) {
        *end = append_and_release(t, rows, &where);
    } else {
        check(t->replay_lsn != 0);
        if (rows)
            gate_read(t);
    }
    where.touched_end = t->changes.touched_count;
    txn_stamp(t, &where);
    if (rows)
        txn_settle(t);
    gate_done(t);
    if (__builtin_expect(t->effects.save != NULL, 0))
        TRY(save_outside(t, *end));
    atomic_store_explicit(&t->account.active_since, 0, memory_order_release);
    txn_account(t);
    if (__builtin_expect(t->replacements.count > 0, 0))
        replacements_place(t, where.base);
    if (__builtin_expect(t->events.count > 0, 0))
        events_clear(t);
    t->changes.touched_count = t->changes.unbound = t->effects.count = t->events.touched = t->effects.marks = t->memory.passing.size = 0;
    return __builtin_expect(t->replacements.count > 0, 0) ? replacements_finish(t) : OK;
}
