/*
 * flush.c - changes of a whole database: FLUSHDB and SWAPDB. Both stop the world: pass, then all slots. Inside a transaction they
 * take another way: txn_databases.c.
 *
 * FLUSHDB: the frame is durable, then a new generation of the family is created (its name holds its born position),
 * then the old one is dropped. A crash between leaves two, of which the newer counts; replay skips what is not beyond
 * born. Of a database with few rows these are deleted instead, which costs no files; a crash before they are on disk leaves the frame
 * to replay, and it is no harm to do it twice.
 * SWAPDB: the frame is durable, then both databases are drained and flushed with the floor at the frame, then the
 * new order of databases is saved with the frame's position. A crash before the save finds the old order and a frame
 * that replay redoes; after it, nothing before the frame is replayed for either database, and the frame is skipped.
 */
#include "engine/set/txn/txn_priv.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/words.h"
#include "engine/key/row.h"
#include "engine/set/slot/counts.h"
#include "engine/set/txn/flush.h"
#include "engine/set/writer/transfer.h"

#include <stdlib.h>

enum { FLUSH_ROWS_MAX = 1000 }; /* that are deleted one by one */

static void unlock_below(struct set *s, unsigned end)
{
    while (end-- > 0) {
        long_hold_clear(s, (slot_t)end);
        lock_table_unlock(&s->locks, end);
    }
}

/* Locks all slots and returns SLOTS. Or, if it gives way, returns one that is held for long, with none locked. */
static unsigned lock_all(struct set *s, bool gives_way)
{
    for (unsigned i = 0; i < SLOTS;) {
        if (slot_lock_soon(s, (slot_t)i)) {
            i++;
            continue;
        }
        long_hold_note(s, (slot_t)i);
        if (gives_way && long_hold_is(s, (slot_t)i)) {
            unlock_below(s, i);
            return i;
        }
        if (atomic_load(&s->long_holds.roam_waits) > 0) { /* locks.c, rule (1) */
            unlock_below(s, i);
            i = 0;
            slot_lock_yield(s);
        }
    }
    return SLOTS;
}

int64_t set_stop_world(struct set *s)
{
    for (unsigned round = 0;; round++) {
        int64_t began_us;
        unsigned held;

        pass_lock(s);
        transfers_complete(s, false); /* while commands go on */
        began_us = clock_us(CLOCK_MONOTONIC);
        if ((held = lock_all(s, round < LONG_HOLD_ROUNDS)) == SLOTS) {
            parcels_deliver_locked(s);
            transfers_complete(s, true);
            return began_us;
        }
        pass_unlock(s);
        long_hold_await(s, (slot_t)held);
    }
}

void set_go_on(struct set *s)
{
    unlock_below(s, SLOTS);
    pass_unlock(s);
}

static lsn_t append(struct set *s, unsigned db, enum journal_kind kind, struct slice text)
{
    struct journal_effect effect = {.bytes = (uint32_t)text.size, .slot = SLOT_NODE, .kind = kind, .db = (uint16_t)db};

    return s->journal->append(s->journal->context, &effect, 1, text, NULL) + text.size;
}

/* A frame with a primary's bytes and, as local effects, what they mean here. */
static enum err follow_frame(struct set *s, const struct journal_effect *local, size_t count, struct slice local_text,
                             struct slice stream, unsigned db, lsn_t *lsn)
{
    struct journal_effect *effects = xcalloc(count + 1, sizeof *effects);
    struct buf text = {0};

    effects[0] = (struct journal_effect){
        .bytes = (uint32_t)stream.size, .slot = SLOT_NODE, .kind = JOURNAL_MARK, .db = (uint16_t)db};
    buf_append_slice(&text, stream);
    for (size_t i = 0; i < count; i++) {
        effects[i + 1] = local[i];
        buf_append_slice(&text, local_text);
    }
    *lsn = s->journal->append(s->journal->context, effects, count + 1, buf_slice(&text), NULL) + stream.size;
    buf_free(&text);
    free(effects);
    return s->journal->sync(s->journal->context, *lsn);
}

/* Deletions of the rows from..to; *few: not more than FLUSH_ROWS_MAX. */
static enum err delete_rows(struct set *s, struct space *space, struct batch *batch, struct slice from, struct slice to, bool *few)
{
    struct family *f = set_family(s, space);
    struct cursor *c = NULL;
    size_t before = batch_count(batch);
    enum err e;

    TRY(cursor_open(s->store, f, STORE_DISK, from, to, &c));
    for (cursor_first(c); cursor_valid(c) && batch_count(batch) - before <= FLUSH_ROWS_MAX; cursor_next(c))
        batch_delete(batch, f, cursor_key(c));
    *few = !cursor_valid(c);
    e = *few ? cursor_end(c) : OK;
    cursor_close(c);
    return e;
}

/* The rows of all slots, their counts, and the transfer rows that name some of them. */
enum err flush_few_rows(struct set *s, struct space *space, struct batch *batch, bool *few)
{
    struct buf from = {0}, to = {0};
    enum err e;

    *few = atomic_load(&space->keys) <= FLUSH_ROWS_MAX;
    if (!*few)
        return OK;
    row_slot(&from, 0);
    row_slot(&to, SLOTS);
    e = delete_rows(s, space, batch, buf_slice(&from), buf_slice(&to), few);
    if (e == OK && *few) {
        counts_row(&from, 0);
        counts_row(&to, SLOTS - 1);
        row_successor(&to);
        e = delete_rows(s, space, batch, buf_slice(&from), buf_slice(&to), few);
    }
    if (e == OK && *few) {
        row_transfer_start(&from);
        row_transfer_start(&to);
        row_successor(&to);
        e = delete_rows(s, space, batch, buf_slice(&from), buf_slice(&to), few);
    }
    buf_free(&from);
    buf_free(&to);
    return e;
}

static enum err flush_space(struct set *s, struct space *space, lsn_t lsn)
{
    struct family *old = NULL;
    struct batch *batch = batch_new();
    bool few = false;
    enum err e = flush_few_rows(s, space, batch, &few);

    if (e == OK && few && batch_count(batch) > 0)
        e = store_write(s->store, batch);
    batch_free(batch);
    TRY(e);
    if (!few)
        TRY(store_family_create(s->store, space->uid, lsn, &old));
    set_forget_all(s, space, lsn);
    space->floor = lsn + 1;
    return old != NULL ? store_family_drop(s->store, old) : OK;
}

static enum err stop_world_unless(struct set *s, const struct set_veto *veto)
{
    set_stop_world(s);
    if (veto == NULL || !veto->forbids(veto->context))
        return OK;
    set_go_on(s);
    return ERR_BUSY;
}

enum err set_flush_dbs(struct set *s, unsigned first, unsigned count, const struct set_veto *veto, lsn_t *end)
{
    lsn_t *at; /* by database; 0: it has nothing */
    enum err e = OK;

    TRY(stop_world_unless(s, veto));
    at = xcalloc(count, sizeof *at);
    check(first + count <= SET_DATABASES_MAX);
    *end = 0;
    for (unsigned i = 0; i < count; i++)
        if (set_space(s, first + i) != NULL && atomic_load(&set_space(s, first + i)->keys) > 0)
            *end = at[i] = append(s, first + i, JOURNAL_FLUSH, SLICE_LITERAL("*1\r\n$7\r\nFLUSHDB\r\n"));
    if (*end != 0)
        e = s->journal->sync(s->journal->context, *end);
    for (unsigned i = 0; i < count && e == OK; i++)
        if (at[i] != 0)
            e = flush_space(s, set_space(s, first + i), at[i]);
    set_go_on(s);
    free(at);
    return e;
}

void swap_in_memory(struct set *s, struct replacement *r)
{
    r->first = set_space_make(s, r->a);
    r->second = set_space_make(s, r->b);
    set_space_put(s, r->a, r->second);
    set_space_put(s, r->b, r->first);
    space_renumber(r->second, r->a);
    space_renumber(r->first, r->b);
}

enum err swap_on_disk(struct set *s, const struct replacement *r)
{
    uint16_t uid = s->databases.uids[r->a];

    /* Replay must still meet the frame itself, should the order not be saved. */
    TRY(drain_space(s, r->first, r->lsn, true));
    TRY(drain_space(s, r->second, r->lsn, true));
    TRY(writer_flush(s));
    s->databases.uids[r->a] = s->databases.uids[r->b];
    s->databases.uids[r->b] = uid;
    s->databases.swapped_at = r->lsn;
    return set_order_save(s);
}

static enum err swap_spaces(struct set *s, unsigned a, unsigned b, lsn_t lsn)
{
    struct replacement r = {.kind = JOURNAL_SWAP, .a = a, .b = b, .lsn = lsn,
                            .first = set_space_make(s, a), .second = set_space_make(s, b)};

    TRY(swap_on_disk(s, &r));
    swap_in_memory(s, &r);
    return OK;
}

void swap_words(struct buf *out, unsigned a, unsigned b)
{
    words_head(out, 3);
    words_add(out, SLICE_LITERAL("SWAPDB"));
    words_add_number(out, a);
    words_add_number(out, b);
}

enum err set_swap_db(struct set *s, unsigned a, unsigned b, const struct set_veto *veto, lsn_t *end)
{
    struct buf words = {0};
    lsn_t lsn = 0;
    enum err e;

    *end = 0;
    if (a == b)
        return OK;
    TRY(stop_world_unless(s, veto));
    swap_words(&words, a, b);
    lsn = append(s, a, JOURNAL_SWAP, buf_slice(&words));
    e = s->journal->sync(s->journal->context, lsn);
    if (e == OK)
        e = swap_spaces(s, a, b, lsn);
    set_go_on(s);
    buf_free(&words);
    *end = lsn;
    return e;
}

/* ---- Following a primary ---- */

void set_between_transactions(struct set *s, void *context, void (*run)(void *context))
{
    set_stop_world(s);
    run(context);
    set_go_on(s);
}

void set_follow(struct set *s, bool follow)
{
    if (follow)
        set_stop_world(s);
    atomic_fetch_add(&s->modes.role_changes, atomic_load(&s->modes.following) != follow);
    atomic_store(&s->modes.following, follow);
    atomic_store(&cache_of(s)->maxdata.overfull, true); /* a replica may have more than its maxdata; whoever asks finds out */
    if (follow)
        set_go_on(s);
}

enum err set_follow_flush(struct set *s, unsigned first, unsigned count, struct slice stream, unsigned db, lsn_t *end)
{
    const struct slice words = SLICE_LITERAL("*1\r\n$7\r\nFLUSHDB\r\n");
    struct journal_effect *local = xcalloc(count, sizeof *local);
    size_t kept = 0;
    enum err e;

    check(first + count <= s->visible);
    set_stop_world(s);
    for (unsigned i = first; i < first + count; i++)
        if (set_space(s, i) != NULL)
            local[kept++] = (struct journal_effect){.bytes = (uint32_t)words.size, .slot = SLOT_NODE,
                                                    .kind = JOURNAL_FLUSH | JOURNAL_LOCAL, .db = (uint16_t)i};
    e = follow_frame(s, local, kept, words, stream, db, end);
    for (size_t i = 0; i < kept && e == OK; i++)
        e = flush_space(s, set_space(s, local[i].db), *end);
    set_go_on(s);
    free(local);
    return e;
}

enum err set_follow_swap(struct set *s, unsigned a, unsigned b, struct slice stream, unsigned db, lsn_t *end)
{
    struct journal_effect local = {.slot = SLOT_NODE, .kind = JOURNAL_SWAP | JOURNAL_LOCAL, .db = (uint16_t)a};
    struct buf words = {0};
    enum err e;

    check(a < s->visible && b < s->visible && a != b);
    swap_words(&words, a, b);
    local.bytes = (uint32_t)words.size;
    set_stop_world(s);
    e = follow_frame(s, &local, 1, buf_slice(&words), stream, db, end);
    if (e == OK)
        e = swap_spaces(s, a, b, *end);
    set_go_on(s);
    buf_free(&words);
    return e;
}

enum err set_replay_range(struct set *s, unsigned kind, unsigned db, unsigned other, lsn_t lsn)
{
    enum err e;

    check(kind == JOURNAL_FLUSH || kind == JOURNAL_SWAP);
    if (db >= SET_DATABASES_MAX || other >= SET_DATABASES_MAX)
        return err_set(ERR_CORRUPT, "the log names database %u", db >= SET_DATABASES_MAX ? db : other);
    (void)set_space_make(s, db);
    set_stop_world(s);
    e = transfers_complete_in_replay(s);
    if (e == OK && kind == JOURNAL_SWAP) {
        if (lsn > s->databases.swapped_at)
            e = swap_spaces(s, db, other, lsn);
    } else if (e == OK && lsn > store_family_born(set_family(s, set_space(s, db)))) {
        transfers_forget(s, set_space(s, db));
        e = flush_space(s, set_space(s, db), lsn);
        if (s->databases.replay_floors[db] <= lsn)
            s->databases.replay_floors[db] = lsn + 1;
    }
    set_go_on(s);
    return e;
}
