/*
 * work_budget.h - how much work a transaction may do on a worker, which serves no other client meanwhile.
 *
 * Code that is about to do much work charges it to the transaction. If the budget does not cover it, the result is ERR_COLD, and the
 * transaction restarts on a thread that may wait. There it has no limit. It has none after its first change either, because it can no
 * longer restart. See docs/internals/transactions.md.
 */
#ifndef CAIRN_ENGINE_SET_TXN_WORK_BUDGET_H
#define CAIRN_ENGINE_SET_TXN_WORK_BUDGET_H

#include "engine/set/txn/txn.h"

/* The value of each kind of work is its price: a cautious estimate in nanoseconds. */
enum work {
    WORK_STEP = 1,      /* one turn of a tight loop */
    WORK_BYTE = 5,      /* a byte that is parsed or printed */
    WORK_STORED = 20,   /* a byte that is written to the store */
    WORK_ROW = 1000,    /* an element or a chunk that is visited, or a look-up in the store that does not wait */
    WORK_READ = 300000, /* a look-up that may wait for the disk */
};

enum { WORK_BUDGET_NS = 5000000, WORK_ROWS_MAX = WORK_BUDGET_NS / WORK_ROW, WORK_READS_MAX = WORK_BUDGET_NS / WORK_READ };

#define WORK_UNBOUNDED UINT64_MAX /* a count that no budget covers */

/* Returns OK, or ERR_COLD without charging anything. */
enum err work_charge(struct txn *t, enum work kind, uint64_t count) WARN_UNUSED;

/* The same for a wait for another thread, or for work whose amount is not known in advance. */
enum err work_charge_unbounded(struct txn *t) WARN_UNUSED;

/* Returns what work_charge would, but charges nothing. It lets a caller give up early on work whose parts charge for themselves. */
enum err work_check(const struct txn *t, enum work kind, uint64_t count) WARN_UNUSED;

#endif
