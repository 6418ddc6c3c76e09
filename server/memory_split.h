/*
 * memory_split.h - the part of maxmemory that each consumer of memory gets. All in bytes.
 */
#ifndef CAIRN_SERVER_MEMORY_SPLIT_H
#define CAIRN_SERVER_MEMORY_SPLIT_H

#include <stdint.h>

struct memory_split {
    uint64_t total;
    uint64_t set;     /* objects in memory */
    uint64_t dirty;   /* of which changed and not yet in the store */
    uint64_t cache;   /* RocksDB's block cache */
    uint64_t buffers; /* RocksDB's memtables */
    uint64_t clients; /* large buffers, which are spooled to disk beyond it */
    uint64_t medium;  /* the same for the medium buffers of all clients */
};

/* maxmemory 0: half of machine_bytes. */
struct memory_split memory_split_of(uint64_t maxmemory, uint64_t machine_bytes);
struct memory_split memory_split_here(uint64_t maxmemory); /* on this machine, in this container */

struct memory_use {
    uint64_t cache_unused; /* of the block cache's share */
    uint64_t borrowed;     /* by the indexes and filters of the store, beyond that share */
    uint64_t unread;       /* held for clients that do not read their replies */
    uint64_t objects_max;  /* with more objects the process would exceed its ceiling; 0: not known */
};

/* The most that the allocator should hold, given the `total` of a split. */
uint64_t memory_split_ceiling(uint64_t total);

/* The anonymous memory of the process from which on RocksDB's long blocks are spooled. It lies between the ceiling and the bound. */
uint64_t memory_split_anonymous_max(uint64_t total);

/* Whether the allocator comes near its ceiling with much of its pages unused. `allocated` bytes of `pages` bytes are in use. */
bool memory_split_lacks_pages(uint64_t total, uint64_t pages, uint64_t allocated);

/* Whether a node with this total is so small that its objects borrow nothing from the block cache. */
bool memory_split_is_tight(uint64_t total);

/* Whether the allocator may keep free pages until it reaches its ceiling. The smallest nodes are beyond that whenever they are busy. */
bool memory_split_keeps_free_pages(uint64_t total);

/* What objects may take now, given their own share `set`. At least half of that. */
uint64_t memory_split_objects(uint64_t set, const struct memory_use *use);

#endif
