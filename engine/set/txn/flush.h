/*
 * flush.h - changes that wait until no transaction is open: FLUSHDB, SWAPDB and a change of role. The caller holds no slot.
 */
#ifndef CAIRN_ENGINE_SET_TXN_FLUSH_H
#define CAIRN_ENGINE_SET_TXN_FLUSH_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

struct set;

/* A last check of a caller that has waited for all slots. It runs while they are locked. */
struct set_veto {
    bool (*forbids)(void *context);
    void *context;
};

/*
 * Empty or swap databases; *end is the log position that the reply must wait for, 0 if there was nothing in them. ERR_BUSY: the veto, which
 * may be NULL, has forbidden it.
 */
enum err set_flush_dbs(struct set *s, unsigned first, unsigned count, const struct set_veto *veto, lsn_t *end) WARN_UNUSED;
static inline enum err set_flush_db(struct set *s, unsigned db, lsn_t *end)
{
    return set_flush_dbs(s, db, 1, NULL, end);
}
enum err set_swap_db(struct set *s, unsigned a, unsigned b, const struct set_veto *veto, lsn_t *end) WARN_UNUSED;

/* Waits until no transaction is open, and calls `run` before the next one begins. */
void set_between_transactions(struct set *s, void *context, void (*run)(void *context));

/*
 * Following a primary: nothing is removed because of its time, and the journal gets only what transactions with
 * options.follow and the two calls below give it. When following begins, set_follow waits for the transactions under way.
 * When it ends, the caller has stopped the stream, and set_follow does not wait: a long read must not hold up a failover.
 */
void set_follow(struct set *s, bool follow);

/* FLUSHDB or FLUSHALL of a primary's stream: databases first .. first + count - 1 are emptied. stream: the bytes; db:
 * selected behind them. */
enum err set_follow_flush(struct set *s, unsigned first, unsigned count, struct slice stream, unsigned db, lsn_t *end);
/* SWAPDB a b of a primary's stream. */
enum err set_follow_swap(struct set *s, unsigned a, unsigned b, struct slice stream, unsigned db, lsn_t *end);

/* Redoes FLUSHDB of db (kind JOURNAL_FLUSH) or SWAPDB of db and other (JOURNAL_SWAP), unless the store has it. */
enum err set_replay_range(struct set *s, unsigned kind, unsigned db, unsigned other, lsn_t lsn) WARN_UNUSED;

#endif
