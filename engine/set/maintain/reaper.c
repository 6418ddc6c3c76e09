/*
 * reaper.c - elements that nobody can reach any more: the rows of collections that were deleted or overwritten.
 *
 * (1) A garbage row names the id. It goes with the last row of the id, so that a start finds what was left (reaper_find).
 * (2) Rows of an id are removed in their order. None appears behind the reaper: what was in the air has landed before its id
 *     becomes garbage (write_through).
 * (3) It goes on where it stopped. A walk from the start would pass over everything that it has removed and that no compaction has
 *     forgotten yet: of a million rows that was 12 s of processor time.
 * (4) Clients can write rows faster than the reaper deletes them. If it falls behind, it first works longer and then delays such writes.
 */
#include "engine/set/maintain/maintain_priv.h"

#include "base/clock.h"
#include "base/log.h"
#include "engine/key/row.h"
#include "engine/set/slot/garbage.h"
#include "engine/set/slot/ids.h"
#include "engine/set/writer/transfer.h"

#include <stdlib.h>

enum {
    REAP_ROWS_MAX = 256, /* under one hold of a slot lock */
    CYCLE_US = 5000,
    CYCLE_BEHIND_US = 60000,
    BEHIND_MS = 2000, /* for which more than one id has been waiting */
    DELAYS_AFTER_MS = 10000,
    ELEMENT_ROWS_MAX = 2,
    PACE_MS = 1000,
    ELEMENT_DELAY_US_MAX = 64,
};

bool reaper_is_busy(struct set *s)
{
    return garbage_count(s->garbage) > 0;
}

/* Removes some rows of a kind of the id, from r->behind on; *done when none was left. A slot is locked: the family stays. */
static enum err reap_kind(struct set *s, struct family *f, struct reaper *r, enum row_kind kind, struct batch *b, bool *done)
{
    struct buf prefix = {0};
    struct cursor *c = NULL;
    bool begun;
    enum err e;

    row_id_start(&prefix, r->of.slot, kind, r->of.id);
    begun = slice_compare(buf_slice(&r->behind), buf_slice(&prefix)) > 0;
    e = cursor_open_prefix(s->store, f, STORE_DISK, buf_slice(&prefix), &c);
    buf_free(&prefix);
    TRY(e);
    if (begun)
        cursor_seek(c, buf_slice(&r->behind));
    else
        cursor_first(c);
    for (; cursor_valid(c) && batch_count(b) < REAP_ROWS_MAX; cursor_next(c)) {
        batch_delete(b, f, cursor_key(c));
        r->bytes += cursor_key(c).size + cursor_value(c).size;
        buf_clear(&r->behind);
        buf_append_slice(&r->behind, cursor_key(c));
    }
    *done = !cursor_valid(c);
    e = cursor_end(c);
    cursor_close(c);
    return e;
}

/*
 * The first step waits for the id's own slot, whose holder may still be writing the record that replaces it. After that any slot's lock
 * will do, and the own one may be held all the time by commands that make more garbage. Returns the slot that it has locked, or SLOTS
 * if it gives way to a long command.
 */
static unsigned lock_for_step(struct set *s, struct reaper *r)
{
    slot_t slot = r->of.slot;
    msec_t hold_ms;

    if (lock_table_try(&s->locks, slot))
        return slot;
    if (r->behind.size > 0)
        slot = (slot_t)((slot + 1) % SLOTS);
    if (slot_lock_or_give_way(s, slot, r->long_holds < LONG_HOLD_ROUNDS))
        return slot;
    hold_ms = atomic_load(&s->long_holds.awaited_ms[slot]);
    r->long_holds += hold_ms > r->long_hold_ms;
    r->long_hold_ms = hold_ms > r->long_hold_ms ? hold_ms : r->long_hold_ms;
    return SLOTS;
}

static enum err reap_some(struct set *s, struct reaper *r, bool *done)
{
    const struct garbage *g = &r->of;
    struct family *f;
    struct batch *b;
    struct buf row = {0};
    unsigned locked = lock_for_step(s, r);
    enum err e = OK;

    if (locked == SLOTS)
        return OK;
    b = batch_new();
    f = store_family(s->store, g->uid);
    if (f != NULL && store_family_born(f) != r->born) { /* another database: it may have an id of this number too */
        r->born = store_family_born(f);
        buf_clear(&r->behind);
    }
    *done = true;
    if (f != NULL)
        e = reap_kind(s, f, r, ROW_ELEMENT, b, done);
    if (f != NULL && e == OK && *done)
        e = reap_kind(s, f, r, ROW_SCORE, b, done);
    if (f != NULL && e == OK && *done)
        e = reap_kind(s, f, r, ROW_RANKS, b, done);
    if (f != NULL && e == OK && *done) {
        row_garbage(&row, g->slot, g->id);
        batch_delete(b, f, buf_slice(&row));
    }
    if (e == OK && batch_count(b) > 0)
        e = store_write(s->store, b);
    lock_table_unlock(&s->locks, locked);
    writer_count_unflushed(s, b);
    r->rows += batch_count(b);
    batch_free(b);
    buf_free(&row);
    return e;
}

/* The oldest: r->behind is of use only to the id that it was of. */
static bool reap_pick(struct set *s, struct reaper *r)
{
    struct garbage first;

    if (!garbage_first(s->garbage, &first))
        return false;
    if (!garbage_equal(&r->of, &first))
        buf_clear(&r->behind);
    r->of = first;
    return true;
}

static void reap_done(struct set *s, struct reaper *r)
{
    struct garbage rows = r->of;
    struct space *space;

    row_id_resolve(&rows.slot, &rows.id);
    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;)
        if (atomic_load(&space->uid) == r->of.uid)
            reclaim_note(space, rows.slot, -(int64_t)r->bytes);
    r->bytes = 0;
    garbage_remove(s->garbage, &r->of);
    r->of = (struct garbage){0};
    buf_clear(&r->behind);
}

/* Rule (4). The backlog also grows behind one huge key, which is no reason to delay a few writes. Returns the time for this cycle. */
static int64_t pace(struct set *s, struct reaper *r)
{
    msec_t now_ms = clock_steady_ms();
    size_t backlog = garbage_count(s->garbage);
    uint64_t changed = atomic_load(&writer_of(s)->pressure.elements_changed);
    unsigned delay_us = atomic_load(&writer_of(s)->pressure.element_delay_us);

    if (now_ms - r->caught_up_ms < DELAYS_AFTER_MS) {
        r->backlog_allowed = backlog;
        r->rows = 0;
        if (changed != 0)
            atomic_store(&writer_of(s)->pressure.elements_changed, 0);
    } else if (changed == 0) {
        atomic_store(&writer_of(s)->pressure.elements_changed, 1);
    }
    if (now_ms - r->paced_ms >= PACE_MS) {
        r->paced_ms = now_ms;
        delay_us = backlog > r->backlog_allowed && ELEMENT_ROWS_MAX * changed > r->rows ? 2 * delay_us + 1 : delay_us / 2;
        atomic_store(&writer_of(s)->pressure.element_delay_us, delay_us < ELEMENT_DELAY_US_MAX ? delay_us : ELEMENT_DELAY_US_MAX);
    }
    return now_ms - r->caught_up_ms > BEHIND_MS ? CYCLE_BEHIND_US : CYCLE_US;
}

void reaper_cycle(struct set *s, struct reaper *r)
{
    int64_t until_us = clock_us(CLOCK_MONOTONIC) + pace(s, r);

    while (clock_us(CLOCK_MONOTONIC) < until_us && !writer_must_flush(s) && reap_pick(s, r)) {
        bool done = false;
        enum err e = reap_some(s, r, &done);

        if (e != OK)
            log_event(LOG_WARNING, "keeper: cannot remove the elements of the deleted key with ID %lu in slot %u: %s",
                      (unsigned long)r->of.id, r->of.slot, err_text());
        if (e != OK || done)
            reap_done(s, r);
    }
    if (garbage_count(s->garbage) <= 1)
        r->caught_up_ms = clock_steady_ms();
    if (!reaper_is_busy(s))
        r->long_holds = 0;
}

/*
 * A transaction that writes rows early has a garbage row while it holds the slot, and removes it when it commits (early.c). The copy of a
 * transfer has one too.
 */
static void garbage_found(struct set *s, struct space *space, struct slice key, const struct row *row)
{
    struct store_value value = {0};

    lock_table_lock(&s->locks, row->slot);
    if (!transfers_use_id(s, row->id) && store_get(s->store, set_family(s, space), STORE_DISK_ONCE, key, &value) == OK)
        garbage_add(s->garbage, &(struct garbage){space->uid, row->slot, row->id});
    store_value_free(&value);
    lock_table_unlock(&s->locks, row->slot);
}

/* One walk over the store that looks at the garbage rows of each slot, and passes over slots that have nothing. */
static enum err garbage_of_space(struct set *s, struct space *space, struct cursor *c)
{
    struct buf at = {0};
    struct row row;
    enum err e = OK;

    cursor_first(c);
    while (e == OK && !s->stopping && cursor_valid(c) && (e = row_parse(cursor_key(c), &row)) == OK) {
        if (row.kind == ROW_GARBAGE) {
            garbage_found(s, space, cursor_key(c), &row);
            cursor_next(c);
            continue;
        }
        if (row.kind < ROW_GARBAGE)
            row_kind_start(&at, row.slot, ROW_GARBAGE);
        else
            row_slot(&at, row.slot + 1u);
        cursor_seek(c, buf_slice(&at));
    }
    buf_free(&at);
    return e != OK || cursor_valid(c) ? e : cursor_end(c);
}

void reaper_find(struct set *s)
{
    struct buf lower = {0}, upper = {0};
    struct space *space;

    row_slot(&lower, 0);
    row_slot(&upper, SLOTS);
    for (unsigned turn = 0, db; !ids_are_unused(s->ids) && (space = set_space_next(s, &turn, &db)) != NULL;) {
        struct cursor *c = NULL;
        enum err e;

        lock_table_lock(&s->locks, 0); /* no family goes meanwhile; the cursor keeps what it saw */
        e = cursor_open(s->store, set_family(s, space), STORE_DISK_ONCE, buf_slice(&lower), buf_slice(&upper), &c);
        lock_table_unlock(&s->locks, 0);
        if (e == OK)
            e = garbage_of_space(s, space, c);
        cursor_close(c);
        if (e != OK)
            log_event(LOG_WARNING, "keeper: cannot list the deleted keys of database %u: %s", db, err_text());
    }
    buf_free(&lower);
    buf_free(&upper);
}
