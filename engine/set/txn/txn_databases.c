/*
 * txn_databases.c - FLUSHDB and SWAPDB inside a transaction, in one frame with its other commands.
 *
 * Alone, these commands sync their frame first and then change the store (flush.c). Inside a transaction the frame does not exist until
 * the commit, so nothing that they do before it may become durable:
 *
 * (1) FLUSHDB deletes the rows in the memtable, under the gate. The memtable becomes a file only after the frame is synced.
 * (2) SWAPDB exchanges the two databases in memory. The commit then saves the new order as flush.c does, one swap after the other.
 * (3) The transaction holds `pass` and all slots, so nothing is in the air and nobody sees a state in between.
 *
 * Replay meets the same effects as for the commands alone. The store may be ahead of them, which replay allows for any key.
 */
#include "engine/set/txn/txn_priv.h"

#include "base/alloc.h"
#include "engine/set/slot/counts.h"
#include "engine/set/writer/reclaim_saved.h"
#include "engine/set/writer/transfer.h"

#include <stdlib.h>

static struct replacement *replacement_add(struct txn *t, struct replacement r, struct slice text)
{
    check(t->locks.stops_writer && t->locks.slot_count == SLOTS && !t->options.replay && t->changes.unbound == t->changes.touched_count &&
          !transfers_exist(t->set));
    parcels_deliver_locked(t->set);
    ALLOC_GROW(t->replacements.list, t->replacements.count, t->replacements.capacity, 4);
    if (t->replacements.count == 0)
        atomic_fetch_add(&t->set->databases.replacing, 1);
    txn_node_effect(t, r.kind, r.a, text);
    t->changed = true;
    t->replacements.list[t->replacements.count] = r;
    return &t->replacements.list[t->replacements.count++];
}

/* ---- FLUSHDB ---- */

/* The objects of the database are about to be freed. Their effects stay in the frame. */
static void forget_touched(struct txn *t, const struct space *space)
{
    size_t kept = 0;

    for (size_t i = 0; i < t->changes.touched_count; i++)
        if (t->changes.touched[i].space != space)
            t->changes.touched[kept++] = t->changes.touched[i];
    t->changes.touched_count = t->changes.unbound = t->events.touched = kept;
    if (kept == 0)
        t->memory.value_growth = 0;
    buf_clear(&t->memory.passing); /* some of them are freed with their database */
}

/* Like a row that lands early, a deletion that the store refuses ends the process: the frame is not in the log yet. */
static void land_batch(struct txn *t)
{
    gate_read(t);
    if (batch_count(t->batch) > 0)
        writer_check(store_write(t->set->store, t->batch));
    batch_reset_small(t->batch);
}

/* Returns whether they were deleted as a range. */
static bool delete_all_rows(struct txn *t, struct space *space)
{
    struct family *family = set_family(t->set, space);
    bool few = false;

    land_batch(t);
    if (flush_few_rows(t->set, space, t->batch, &few) != OK || !few) {
        batch_reset_small(t->batch);
        row_slot(&t->row, 0);
        row_slot(&t->row2, SLOTS);
        batch_delete_range(t->batch, family, buf_slice(&t->row), buf_slice(&t->row2));
        counts_row(&t->row, 0);
        counts_row(&t->row2, SLOTS - 1);
        row_successor(&t->row2);
        batch_delete_range(t->batch, family, buf_slice(&t->row), buf_slice(&t->row2));
        few = false;
        t->replacements.deleted_range = space->deleted_range = true;
        atomic_store(&space->compact_wanted, true);
        atomic_store(&t->set->databases.compact_wanted, true);
    }
    land_batch(t);
    return !few;
}

void txn_flush_db(struct txn *t, unsigned db, struct slice command)
{
    struct space *space = set_space(t->set, db);
    bool as_range;

    txn_show_counts(t);
    if (space == NULL || atomic_load(&space->keys) == 0)
        return;
    (void)replacement_add(t, (struct replacement){.kind = JOURNAL_FLUSH, .a = db, .command = command},
                          SLICE_LITERAL("*1\r\n$7\r\nFLUSHDB\r\n"));
    forget_touched(t, space);
    as_range = delete_all_rows(t, space);
    set_forget_all(t->set, space, space->counts_at);
    if (as_range)
        reclaim_owe(t->set, space, 0, SLOTS - 1);
}

/* ---- SWAPDB ---- */

void txn_swap_db(struct txn *t, unsigned a, unsigned b, struct slice command)
{
    struct buf words = {0};

    if (a == b)
        return;
    swap_words(&words, a, b);
    swap_in_memory(t->set, replacement_add(t, (struct replacement){.kind = JOURNAL_SWAP, .a = a, .b = b, .command = command},
                                           buf_slice(&words)));
    buf_free(&words);
    txn_select(t, t->db);
}

/* ---- The commit ---- */

bool replacements_follow(const struct txn *t, size_t i, uint16_t *db)
{
    for (; i < t->replacements.count; i++) {
        const struct replacement *r = &t->replacements.list[i];

        if (r->kind == JOURNAL_FLUSH && r->a == *db)
            return false;
        if (r->kind == JOURNAL_SWAP && (r->a == *db || r->b == *db))
            *db = (uint16_t)(r->a == *db ? r->b : r->a);
    }
    return true;
}

void replacements_place(struct txn *t, lsn_t base)
{
    size_t next = 0;

    for (size_t i = 0; next < t->replacements.count; i++) {
        base += t->effects.list[i].bytes;
        if (t->effects.list[i].kind == JOURNAL_FLUSH || t->effects.list[i].kind == JOURNAL_SWAP)
            t->replacements.list[next++].lsn = base;
    }
}

enum err replacements_finish(struct txn *t)
{
    const struct journal *journal = t->set->journal;
    struct space *space;
    enum err e = OK;

    for (size_t i = 0; i < t->replacements.count && e == OK; i++)
        if (t->replacements.list[i].kind == JOURNAL_SWAP && (e = journal->sync(journal->context, journal->tail(journal->context))) == OK)
            e = swap_on_disk(t->set, &t->replacements.list[i]);
    if (e == OK && t->replacements.deleted_range) /* no file could be ingested into that database, which the copy of a transfer relies on */
        e = writer_flush(t->set);
    for (unsigned i = 0, db; (space = set_space_next(t->set, &i, &db)) != NULL;)
        space->deleted_range = false;
    t->replacements.deleted_range = false;
    t->replacements.count = 0;
    atomic_fetch_add(&t->set->databases.replacing, 1);
    return e;
}
