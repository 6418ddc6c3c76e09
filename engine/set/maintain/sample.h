/*
 * sample.h - a sample of the keys, in memory and in the store, ranked by how well they suit the eviction policy. For one thread.
 */
#ifndef CAIRN_ENGINE_SET_MAINTAIN_SAMPLE_H
#define CAIRN_ENGINE_SET_MAINTAIN_SAMPLE_H

#include "engine/set/txn/internal.h"

struct candidate {
    uint64_t rank;  /* the highest is evicted first. Under an LRU policy its upper half is the idle time in seconds */
    msec_t hint_ms; /* the time of the expiry hint that named it, which may be out of date; 0: it was found otherwise */
    size_t key_at, key_size;
    uint32_t usage; /* of the key when it was ranked (usage.h) */
    unsigned db;
    slot_t slot;
};

enum { SAMPLE_CURSORS = 16 };

struct sample_cursor {
    struct cursor *cursor; /* NULL: none is open */
    const struct space *space;
    unsigned slot; /* that it read last */
    unsigned end;  /* the first slot that it does not cover */
};

struct sample { /* All zero but for set and rng at first. */
    struct set *set;
    struct rng *rng;
    struct candidate *list; /* by rank, the highest first */
    size_t count;
    enum set_policy policy;
    msec_t now_ms; /* when it was taken */
    bool passed_hints; /* it has skipped the hints of hash fields, and so maybe those of keys between them */
    bool empty[SLOTS]; /* had no candidate since sample_rest: with few hash tags, locking all slots would take most of the time */

    /* Private */
    size_t capacity;
    struct buf keys, row;
    struct usage_pace pace;
    unsigned slot_keys;                           /* that one slot offers */
    bool partial;                                 /* a slot has offered only a few of its keys */
    bool gives_way;                               /* slots that are held for long are passed over */
    bool searches;                                /* sample_search is running */
    unsigned slot;                                /* where the next sample begins */
    struct sample_cursor cursors[SAMPLE_CURSORS]; /* by database */
};

static inline bool policy_is_volatile(enum set_policy policy)
{
    return policy <= SET_VOLATILE_TTL;
}

/* Whether the hint is that of a field of o, and so no reason for the policy to evict o. */
static inline bool sample_is_field_hint(enum set_policy policy, const struct obj *o, msec_t hint_ms)
{
    return o->type == OBJ_HASH_TIMED && hint_ms != o->expire_ms && (o->expire_ms == 0 || policy == SET_VOLATILE_TTL);
}

/*
 * Replaces the list with about `enough` times `width` candidates. Unless `passed_hints` is set, it is empty only if no slot has a key
 * that the policy may evict.
 * A wider sample takes more keys from each slot. That needs fewer seeks for each key, and pays if many keys are to be evicted.
 */
void sample_take(struct sample *v, enum set_policy policy, size_t enough, unsigned width);

/* The same, but it also finds the keys between the hints of hash fields. It may read all records of the slots that have such hints. */
void sample_search(struct sample *v, enum set_policy policy, size_t enough, unsigned width);

static inline struct slice sample_key(const struct sample *v, const struct candidate *c)
{
    return slice_of(v->keys.data + c->key_at, c->key_size);
}

/* Whether the key may have been used since the sample was taken. The caller holds its slot's lock. */
bool sample_was_used(const struct sample *v, const struct candidate *c, const struct space *space);

/* Call it after a series of samples: open cursors keep deleted files on the disk. */
void sample_rest(struct sample *v);
void sample_fini(struct sample *v);

#endif
