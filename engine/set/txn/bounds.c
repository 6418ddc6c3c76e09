/*
 * bounds.c - limits on what one transaction reads into memory, and on what it writes into one frame.
 *
 * Eviction runs between transactions, so it cannot help a transaction that reads more than the memory holds. Such a transaction stops
 * adding to the cache once it has loaded txn_work_bytes: elements are no longer kept, and objects are kept only while a command uses them.
 */
#include "engine/set/txn/bounds.h"

#include "base/spool.h"
#include "engine/set/txn/txn_priv.h"
#include "engine/set/txn/frame_limit.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    WORK_PART = 8,               /* of the memory for objects */
    ELEMENT_TEXT_BYTES = 64,     /* the most that an effect needs for an element, beside its name and value */
    RUN_ELEMENTS = 500,          /* an effect of a result has at least so many elements, */
    RUN_BYTES = 1 << 20,         /* or so many bytes; each effect repeats the key */
    DISK_CHECK_BYTES = 16 << 20, /* a smaller result fits into the disk's reserve */
    DISK_COPIES = 3,             /* of a result: spooled effects, the log, the rows */
};

/* An object that was loaded beyond the bound. */
struct passing {
    struct obj *o;
    bool is_changed;
};

size_t txn_work_bytes(const struct txn *t)
{
    uint64_t part = atomic_load_explicit(&cache_of(t->set)->budget_bytes, memory_order_relaxed) / WORK_PART;

    return part > TXN_WORK_BYTES_MIN ? part : TXN_WORK_BYTES_MIN;
}

/* ---- Reading ---- */

bool bounds_is_crowded(const struct txn *t)
{
    uint64_t most = atomic_load_explicit(&cache_of(t->set)->budget_bytes, memory_order_relaxed) + txn_work_bytes(t);

    return atomic_load_explicit(&cache_of(t->set)->bytes, memory_order_relaxed) > (int64_t)most;
}

bool bounds_may_keep(struct txn *t, size_t bytes)
{
    t->memory.loaded_bytes += bytes;
    return t->memory.loaded_bytes <= txn_allowance_bytes(t) || (t->memory.loaded_bytes <= txn_work_bytes(t) && !bounds_is_crowded(t));
}

void txn_limit_loaded(struct txn *t, uint64_t bytes)
{
    t->memory.passing_bytes_max = bytes;
}

enum err bounds_loaded(struct txn *t, struct obj *o)
{
    bool is_first = t->memory.passing.size == 0;

    if (bounds_may_keep(t, obj_memory(o)))
        return OK;
    if (is_first) {
        t->memory.passing_touched = t->changes.touched_count;
        t->memory.passing_text = t->effects.text.size;
        t->memory.passing_bytes = 0;
    }
    buf_append(&t->memory.passing, &(struct passing){.o = o}, sizeof(struct passing));
    t->memory.passing_bytes += obj_memory(o);
    if (!is_first && t->memory.passing_bytes > t->memory.passing_bytes_max && !t->command_changed && !txn_is_replay(t))
        return err_set(ERR_INVALID, "OOM the command needs more than %" PRIu64 " MB of memory for the values of its keys. Split it up",
                       t->memory.passing_bytes_max >> 20);
    if (t->memory.passing_bytes > TXN_WORK_BYTES_MIN)
        permit_await(t, t->memory.passing_bytes);
    return OK;
}

/* A short value shares one allocation with its key, so it takes a new object to free it. */
struct obj *bounds_drop_value(struct txn *t, struct obj *o, size_t value_size)
{
    struct slot *slot = &t->space->slots[o->slot];
    size_t count = t->memory.passing.size / sizeof(struct passing);
    struct obj *hollow;

    if (count == 0 || ((const struct passing *)t->memory.passing.data)[count - 1].o != o || o->form == OBJ_BIG)
        return o;
    t->memory.passing.size -= sizeof(struct passing);
    t->memory.passing_bytes -= obj_memory(o);
    hollow = obj_new(o->hash, obj_key(o), value_size);
    hollow->type = o->type;
    hollow->form = o->form;
    hollow->slot = o->slot;
    hollow->db = o->db;
    hollow->state = o->state;
    hollow->usage = o->usage;
    hollow->expire_ms = o->expire_ms;
    hollow->last_change = o->last_change;
    obj_weight_set(hollow, obj_weight(o));
    obj_forget(t->set, slot, o);
    slot_add(t->set, t->space, hollow->slot, hollow);
    slot->live++;
    return hollow;
}

static int by_address(const void *a, const void *b)
{
    uintptr_t x = (uintptr_t)((const struct passing *)a)->o, y = (uintptr_t)((const struct passing *)b)->o;

    return (x > y) - (x < y);
}

/* An object becomes dirty only at the commit. Until then only the transaction's list tells that it was changed. */
static void mark_changed(const struct txn *t, struct passing *list, size_t count)
{
    qsort(list, count, sizeof *list, by_address);
    for (size_t i = t->memory.passing_touched; i < t->changes.touched_count; i++) {
        struct passing *found = bsearch(&(struct passing){.o = t->changes.touched[i].o}, list, count, sizeof *list, by_address);

        if (found != NULL)
            found->is_changed = true;
    }
}

/* Values that are in the effects already count through txn_held_key_bytes. */
static void hold_changed(struct txn *t, size_t bytes)
{
    size_t logged = t->effects.text.size > t->memory.passing_text ? t->effects.text.size - t->memory.passing_text : 0;

    if (bytes <= logged)
        return;
    txn_hold(t, bytes - logged);
    if (t->memory.held_bytes > TXN_WORK_BYTES_MIN)
        permit_await(t, t->memory.held_bytes);
}

void txn_release_loaded(struct txn *t)
{
    struct passing *list = (struct passing *)t->memory.passing.data;
    size_t count = t->memory.passing.size / sizeof *list, kept_bytes = 0;

    if (count == 0)
        return;
    mark_changed(t, list, count);
    for (size_t i = 0; i < count; i++) {
        struct obj *o = list[i].o;

        if (!list[i].is_changed) {
            sweep_object(t->set, o);
            continue;
        }
        if ((o->state & STATE_TOMB) != 0)
            obj_value_set(o, (struct slice){0});
        kept_bytes += obj_memory(o);
    }
    buf_reset(&t->memory.passing);
    hold_changed(t, kept_bytes);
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

enum err txn_buffer_check(const struct txn *t, const struct buf *b)
{
    return !b->starved || txn_is_replay(t) || t->command_changed ? OK : spool_check(b);
}

void txn_hold(struct txn *t, size_t bytes)
{
    t->memory.held_bytes += bytes;
}

/* The bytes may include changes of earlier transactions. */
void bounds_let_go(struct txn *t, size_t bytes)
{
    t->memory.held_bytes -= bytes < t->memory.held_bytes ? bytes : t->memory.held_bytes;
}

uint64_t txn_held_bytes(const struct txn *t)
{
    return t->memory.held_bytes;
}

uint64_t txn_held_key_bytes(const struct txn *t, size_t effect_bytes)
{
    uint64_t bytes = t->effects.text.size + t->effects.count * effect_bytes;

    bytes = bytes > t->memory.changed_bytes ? bytes - t->memory.changed_bytes : 0;
    return t->memory.value_growth > (int64_t)bytes ? (uint64_t)t->memory.value_growth : bytes;
}

size_t txn_change_count(const struct txn *t)
{
    return t->changes.touched_count;
}

void txn_note_growth(struct txn *t, size_t first_change)
{
    for (size_t i = first_change; i < t->changes.touched_count; i++) {
        struct obj *o = t->changes.touched[i].o;

        if (o->form == OBJ_BIG)
            continue;
        if ((o->state & STATE_TOMB) != 0)
            obj_value_set(o, (struct slice){0});
        t->memory.value_growth += (int64_t)obj_memory(o) - (int64_t)obj_charged(o);
        obj_charge(&t->account, o);
    }
}

bool txn_loose_is_full(const struct txn *t)
{
    return t->locks.slot_count == 0 && t->memory.changed_bytes > txn_work_bytes(t);
}

uint64_t set_early_writes(struct set *s)
{
    return atomic_load(&txns_of(s)->early_writes);
}
