/*
 * bounds.c - limits on what one transaction reads into memory, and on what it writes into one frame.
 *
 * Eviction runs between transactions, so it cannot help a transaction that reads more than the memory holds. Such a transaction stops
 * adding to the cache once it has loaded txn_work_bytes: elements are no longer kept, and objects are kept only while a command uses them.
 */
#include "engine/set/bounds.h"

#include "base/spool.h"
#include "engine/set/frame_limit.h"
#include "engine/set/set_priv.h"

#include <inttypes.h>

enum {
    WORK_PART = 8,               /* of the memory for objects */
    ELEMENT_TEXT_BYTES = 64,     /* the most that an effect needs for an element, beside its name and value */
    RUN_ELEMENTS = 500,          /* an effect of a result has at least so many elements, */
    RUN_BYTES = 1 << 20,         /* or so many bytes; each effect repeats the key */
    DISK_CHECK_BYTES = 16 << 20, /* a smaller result fits into the disk's reserve */
    DISK_COPIES = 3,             /* of a result: spooled effects, the log, the rows */
};

size_t txn_work_bytes(const struct txn *t)
{
    uint64_t part = atomic_load_explicit(&t->set->budget_bytes, memory_order_relaxed) / WORK_PART;

    return part > TXN_WORK_BYTES_MIN ? part : TXN_WORK_BYTES_MIN;
}

/* ---- Reading ---- */

bool bounds_is_crowded(const struct txn *t)
{
    uint64_t most = atomic_load_explicit(&t->set->budget_bytes, memory_order_relaxed) + txn_work_bytes(t);

    return atomic_load_explicit(&t->set->bytes, memory_order_relaxed) > (int64_t)most;
}

bool bounds_may_keep(struct txn *t, size_t bytes)
{
    t->loaded_bytes += bytes;
    return t->loaded_bytes <= txn_allowance_bytes(t) || (t->loaded_bytes <= txn_work_bytes(t) && !bounds_is_crowded(t));
}

void bounds_loaded(struct txn *t, struct obj *o)
{
    if (bounds_may_keep(t, obj_memory(o)))
        return;
    if (t->passing.size == 0)
        t->passing_touched = t->touched_count;
    buf_append(&t->passing, (const void *)&o, sizeof(struct obj *));
}

/* Telling which of the objects were changed could take quadratic time, so after any change all of them stay. */
void txn_release_loaded(struct txn *t)
{
    struct obj *const *passing = (struct obj *const *)(const void *)t->passing.data;
    size_t count = t->passing.size / sizeof(struct obj *);

    for (size_t i = 0; i < count && t->touched_count == t->passing_touched; i++)
        sweep_object(t->set, passing[i]);
    buf_reset(&t->passing);
}

/* ---- Writing ---- */

enum err txn_result_check(struct txn *t, struct slice key, uint64_t count, uint64_t bytes)
{
    uint64_t text = bytes + count * ELEMENT_TEXT_BYTES;

    return txn_result_text_check(t, text + frame_limit_effects(count / RUN_ELEMENTS + text / RUN_BYTES + 2, key.size));
}

/* A replica tries whatever the disk has left: if it refused, its data would differ from the master's. */
enum err txn_result_text_check(struct txn *t, uint64_t text_bytes)
{
    TRY(txn_frame_check(t, text_bytes));
    if (text_bytes > DISK_CHECK_BYTES && !txn_is_replay(t) && !spool_disk_has(DISK_COPIES * text_bytes))
        return err_set(ERR_INVALID, "storing the result needs about %" PRIu64 " MB of free disk space beside disk-free-min",
                       DISK_COPIES * text_bytes >> 20);
    return txn_permit(t, text_bytes);
}

void txn_hold(struct txn *t, size_t bytes)
{
    t->held_bytes += bytes;
}

/* The bytes may include changes of earlier transactions. */
void bounds_let_go(struct txn *t, size_t bytes)
{
    t->held_bytes -= bytes < t->held_bytes ? bytes : t->held_bytes;
}

uint64_t txn_held_bytes(const struct txn *t)
{
    return t->held_bytes;
}

uint64_t txn_held_key_bytes(const struct txn *t, size_t effect_bytes)
{
    uint64_t bytes = t->text.size + t->effect_count * effect_bytes;

    return bytes > t->changed_bytes ? bytes - t->changed_bytes : 0;
}

bool txn_loose_is_full(const struct txn *t)
{
    return t->slot_count == 0 && t->changed_bytes > txn_work_bytes(t);
}

uint64_t set_early_writes(struct set *s)
{
    return atomic_load(&s->early_writes);
}
