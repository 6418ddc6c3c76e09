/*
 * memory.h - what the server may ask of the objects in memory: their budget, their eviction, and prefetching them.
 */
#ifndef CAIRN_ENGINE_SET_CACHE_MEMORY_H
#define CAIRN_ENGINE_SET_CACHE_MEMORY_H

#include "base/types.h"

#include <stddef.h>

struct set;

/* Any thread. If objects take more, they are evicted in the background. */
void set_budget(struct set *s, uint64_t budget_bytes);

/*
 * Limits the indexes of cold keys (key_index.h), at first to two fifths of the budget. The limit does not follow set_budget, which falls
 * whenever memory is short: a dropped index costs a pass over the store, and loses the keys' times of use. Any thread may call this.
 */
void set_index_limit(struct set *s, uint64_t bytes);

/*
 * While this is on, objects and elements are evicted by their place in memory and not by their use. That empties whole pages, which the
 * allocator can give to objects of another size or to the system. It does not change how much is evicted.
 */
void set_evict_by_region(struct set *s, bool on);

/* Drops every clean object from memory (DEBUG): the next look-ups read the store. */
void set_evict_all(struct set *s);

/*
 * Brings what look-ups will touch into the processor's cache. A worker that has parsed several commands calls it before it executes
 * them. A hint only: nothing is changed, and a slot that is locked by somebody else is left out. held: the slots are locked on the
 * caller's behalf (a lane, txn.h). set_prefetch_lock is for who locks them for others.
 */
enum { SET_PREFETCH_MAX = 16 };
struct set_wanted {
    uint32_t hash;
    slot_t slot;
    bool writes;
};
void set_prefetch_lock(struct set *s, slot_t slot);
void set_prefetch(struct set *s, unsigned db, const struct set_wanted *keys, size_t count, bool held);

#endif
