/*
 * memory_watch.c - measures the allocator, and keeps it below its ceiling (memory_split.c) at the expense of the objects in memory.
 */
#include "server/memory_watch.h"

#include "base/spool.h"
#include "engine/set/index_limit.h"
#include "engine/set/set.h"
#include "engine/store/store.h"
#include "server/client/clients.h"
#include "server/memory_split.h"
#include "server/node/node_priv.h"
#include "server/stat/memory.h"

/*
 * By how much the allocator's pages exceed their ceiling; negative: so much is left. It also returns free pages to the system when they
 * would take the process beyond the ceiling. A node with few objects is not measured, because evicting them would gain nothing.
 */
static int64_t memory_excess(struct node *n, uint64_t objects)
{
    uint64_t ceiling = memory_split_ceiling(atomic_load(&n->memory_total));
    struct memory_figures f;

    if (objects < node_objects_share(n) / 4 && spool_figures().file_bytes == 0)
        return INT64_MIN;
    if (!memory_allocator_figures(&f))
        return INT64_MIN;
    if (f.resident_allocator > ceiling)
        (void)memory_release();
    return (int64_t)(f.active < f.resident ? f.active : f.resident) - (int64_t)ceiling; /* pages that were never written take no memory */
}

void memory_watch_loading(struct node *n)
{
    (void)memory_excess(n, node_objects_share(n));
}

void memory_watch_budget(struct node *n)
{
    struct memory_use use = {.cache_unused = memory_split_lends(atomic_load(&n->memory_total)) ? store_cache_unused(node_store(n)) : 0,
                             .unread = clients_unread_bytes(node_clients(n))};
    struct set_figures set;
    uint64_t held;
    int64_t excess;

    set_figures(node_set(n), &set);
    held = set.bytes + set.index_bytes;
    excess = memory_excess(n, held);
    if (excess != INT64_MIN)
        use.objects_max = (int64_t)held > excess ? (uint64_t)((int64_t)held - excess) : 1;
    set_index_limit(node_set(n), node_objects_share(n) / 2);
    set_budget(node_set(n), memory_split_objects(node_objects_share(n), &use));
}
