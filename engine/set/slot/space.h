/*
 * space.h - one database in memory: its slots, and the bits that say which of them are in use.
 */
#ifndef CAIRN_ENGINE_SET_SLOT_SPACE_H
#define CAIRN_ENGINE_SET_SLOT_SPACE_H

#include "base/hash.h"
#include "base/prefetch.h"
#include "engine/set/object/table.h"
#include "engine/store/compaction.h"

#include <stdatomic.h>

/* Under the slot's lock. All zero is an empty slot: a database has memory for those that it uses (databases.c). */
struct slot { /* Ordinary commands use only the first cache line, up to `hand` */
    alignas(CACHE_LINE_BYTES) struct table table;
    _Atomic uint64_t keys;         /* in memory or not; changed under the lock, but read without it too, like `commands` */
    uint64_t expires;              /* those of them that have an expiry time */
    struct key_index *index;       /* of its cold keys (key_index.h); NULL: none */
    uint32_t live;                 /* objects in memory that are no tombstones; == keys: the slot is complete */
    _Atomic uint32_t commands;     /* that clients sent for it; begins anew at 2^32 */
    uint32_t cold_s;               /* no cold key was used after it, unless the index says so (usage.h); 0: none has left memory */
    uint32_t hand;                 /* the line of the table where eviction goes on (sweep.c) */
    uint64_t weight;               /* bytes of the keys that are weighed, */
    uint64_t unweighed;            /* but for those with that many last hashes (weight.c) */
    lsn_t counts_since;            /* first change of keys/expires that is not in a count row; 0: none */
    lsn_t counts_at;               /* of the last saved count row; in replay, of the last delta: the counts hold all through it */
    _Atomic msec_t next_expire_ms; /* expiry.c need not walk the table before; 0: nothing expires. Both are read without the lock */
    _Atomic msec_t cold_expire_ms; /* the same for what is only in the store */
    msec_t hint_ms;                /* the store has no expiry hint before it */
    struct hints *hints;           /* read ahead (hints.h); NULL: none */
    lsn_t renamed_before;          /* in replay: every rename into it that the store has lies before; 0: not read yet (rename.c) */
    msec_t field_hint_ms;          /* the latest hint at which eviction has found a hash field instead of a key (sample.c) */
    _Atomic uint32_t hint_count;   /* an estimate of its expiry hints in the store; it needs no lock (hint_pruner.c) */
    uint32_t cold_hash_min;        /* every key in the store with a smaller hash is also in the table (scan.c) */
    bool hints_unchanged;          /* no hint was added since the pruner set this */
    uint8_t crowding;              /* of its keys in the store, for RANDOMKEY (draw.h) */
};

/* Only the owner of the slot's lock writes, so these need no atomic addition, which would cost more. */
static inline void slot_add_keys(struct slot *slot, int64_t keys)
{
    atomic_store_explicit(&slot->keys, atomic_load_explicit(&slot->keys, memory_order_relaxed) + (uint64_t)keys, memory_order_relaxed);
}

static inline void slot_add_command(struct slot *slot)
{
    atomic_store_explicit(&slot->commands, atomic_load_explicit(&slot->commands, memory_order_relaxed) + 1, memory_order_relaxed);
}

/* A bit for each slot. Set and cleared with the slot locked, read by anybody. */
struct slot_bits {
    atomic_uint_fast64_t words[SLOTS / 64];
};

static inline void slot_bits_set(struct slot_bits *b, slot_t i)
{
    uint64_t bit = UINT64_C(1) << (i & 63);

    if ((atomic_load_explicit(&b->words[i / 64], memory_order_relaxed) & bit) == 0)
        atomic_fetch_or(&b->words[i / 64], bit);
}

static inline void slot_bits_clear(struct slot_bits *b, slot_t i)
{
    atomic_fetch_and(&b->words[i / 64], ~(UINT64_C(1) << (i & 63)));
}

/* The first set one from i on; SLOTS if there is none. */
static inline unsigned slot_bits_next(struct slot_bits *b, unsigned i)
{
    while (i < SLOTS) {
        uint64_t word = atomic_load(&b->words[i / 64]) >> (i & 63);

        if (word != 0)
            return i + (unsigned)__builtin_ctzll(word);
        i = (i | 63) + 1;
    }
    return SLOTS;
}

struct space {          /* One logical database */
    struct slot *slots; /* SLOTS of them; pages that were never written take no memory */
    atomic_uint_fast64_t keys, expires;
    atomic_uint_fast64_t uncommitted_keys;            /* what open transactions have added to `keys`, modulo 2^64 */
    atomic_uint count_writers, count_readers;         /* they exclude each other: txn_counts_begin */
    atomic_uint_fast64_t hidden_keys, hidden_expires; /* of them, in slots that are hidden: set_hide */
    atomic_uint uid;                                  /* of its family in the store */
    lsn_t floor;                                      /* last written for this family; under pass */
    lsn_t counts_at;            /* as that of its slots: the counts hold all through it. Changed with the world stopped */
    _Atomic msec_t expire_ms;   /* nothing of any slot expires before; 0: nothing expires */
    struct slot_bits changed;   /* slots with something that is not in the store: dirty objects, unsaved counts */
    struct slot_bits populated; /* slots that may have keys; scans clear the bits of empty ones (scan.c) */
    struct slot_bits loaded;    /* slots with objects or hints in memory */
    struct slot_bits indexed;   /* slots that have had an index of cold keys */
    struct slot_bits hinted;    /* slots whose hint_count may be above 0 */
    bool deleted_range;         /* by the open transaction that holds all slots: txn_flush_db */
    atomic_bool compact_wanted; /* all its rows were deleted as one range: the thinner gives their space back */
    atomic_uint_fast64_t shrunk[COMPACTION_RANGES]; /* bytes by which ranges of slots have shrunk: reclaim_due.c */
    atomic_bool owed[COMPACTION_RANGES];            /* a compaction of the range is due or under way: reclaim_saved.c */
    atomic_bool shrunk_is_saved, shrunk_is_loaded;
    atomic_uint_fast64_t replayed_deletions; /* of keys whose size replay did not know */
    _Atomic msec_t average_ttl_ms;           /* of keys with an expiry; what the keeper saw; 0: nothing yet */
};

/* With the slot locked. */
static inline void space_add_keys(struct space *space, slot_t number, int64_t keys)
{
    slot_add_keys(&space->slots[number], keys);
    slot_bits_set(&space->populated, number);
}

/* With the slot locked: something in it is not in the store. */
static inline void slot_changed(struct space *space, slot_t number)
{
    slot_bits_set(&space->changed, number);
}

/* With the slot locked, or on the keeper's thread: something expires then. `bound` is one of the slot's two. */
static inline void slot_expires(struct space *space, _Atomic msec_t *bound, msec_t ms)
{
    msec_t before = atomic_load_explicit(bound, memory_order_relaxed), all;

    do {
        if (before != 0 && before <= ms)
            return;
    } while (!atomic_compare_exchange_weak(bound, &before, ms));
    all = atomic_load(&space->expire_ms); /* expiry.c clears it and then reads the bounds: one of the two sides must see the other */
    while ((all == 0 || ms < all) && !atomic_compare_exchange_weak(&space->expire_ms, &all, ms))
        continue;
}

/* Forgets everything: objects are freed by the caller before. */
void space_empty(struct space *space);
void space_renumber(struct space *space, unsigned db); /* its objects are of this database */

/* The data of a slot has grown by so many bytes, or has shrunk. Needs no lock. */
void reclaim_note(struct space *space, slot_t number, int64_t growth);
void reclaim_note_key(struct space *space, const struct obj *o, int64_t growth); /* for the slot that has its rows */

#endif
