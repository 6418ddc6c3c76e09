/*
 * key_index.h - what a slot remembers about its cold keys, which are in the store but not in memory.
 *
 * SET must know whether its key existed, whether it had an expiry, and how large it was: the key counts, the events and maxdata depend on
 * that. The index answers without a read from disk. It also keeps when each cold key was last used, for eviction.
 *
 * (1) An entry describes the record that the store has now, and its key is not in the slot's table. This holds because a record changes
 *     only through its object: the entry is removed when the object enters the table, and made when the clean object leaves it.
 * (2) The index is a cache. It is never saved, and any entry may be missing. The store is then asked, as it would be without an index.
 * (3) A key is identified by 72 bits of a hash with a random secret. In a slot with n entries, a look-up mistakes one key for another with
 *     a probability of n / 2^72, and clients cannot make that more likely.
 *
 * Unless a function says otherwise, the caller holds the slot's lock.
 */
#ifndef CAIRN_ENGINE_SET_CACHE_KEY_INDEX_H
#define CAIRN_ENGINE_SET_CACHE_KEY_INDEX_H

#include "base/buf.h"
#include "base/clock.h"
#include "engine/set/object/fingerprints.h"
#include "engine/set/cache/cache.h"

struct key_index {
    struct fingerprints table; /* with details while there is a maxdata */
    bool counted;              /* the slot's key count is known to be right, so it tells whether entries are missing */
    bool filling;              /* no key has been forgotten since key_index_fill.c began to read the slot's rows */
};

/* What the index knows about a key that is not in the slot's table. */
enum key_state {
    KEY_UNKNOWN, /* only the store can tell */
    KEY_ABSENT,
    KEY_COLD,
};
enum key_state key_index_find(struct set *s, const struct slot *slot, struct slice key, struct fingerprint *out);

/* Whether the cold key is a short string, whose value is stored in its record. */
bool key_index_is_plain_string(const struct fingerprint *f);
/* An estimate of that string's length, which is `likely` if the entry does not contradict it. */
size_t key_index_value_size(const struct fingerprint *f, size_t likely);
bool key_index_expires(const struct fingerprint *f);

/* Whether the key, which is not in the slot's table, surely does not exist. */
bool key_index_excludes(struct set *s, const struct slot *slot, struct slice key);

/* When and how often a cold key was used (usage.h). */
uint32_t key_index_usage(struct set *s, const struct slot *slot, struct slice key);

/* The same for a random one of the slot's cold keys, of which there must be some. *expires is a guess for a key without an entry. */
uint32_t key_index_random_usage(struct set *s, const struct slot *slot, struct rng *rng, bool *expires);

/* Every cold key of the slot has an entry. */
bool key_index_is_complete(struct set *s, const struct slot *slot);

/* The clean object is about to leave memory. */
void key_index_remember(struct set *s, struct space *space, const struct obj *o);

/* Frees the slot's index, if it has one. */
void key_index_drop(struct set *s, struct slot *slot);

/* ---- For key_index_fill.c ---- */

struct record;
struct fingerprint key_index_entry(struct set *s, struct slice key, const struct record *r); /* needs no lock; the usage is 0 */
struct key_index *key_index_make(struct set *s, struct space *space, slot_t number);
bool key_index_reserve(struct set *s, struct key_index *index, size_t count); /* false: the memory for indexes is used up */
int64_t key_index_bytes_max(struct set *s);                                   /* of all indexes together; needs no lock */

/* ---- key_index_fill.c: called by one thread with no lock held; a step may start more threads ---- */

enum { KEY_INDEX_THREADS_MAX = 12 };

struct key_index_range { /* slots that are still to be read; none if slot == end */
    unsigned slot, end;
    struct buf resume; /* the row at which the first of them continues; empty: at its first key */
};

struct key_index_fill { /* where it is; all zero at first */
    bool running;
    bool full;          /* the memory for indexes is used up, so only the ranges that have begun are finished */
    unsigned turn;      /* of set_space_next */
    unsigned next_slot; /* the first slot that has not been assigned to a range */
    unsigned threads;   /* for the next step; at least 1 while it is running */
    struct key_index_range ranges[KEY_INDEX_THREADS_MAX];
    msec_t rest_until_ms;
};

/* Builds the indexes from the store if overwrites have missed them, and frees indexes if their limit has fallen. True: more to do. */
bool key_index_maintain(struct set *s, struct key_index_fill *fill, int64_t until_us);
void key_index_fill_fini(struct key_index_fill *fill); /* frees the buffers of a build, finished or not */

/* One step of a running build, as key_index_maintain takes it. */
void key_index_step(struct set *s, struct key_index_fill *fill);

struct key_index_pace { /* what happened during one step */
    unsigned threads;
    uint64_t rows_read; /* by those threads together */
    uint64_t misses;    /* of overwrites */
};

/* Returns the number of threads for the next step. */
unsigned key_index_threads_after(struct key_index_pace step, uint64_t index_bytes_max);

#endif
