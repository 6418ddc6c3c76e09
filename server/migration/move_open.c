/*
 * move_open.c - see move_open.h.
 */
#include "server/migration/move_open.h"

#include "base/hash.h"
#include "server/cluster/cluster_service.h"

bool move_open_has_key(struct cluster_service *s, struct slice key)
{
    const slot_t slot = hash_slot(key);
    const struct cluster_map *map;
    bool is_open;

    if (s == NULL)
        return false;
    map = cluster_service_map(s);
    is_open = map->migrating[slot] != ROUTING_NOBODY || map->importing[slot] != ROUTING_NOBODY;
    cluster_service_map_done(s);
    return is_open;
}
