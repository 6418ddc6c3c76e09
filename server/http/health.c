/*
 * health.c - whether the process lives, whether it serves, and how its cluster or replica group is.
 */
#include "cluster/routing.h"
#include "server/client/fence.h"
#include "server/cluster/cluster_service.h"
#include "server/http/answer.h"
#include "server/integrity/integrity.h"
#include "server/node/group_view.h"
#include "server/node/health.h"
#include "server/node/node.h"
#include "server/repair/repair.h"
#include "server/replication/repl.h"
#include "server/replication/state/repl_copy_state.h"
#include "server/replication/state/repl_holdings.h"

enum { UNAVAILABLE = 503 };

/* A replica has no data to show before its first full sync is in place, or while it lacks a change. */
static bool is_whole(struct node *n)
{
    struct cluster_replication r;

    if (!node_is_replica(n) || node_replication(n) == NULL)
        return true;
    if (cluster_service_region(node_bus(n)).standby && repl_holdings_status(node_replication(n)).slots > 0)
        return true; /* also after a restart without its master */
    repl_report(node_replication(n), &r);
    return r.whole && !repl_is_incomplete(node_replication(n));
}

/* Like the proxy port, this does not change during an ordinary failover. */
static bool waits_for_group(struct node *n)
{
    struct group_view group;

    if (!node_is_group(n))
        return false;
    group_view_get(n, &group);
    return !group.ports_open;
}

static bool group_is_up(struct node *n)
{
    struct group_view group;

    group_view_get(n, &group);
    return group_view_serving_master(&group) != NULL;
}

/* Why the node takes no commands; NULL: it does. */
static const char *why_not_ready(struct node *n)
{
    if (node_is_stopping(n))
        return "stopping";
    if (node_loading(n, NULL))
        return "loading";
    if (clients_are_fenced(node_clients(n)))
        return "fenced";
    if (repl_identity(node_replication(n)) == IDENTITY_STATUS_COPY)
        return "copy of another node";
    if (waits_for_group(n))
        return "waiting for the group";
    if (node_health_is_stalled(n)) /* no lock may be taken now, and a master without a successor serves what it can */
        return node_is_replica(n) ? "sick" : NULL;
    return is_whole(n) ? NULL : "syncing";
}

static bool cluster_is_up(struct node *n, bool *is_unknown)
{
    struct cluster_service *s = node_cluster(n);
    const struct cluster_map *map;
    bool ok;

    if (s == NULL)
        return node_is_group(n) ? group_is_up(n) : !node_is_cluster(n);
    map = cluster_service_map(s);
    ok = map != NULL && map->ok;
    *is_unknown = map != NULL && map->unknown_to_master;
    cluster_service_map_done(s);
    return ok;
}

void http_health(const struct http_request *r, struct http_answer *a)
{
    const char *why = why_not_ready(r->node);
    bool is_unknown = false;
    bool up = why != NULL || cluster_is_up(r->node, &is_unknown), damaged = integrity_is_damaged(r->node);
    const unsigned causes = node_health(r->node);
    const char *own = why != NULL ? why : damaged ? "damaged" : causes != 0 ? "sick" : NULL;
    const char *down = node_is_group(r->node) ? "group down" : "cluster down";
    const char *role = node_is_replica(r->node) ? "slave" : node_is_witness(r->node) ? "witness" : "master";
    const char *status = own != NULL ? own : !up ? down : is_unknown ? "unknown to master" : "ok";
    char text[HEALTH_TEXT_SIZE];

    a->type = HTTP_JSON;
    a->status = own != NULL || !up || is_unknown ? UNAVAILABLE : a->status;
    buf_append_format(&a->body, "{\"status\": \"%s\", \"role\": \"%s\"", status, role);
    if (node_is_cluster(r->node))
        buf_append_format(&a->body, ", \"cluster_state\": \"%s\"", why == NULL && up ? "ok" : "fail");
    if (node_is_group(r->node))
        buf_append_format(&a->body, ", \"group_state\": \"%s\"", group_is_up(r->node) ? "ok" : "waiting");
    if (causes != 0)
        buf_append_format(&a->body, ", \"causes\": \"%s\"", health_causes_text(causes, text));
    buf_append_str(&a->body, "}\n");
}

/* A restart cures no disk, and it would end a master that still serves from memory. */
void http_live(const struct http_request *r, struct http_answer *a)
{
    (void)r;
    buf_append_str(&a->body, "live\n");
}

void http_ready(const struct http_request *r, struct http_answer *a)
{
    const bool is_standby = cluster_service_region(node_bus(r->node)).standby; /* it serves reads without its master */
    const char *why = why_not_ready(r->node);

    if (why == NULL && !is_standby)
        why = repair_why_not_ready(r->node);
    if (why == NULL && !is_standby && node_replication(r->node) != NULL)
        why = repl_why_not_ready(node_replication(r->node));
    if (why != NULL)
        a->status = UNAVAILABLE;
    buf_append_format(&a->body, "%s\n", why != NULL ? why : "ready");
}
