/*
 * move_target.c - see move_target.h.
 */
#include "server/migration/move_target.h"

#include "base/num.h"
#include "server/cluster/cluster_service.h"
#include "server/net/node_id.h"

static bool has_address(const struct routing_node *n, const struct remote *to)
{
    const struct cluster_client_address *announced = &n->for_clients;
    const char *const hosts[] = {n->ip, n->hostname, announced->ipv4, announced->ipv6};
    uint64_t port;

    if (!num_parse_u64(slice_str(to->port), &port) ||
        (port != n->port && port != n->tls_port && port != announced->port && port != announced->tls_port))
        return false;
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++)
        if (strcmp(hosts[i], to->host) == 0)
            return true;
    return false;
}

bool move_target_is_meant(struct cluster_service *s, slot_t slot, const struct remote *to)
{
    const struct cluster_map *map;
    uint16_t target;
    bool is_meant;

    if (s == NULL)
        return false;
    map = cluster_service_map(s);
    target = map->migrating[slot];
    is_meant = target != ROUTING_NOBODY && (map->nodes[target].ip[0] == '\0' || has_address(&map->nodes[target], to));
    cluster_service_map_done(s);
    return is_meant;
}

static bool is_known(struct cluster_service *s, const char *id)
{
    const struct cluster_map *map = cluster_service_map(s);
    bool found = false;

    for (size_t i = 0; i < map->node_count && !found; i++)
        found = strcmp(map->nodes[i].id, id) == 0;
    cluster_service_map_done(s);
    return found;
}

enum err move_target_check(struct cluster_service *s, struct remote *to, msec_t timeout_ms)
{
    char id[NODE_ID_BYTES + 1];
    enum err e = node_id_ask(to, timeout_ms, id);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    to->is_checked = e == ERR_NOT_FOUND || is_known(s, id);
    return to->is_checked ? OK : ERR_INVALID;
}
