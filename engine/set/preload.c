/*
 * preload.c - brings keys into memory before their commands run, many with one call of the store.
 *
 * The slots stay locked from the look into their tables until the objects are there, so the records are the current ones. Locks are
 * tried, never waited for. Whatever goes wrong is left to the command, which looks its key up as always.
 *
 * This runs before a command is admitted, so it leaves alone what no command may look at: hidden slots, and everything during replay.
 */
#include "engine/set/set_priv.h"

#include "base/hash.h"
#include "engine/key/row.h"

struct wanted {
    struct slice key;
    uint32_t hash;
    slot_t slot;
    bool locked; /* by this entry */
    bool ours;   /* by this entry or an earlier one */
};

static void lock_slots(struct set *s, struct wanted *w, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        w[i].ours = w[i].locked = pthread_mutex_trylock(&s->locks[w[i].slot]) == 0;
        for (size_t k = 0; k < i && !w[i].ours; k++)
            w[i].ours = w[k].locked && w[k].slot == w[i].slot;
    }
}

static bool is_missing(const struct txn *t, const struct wanted *w, size_t i)
{
    const struct slot *slot = &t->space->slots[w[i].slot];

    if (!w[i].ours || slot->live == slot->keys || atomic_load(&t->set->hidden[w[i].slot]) ||
        table_find(&slot->table, w[i].hash, w[i].key) != NULL)
        return false;
    for (size_t k = 0; k < i; k++)
        if (w[k].ours && w[k].hash == w[i].hash && slice_equal(w[k].key, w[i].key))
            return false;
    return true;
}

static void load_missing(struct txn *t, const struct wanted *w, size_t count, struct txn_preloaded *out)
{
    const struct wanted *missing[TXN_PRELOAD_MAX];
    struct store_lookup lookups[TXN_PRELOAD_MAX];
    size_t n = 0;

    buf_clear(&t->row2);
    for (size_t i = 0; i < count; i++) {
        if (!is_missing(t, w, i))
            continue;
        row_key(&t->row, w[i].slot, w[i].hash, w[i].key);
        buf_append_slice(&t->row2, buf_slice(&t->row));
        lookups[n] = (struct store_lookup){.key.size = t->row.size};
        missing[n++] = &w[i];
    }
    if (n == 0)
        return;
    for (size_t i = 0, at = 0; i < n; at += lookups[i++].key.size)
        lookups[i].key.data = t->row2.data + at;
    store_get_near(t->set->store, set_family(t->set, t->space), lookups, n);
    for (size_t i = 0; i < n; i++) {
        struct obj *o;

        out->absent += lookups[i].result == ERR_NOT_FOUND;
        if (lookups[i].result == OK && load_decode(lookups[i].value.bytes, missing[i]->slot, missing[i]->hash, missing[i]->key, &o) == OK) {
            load_admit(t, o);
            o->state |= STATE_REFERENCED;
            out->bytes += obj_memory(o);
        }
        store_value_free(&lookups[i].value);
    }
}

void txn_preload(struct txn *t, unsigned db, const struct slice *keys, size_t count, struct txn_preloaded *out)
{
    struct set *s = t->set;
    struct wanted w[TXN_PRELOAD_MAX];
    struct set_wanted places[TXN_PRELOAD_MAX];

    check(count > 0 && count <= TXN_PRELOAD_MAX && t->slot_count == 0);
    if (atomic_load(&s->replaying) != 0)
        return;
    for (size_t i = 0; i < count; i++) {
        w[i] = (struct wanted){.key = keys[i], .hash = hash_name(keys[i]), .slot = hash_slot(keys[i])};
        places[i] = (struct set_wanted){.hash = w[i].hash, .slot = w[i].slot};
    }
    set_prefetch(s, db, places, count, false);
    lock_slots(s, w, count);
    txn_select(t, db); /* under the locks, which a SWAPDB needs too */
    if (t->space != NULL)
        load_missing(t, w, count, out);
    for (size_t i = 0; i < count; i++)
        if (w[i].locked)
            pthread_mutex_unlock(&s->locks[w[i].slot]);
    evict_some(t);
}
