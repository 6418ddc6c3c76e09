/*
 * memory_split.c - how maxmemory is split.
 *
 *   total            maxmemory, or half of what the machine or the container has
 *   cache   1/4      RocksDB's block cache: compressed blocks serve the misses
 *   buffers 1/32     per memtable, 4 .. 64 MB; two may exist at a time
 *   dirty   1/4      1 MB .. 1 GB: a small part drains too often, and rows of few changes cost compaction
 *   clients 1/16     large buffers, at least 8 MB: requests, replies, results (base/spool.h)
 *   medium  1/8      smaller buffers of all clients (base/spool_medium.h). Few nodes use much of it, so it is not taken from `set`
 *   set              what is left: the objects, dirty ones included
 *
 * Only walks, ranges and partitioned indexes fill the block cache, so many nodes leave it empty. Objects borrow most of what it does not
 * use; the remainder covers its growth until they have been evicted. On a small node they borrow nothing. The loan would take the allocator
 * over its ceiling, and the objects would then lose far more than they had borrowed, because evicting them frees few whole pages.
 *
 * The shares leave out what cannot be planned: fragmentation, the writer's copies, compactions, scripts. So the allocator is measured too,
 * and objects give up what it holds beyond a ceiling. The ceiling leaves room for the program's code within 1.25 * total + 40 MB.
 */
#include "server/memory_split.h"

#include "base/machine.h"
#include "server/node/memory_bound.h"

struct memory_split memory_split_of(uint64_t maxmemory, uint64_t machine_bytes)
{
    struct memory_split m = {.total = maxmemory != 0 ? maxmemory : machine_bytes / 2};
    const uint64_t mb = 1 << 20;

    if (m.total < 16 * mb)
        m.total = 16 * mb;
    m.cache = m.total / 4;
    m.buffers = m.total / 32 < 4 * mb ? 4 * mb : m.total / 32 > 64 * mb ? 64 * mb : m.total / 32;
    m.dirty = m.total / 4 > 1024 * mb ? 1024 * mb : m.total / 4;
    m.clients = m.total / 16 < 8 * mb ? 8 * mb : m.total / 16;
    m.medium = m.total / 8;
    m.set = m.total - m.cache - m.total / 16;
    m.set = m.set > 2 * m.buffers + m.dirty ? m.set - 2 * m.buffers : 2 * m.dirty;
    return m;
}

struct memory_split memory_split_here(uint64_t maxmemory)
{
    return memory_split_of(maxmemory, machine_here().memory_bytes);
}

uint64_t memory_split_ceiling(uint64_t total)
{
    const uint64_t outside = 36 << 20; /* the program's code, the allocator's own tables, and growth between two measurements */
    uint64_t wanted = total + total / 8 + (24 << 20), most = memory_bound(total) - outside;

    return wanted < most ? wanted : most;
}

uint64_t memory_split_anonymous_max(uint64_t total)
{
    return (memory_split_ceiling(total) + memory_bound(total)) / 2;
}

bool memory_split_lacks_pages(uint64_t total, uint64_t pages, uint64_t allocated)
{
    const uint64_t always_unused = 12 << 20; /* in the pages that each size class is still filling */
    bool is_near_ceiling = pages + total / 16 > memory_split_ceiling(total);
    bool is_fragmented = pages > allocated + total / 16 + always_unused;

    return is_near_ceiling && is_fragmented;
}

bool memory_split_is_tight(uint64_t total)
{
    return total < 64 << 20;
}

bool memory_split_keeps_free_pages(uint64_t total)
{
    return total >= 32 << 20;
}

uint64_t memory_split_objects(uint64_t set, const struct memory_use *use)
{
    uint64_t bytes = set + use->cache_unused / 4 * 3;

    bytes = use->unread + use->borrowed < bytes ? bytes - use->unread - use->borrowed : 0;
    if (use->objects_max != 0 && use->objects_max < bytes)
        bytes = use->objects_max;
    return bytes > set / 2 ? bytes : set / 2;
}
