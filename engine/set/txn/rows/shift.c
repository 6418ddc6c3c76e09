/*
 * shift.c - accounts for rows that move in memory. A larger move must copy its rows, so that they can be written early (early.c).
 */
#include "engine/set/txn/rows/shift.h"

#include "engine/set/txn/bounds.h"
#include "engine/set/txn/rows/rows_priv.h"

bool shift_is_possible(const struct txn *t, const struct obj *o, uint64_t rows)
{
    const struct elements *e = obj_elements(o);

    return txn_in_memory(o) && e->count > 0 && rows * (e->bytes / e->count) <= 2 * txn_work_bytes(t);
}

enum err shift_rows(struct txn *t, struct obj *o, uint64_t from, uint64_t to, int64_t by)
{
    struct elements *e = obj_elements(o);
    size_t count_before = e->change_count, bytes_before = e->change_bytes;
    bool is_done;

    (void)touch(t, o);
    is_done = elements_shift(e, from, to, by);
    t->memory.changed_count += e->change_count - count_before;
    t->memory.changed_bytes += e->change_bytes - bytes_before;
    return is_done ? OK : err_set(ERR_CORRUPT, "elements of a list are missing");
}
