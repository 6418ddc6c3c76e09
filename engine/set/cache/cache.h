/*
 * cache.h - the state of the objects in memory: what they take, and how they enter and leave. For the higher layers of the working set.
 */
#ifndef CAIRN_ENGINE_SET_CACHE_CACHE_H
#define CAIRN_ENGINE_SET_CACHE_CACHE_H

#include "base/background.h"
#include "base/siphash.h"
#include "engine/set/cache/maxdata.h"
#include "engine/set/cache/memory.h"
#include "engine/set/slot/shared.h"

enum account_role { ACCOUNT_CLIENT, ACCOUNT_KEEPER, ACCOUNT_EVICTOR };

/* The part of a transaction that the lower layers see. Only its owner writes it, so that commands rarely write shared counters. */
struct account {
    struct set *set;
    struct account *next; /* under accounts.lock */
    enum account_role role;
    unsigned owed_us;                   /* of delays that it has not waited yet: pressure.c */
    atomic_uint_fast64_t hits, misses;  /* of txn_read */
    atomic_uint_fast64_t active_since;  /* journal position from before its frame; 0: none in the making */
    int64_t bytes_delta, objects_delta; /* not yet in the cache's totals */
    size_t grown_bytes;                 /* added to those since this thread last evicted */
    atomic_int_fast64_t weight_delta;   /* not yet in data_bytes */
};

struct account_totals {
    uint64_t hits, misses;
    int64_t weight_delta;
    lsn_t active_since; /* the oldest; UINT64_MAX: no frame is in the making */
};

struct accounts {         /* cache.c */
    pthread_mutex_t lock; /* guards the rest; a leaf */
    struct account *first;
    uint64_t hits, misses; /* of the accounts that were closed */
};

struct key_indexes {       /* key_index.h */
    struct siphash secret; /* set once */
    atomic_int_fast64_t bytes, bytes_max;
    atomic_uint_fast64_t hits, misses; /* of overwrites */
    atomic_uint_fast64_t misses_seen;  /* when the indexes were last built */
    atomic_bool building;
};

struct maxdata {             /* maxdata.c, weight.c and the evictor */
    atomic_bool weighs;      /* changes count in data_bytes */
    atomic_bool counts_uses; /* an LFU policy is selected */
    atomic_uint_fast64_t bytes;
    atomic_uint policy, samples, log_factor, decay_minutes;
    atomic_int_fast64_t step;     /* a transaction keeps so many bytes to itself */
    atomic_bool overfull;         /* perhaps: set_overfull */
    atomic_bool barren;           /* nothing is left that may go */
    atomic_bool unweighed, again; /* some keys are to be weighed; some that the weighing has passed */
    pthread_mutex_t lock;         /* for the condition; a leaf */
    pthread_cond_t room;          /* writers wait for it */
    atomic_uint waiting;          /* the number of those writers */
    atomic_uint_fast64_t evicted;
    struct background evictor; /* is woken here, and started by maintain.c */
};

struct sweep { /* sweep.c */
    atomic_uint hand;
    atomic_uint unfinished_at;   /* one more than the hand's place at a collection whose pass is under way, or 0 */
    atomic_bool by_region;       /* set_evict_by_region */
    atomic_uint by_region_since; /* where the hand was when that began */
    atomic_uint cycles;          /* sweep_cycle stops after this many more cycles that free nothing */
};

struct cache { /* NOLINT(clang-analyzer-optin.performance.Padding): the counters have cache lines of their own */
    /* Read by most commands, and rarely written */
    uint32_t opened_s;
    atomic_uint_fast64_t budget_bytes;
    atomic_uint_fast64_t share_bytes; /* what set_budget gave: budget_bytes, and the indexes of cold keys */
    struct maxdata maxdata;
    struct accounts accounts;
    struct key_indexes key_index;

    /* Written by all threads */
    alignas(CACHE_LINE_BYTES) atomic_int_fast64_t bytes;
    atomic_int_fast64_t dirty_bytes, objects, data_bytes;
    alignas(CACHE_LINE_BYTES) struct sweep sweep;
    atomic_uint_fast64_t loads, evictions;
};

static inline struct cache *cache_of(const struct set *s)
{
    return (struct cache *)(s + 1);
}

/* cache.c. The cache and an account are zeroed at first. All accounts are closed before cache_fini. */
void cache_init(struct set *s, uint64_t budget_bytes);
void cache_fini(struct set *s);
void account_open(struct account *a, struct set *s);
void account_close(struct account *a);
struct account_totals account_totals(struct set *s);

/* key_index.c, for a slot that has an index: o enters the table and gets its time of use; a tombstone leaves the table. */
void key_index_admit(struct set *s, struct slot *slot, struct obj *o);
void key_index_deleted(struct slot *slot);

static inline void slot_add(struct set *s, struct space *space, slot_t number, struct obj *o)
{
    if (space->slots[number].index != NULL)
        key_index_admit(s, &space->slots[number], o);
    table_add(&space->slots[number].table, o);
    slot_bits_set(&space->loaded, number);
}

/* load.c: objects from records; accounting */
enum err load_record(struct set *s, struct space *space, slot_t slot, uint32_t hash, struct slice key, enum store_tier tier,
                     struct buf *scratch, struct obj **out);
enum err load_decode(struct slice record, slot_t slot, uint32_t hash, struct slice key, struct obj **out);
void obj_charge(struct account *a, struct obj *o);
void obj_drop_elements(struct set *s, struct obj *o);             /* from memory only; accounts */
struct elements *obj_take_elements(struct set *s, struct obj *o); /* the same, but they are the caller's, who drops them; or NULL */
void obj_forget(struct set *s, struct slot *slot, struct obj *o); /* out of table and memory; accounts */
void delta_pass_on(struct account *a, bool now);                  /* what it has charged, to the set; unless `now`, only if that is much */
/* All objects of a slot leave memory, whatever the store has of them; counts stay. pass is held, so nothing flies. */
void set_forget_slot(struct set *s, struct slot *slot);
void set_forget_all(struct set *s, struct space *space, lsn_t at);
/* For a BLIND object about to be written: the id of the BIG record that the store has, 0 if none. Clears BLIND. */
uint64_t blind_resolve(struct set *s, struct space *space, struct obj *o, struct buf *scratch);

/* sweep.c */
void sweep_object(struct set *s, struct obj *o); /* evicts it if it is clean; its slot is locked */
void budget_refresh(struct set *s);              /* after share_bytes or the size of the indexes has changed */
void sweep_wake(struct set *s);                  /* the budget has fallen, and there may be no commands that evict */
/* Evict after a command, and on the background thread (CLOCK_MONOTONIC). False: too little is clean, so the caller wakes the writer. */
bool evict_some(struct account *a) WARN_UNUSED;
bool sweep_cycle(struct account *a, int64_t until_us) WARN_UNUSED;

/* How an object was used that comes from the store: not after any other of its slot has left memory. */
static inline uint32_t cold_usage(const struct set *s, const struct slot *slot)
{
    return usage_of(slot->cold_s != 0 ? slot->cold_s : cache_of(s)->opened_s, USAGE_NEW);
}
static inline void cold_note(struct slot *slot, uint32_t usage) /* of a key whose own time is not kept */
{
    uint32_t used_s = usage >> 8;

    if (slot->cold_s == 0 || usage_is_before(usage_of(slot->cold_s, 0), usage))
        slot->cold_s = used_s != 0 ? used_s : 1;
}

/* maxdata.c */
uint64_t data_bytes(struct set *s);
struct usage_pace usage_pace_of(struct set *s);
void maxdata_wake_writers(struct set *s);
void maxdata_pause(struct set *s, msec_t ms); /* of the evictor; a writer that begins to wait ends it */

#endif
