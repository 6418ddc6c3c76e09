/*
 * memory_watch.c - measures the allocator, and keeps it below its ceiling (memory_split.c) at the expense of the objects in memory.
 */
#include "server/memory_watch.h"

#include "base/machine.h"
#include "base/spool.h"
#include "engine/set/cache/memory.h"
#include "engine/set/set.h"
#include "engine/store/store.h"
#include "server/client/clients.h"
#include "server/memory_split.h"
#include "server/node/node_priv.h"
#include "server/stat/memory.h"

enum { GROWTH_PART = 256 }; /* of maxmemory. A glance asks the allocator only after so much growth, because that costs more */

/*
 * By how much the allocator's pages exceed their ceiling; negative: so much is left. The buffers that the writer is about to take, and the
 * tables of further databases, count too.
 * Near the ceiling it also has pages emptied, and returns free ones to the system. A node with few objects is not measured, because
 * evicting them would gain nothing.
 */
static int64_t memory_excess(struct node *n, uint64_t objects)
{
    uint64_t total = node_memory_total(n), ceiling = memory_split_ceiling(total), pages, coming;
    struct memory_figures f;

    if ((objects < node_objects_share(n) / 4 && spool_figures().file_bytes == 0) || !memory_allocator_figures(&f)) {
        set_evict_by_region(node_set(n), false);
        return INT64_MIN;
    }
    pages = f.active < f.resident ? f.active : f.resident; /* pages that were never written take no memory */
    coming = set_writer_needs(node_set(n)) + set_further_databases_bytes(node_set(n));
    set_evict_by_region(node_set(n), memory_split_lacks_pages(total, pages + coming, f.allocated + coming));
    if (f.resident_allocator + coming > ceiling)
        (void)memory_release();
    return (int64_t)(pages + coming) - (int64_t)ceiling;
}

bool memory_watch_is_urgent(struct memory_watch *w, struct node *n)
{
    uint64_t before = w->activity;
    struct set_figures set;

    set_figures(node_set(n), &set);
    w->activity = set.hits + set.misses + set.evictions + set.bytes;
    return w->activity != before && set.bytes + set.index_bytes >= node_objects_share(n) / 4;
}

void memory_watch_glance(struct memory_watch *w, struct node *n)
{
    uint64_t bytes = machine_resident().anonymous_bytes;
    bool has_grown = bytes > w->anonymous_bytes + node_memory_total(n) / GROWTH_PART;

    if (has_grown || bytes < w->anonymous_bytes)
        w->anonymous_bytes = bytes;
    if (has_grown && memory_excess(n, node_objects_share(n)) > 0)
        memory_watch_budget(n);
}

void memory_watch_loading(struct node *n)
{
    (void)memory_excess(n, node_objects_share(n));
}

void memory_watch_budget(struct node *n)
{
    bool is_tight = memory_split_is_tight(node_memory_total(n));
    struct memory_use use = {.cache_unused = is_tight ? 0 : store_cache_unused(node_store(n)),
                             .borrowed = store_cache_borrowed(node_store(n)),
                             .unread = clients_unread_bytes(node_clients(n))};
    struct set_figures set;
    uint64_t held, index_share = node_objects_share(n) / 2;
    int64_t excess;

    set_figures(node_set(n), &set);
    held = set.bytes + set.index_bytes;
    excess = memory_excess(n, held);
    if (excess != INT64_MIN)
        use.objects_max = (int64_t)held > excess ? (uint64_t)((int64_t)held - excess) : 1;
    set_index_limit(node_set(n), index_share - (use.borrowed < index_share / 2 ? use.borrowed : index_share / 2));
    set_budget(node_set(n), memory_split_objects(node_objects_share(n), &use));
}
