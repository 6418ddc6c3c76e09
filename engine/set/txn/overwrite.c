/*
 * overwrite.c - lets a transaction replace or delete a cold string without reading it, if the index of cold keys knows enough.
 */
#include "engine/set/txn/overwrite.h"

#include "engine/set/cache/key_index.h"
#include "engine/set/cache/weight.h"
#include "engine/set/txn/txn_priv.h"

/*
 * A string that may have expired must be read, because its expiry is an effect and an event of its own. A replica needs the time only for
 * WATCH, to which the deletion of an expired key is no change.
 */
static bool needs_expiry_time(const struct txn *t, const struct slot *slot, struct slice key)
{
    if (txn_is_replay(t))
        return watches_may_have(&t->set->watches, hash_name(key));
    return atomic_load_explicit(&slot->cold_expire_ms, memory_order_relaxed) <= txn_now(t);
}

/* Whether the key, which is not in the table, is absent or can be stood in for. Notes when a better index would have helped. */
static enum key_state state_for_overwrite(struct txn *t, const struct slot *slot, struct slice key, struct fingerprint *f)
{
    struct set *s = t->set;
    enum key_state state = key_index_find(s, slot, key, f);

    if (state == KEY_COLD && !slot->index->table.details && atomic_load_explicit(&cache_of(s)->maxdata.weighs, memory_order_relaxed))
        state = KEY_UNKNOWN;
    if (state == KEY_UNKNOWN)
        atomic_fetch_add_explicit(&cache_of(s)->key_index.misses, 1, memory_order_relaxed);
    if (state == KEY_COLD && (!key_index_is_plain_string(f) || (key_index_expires(f) && needs_expiry_time(t, slot, key))))
        return KEY_UNKNOWN;
    return state;
}

void key_index_stand_in(struct txn *t, slot_t number, struct slice key, size_t value_size)
{
    struct slot *slot = &t->space->slots[number];
    struct fingerprint f;
    struct obj *o;

    if (state_for_overwrite(t, slot, key, &f) != KEY_COLD)
        return;
    if (!slot->index->table.details) /* an estimate is enough for reclaim.c */
        f.weight = weight_of_string(key.size, key_index_value_size(&f, value_size));
    o = obj_new(txn_hash(t, key), key, value_size);
    o->type = OBJ_STRING;
    o->form = OBJ_PLAIN;
    o->slot = number;
    o->db = (uint16_t)t->db;
    o->usage = cold_usage(t->set, slot);
    o->expire_ms = key_index_expires(&f) ? NEVER_MS : 0;
    obj_weight_set(o, f.weight);
    slot_add(t->set, t->space, number, o);
    slot->live++;
    atomic_fetch_add_explicit(&cache_of(t->set)->key_index.hits, 1, memory_order_relaxed);
}

static bool overwrite_reads(struct txn *t, slot_t number, struct slice key)
{
    const struct slot *slot = t->space != NULL ? &t->space->slots[number] : NULL;
    struct fingerprint f;

    return slot != NULL && table_find(&slot->table, hash_name(key), key) == NULL && state_for_overwrite(t, slot, key, &f) == KEY_UNKNOWN;
}

bool txn_overwrite_reads(struct txn *t, struct slice key)
{
    return t->options.replay || overwrite_reads(t, txn_slot(t, key), key);
}

bool txn_overwrite_would_read(struct txn *t, const struct txn_options *options, struct slice key)
{
    struct set *s = t->set;
    slot_t number = hash_slot(key);
    bool reads;

    check(t->locks.slot_count == 0);
    if (atomic_load(&s->replaying) != 0 || !lock_table_try(&s->locks, number))
        return false;
    txn_start(t, options);
    reads = overwrite_reads(t, number, key);
    lock_table_unlock(&s->locks, number);
    return reads;
}
