/*
 * cluster_sync.c - replication's requests as events of the core. The other direction is the action CLUSTER_SYNC in cluster_obey.c.
 */
#include "server/cluster/cluster_sync.h"

#include <string.h>

#include "server/cluster/cluster_service.h"
#include "server/replication/sync/repl_sync.h"

static enum err step(void *service, const struct sync_event *event)
{
    struct cluster_reply reply;
    struct buf text = {0};
    enum err e = OK;

    cluster_service_step(service, &(struct cluster_event){.type = CLUSTER_EVENT_SYNC, .sync = event}, &reply, &text);
    if (reply.type == CLUSTER_REPLY_ERROR)
        e = err_set(ERR_INVALID, "%s", reply.text + (strncmp(reply.text, "ERR ", strlen("ERR ")) == 0 ? strlen("ERR ") : 0));
    buf_free(&text);
    return e;
}

static enum sync_peer_kind peer_kind(void *service, const char *ip, int port)
{
    const struct cluster_map *map = cluster_service_map(service);
    enum sync_peer_kind kind = SYNC_PEER_OUTSIDER;

    for (size_t i = 0; i < map->node_count && port != 0 && kind != SYNC_PEER_OLD_REPLICA; i++)
        if (strcmp(map->nodes[i].ip, ip) == 0 && (map->nodes[i].port == port || map->nodes[i].tls_port == port))
            kind = map->nodes[i].old_replica ? SYNC_PEER_OLD_REPLICA : SYNC_PEER_NODE;
    cluster_service_map_done(service);
    return kind;
}

void cluster_sync_attach(struct cluster_service *s, struct repl *r)
{
    repl_sync_set_keeper(r, &(struct sync_keeper){.context = s, .step = step, .peer_kind = peer_kind});
}
