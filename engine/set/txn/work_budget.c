/*
 * work_budget.c - the account of a transaction's work.
 */
#include "engine/set/txn/work_budget.h"

#include "engine/set/txn/txn_priv.h"

enum err work_check(const struct txn *t, enum work kind, uint64_t count)
{
    return txn_may_wait(t) || (count <= WORK_BUDGET_NS && t->work_ns + count * kind <= WORK_BUDGET_NS) ? OK : ERR_COLD;
}

enum err work_charge(struct txn *t, enum work kind, uint64_t count)
{
    if (txn_may_wait(t))
        return OK;
    TRY(work_check(t, kind, count));
    t->work_ns += (uint32_t)(count * kind);
    return OK;
}

enum err work_charge_unbounded(struct txn *t)
{
    return work_charge(t, WORK_READ, WORK_UNBOUNDED);
}
