/*
 * route.c - puts a command's keys and flags into a routing request and acts on the verdict.
 */
#include "server/cluster/route.h"

#include "base/hash.h"
#include "cluster/model/announce.h"
#include "cluster/routing.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/txn.h"
#include "server/client/clients.h"
#include "server/cluster/cluster_service.h"
#include "server/node/node.h"
#include "server/node/rehearsal.h"
#include "server/replication/repl.h"
#include "server/replication/state/repl_ledger.h"
#include "server/run/busy.h"
#include "server/run/facts.h"
#include "server/run/gate.h"
#include "server/run/registry.h"
#include "server/run/session.h"

#include <string.h>

static bool is_named(const struct gate *g, const char *name)
{
    return strcmp(g->command->name, name) == 0;
}

static bool writes(const struct gate *g, bool replica)
{
    if ((g->command->flags & FACT_PUBSUB) != 0) /* it may replicate, and changes no data */
        return false;
    if (is_named(g, "exec"))
        return multi_may_write(&g->session->multi);
    return replica ? (g->command->flags & FACT_WRITE) != 0 : command_may_write(g->command); /* replicas serve EVAL and PFCOUNT */
}

/* How many of the distinct keys are not here. An expired key is missing, and stays where it is. */
static enum err look_up(const struct gate *g, struct routing_request *request)
{
    request->keys_looked_up = true;
    for (size_t i = 0; i < g->key_count; i++) {
        struct obj *o = NULL;
        bool again = false;
        enum err e;

        for (size_t k = 0; k < i && !again; k++)
            again = slice_equal(g->keys[k], g->keys[i]);
        if (again)
            continue;
        request->keys_distinct++;
        e = txn_read(g->txn, g->keys[i], OBJ_ANY, &o);
        if (e == ERR_NOT_FOUND)
            request->keys_missing++;
        else if (e != OK)
            return e;
        txn_release_loaded(g->txn);
    }
    return OK;
}

/* The map would let this node serve the slot. The ledger of a synchronous shard may know better (cluster/model/ledger.h). */
static enum routing_verdict ask_ledger(struct node *n, const struct cluster_map *map, slot_t slot, uint16_t *node)
{
    const enum ledger_slot state = repl_ledger_slot(node_replication(n), slot);

    if (state == LEDGER_PLAIN || state == LEDGER_TAKEN || (state == LEDGER_AWAY && map->owner[slot] != map->myself && !map->replica))
        return ROUTING_SERVE;
    if (!map->replica) /* at a closed slot the command waits for the outcome of the move */
        return busy_slot_closed(node_busy(n), slot) ? ROUTING_SERVE : ROUTING_UNBOUND;
    *node = map->my_master;
    return state == LEDGER_LEAVING ? ROUTING_SERVE : ROUTING_MOVED;
}

/* EXEC also locks the slots of its watched keys. They may be other slots, as long as no other node can have changed those keys. */
static bool crosses_slots(const struct gate *g, const struct cluster_map *map, struct routing_request request)
{
    const slot_t own = request.slot;
    uint16_t node;

    for (size_t i = 1; i < g->key_count; i++)
        if (hash_slot(g->keys[i]) != own)
            return true;
    for (size_t i = 0; i < g->slot_count; i++) {
        request.slot = g->slots[i];
        if (request.slot != own &&
            (routing_decide(map, &request, &node) != ROUTING_SERVE || busy_has_slot(node_busy(g->session->node), request.slot) ||
             ask_ledger(g->session->node, map, request.slot, &node) != ROUTING_SERVE))
            return true;
    }
    return false;
}

/* Of a script that crosses slots, the first slot that it may write to is noted. */
static void note_right(struct slot_right *a, const struct routing_request *r)
{
    if (a->writes || r->migrate || r->shard_channel)
        return;
    if (!r->keys_looked_up)
        *a = (struct slot_right){.reads = true, .writes = r->write, .slot = r->slot};
    else if (r->write && !a->reads)
        *a = (struct slot_right){.while_down = true, .slot = r->slot};
}

unsigned route_client(const struct session *s)
{
    return (s->tls ? ANNOUNCE_TLS : 0u) | (s->ipv6 ? ANNOUNCE_IPV6 : 0u);
}

bool route_must_wait(const struct cluster_service *service, const struct gate *g)
{
    return cluster_service_writes_held(service) && g->txn != NULL && txn_can_restart(g->txn) &&
           writes(g, node_is_replica(g->session->node));
}

enum err route_gate(void *context, const struct gate *g)
{
    struct cluster_service *service = context;
    struct routing_request request = {.write = writes(g, node_is_replica(g->session->node)),
                                      .asking = g->session->asking || g->command->flags & FACT_ASKING,
                                      .readonly = g->session->readonly,
                                      .migrate = is_named(g, "migrate"),
                                      .shard_channel = is_named(g, "spublish") || is_named(g, "ssubscribe") ||
                                                       is_named(g, "sunsubscribe")};
    const struct cluster_migration *migration = cluster_service_migration(service);
    const struct cluster_map *map;
    enum routing_verdict verdict;
    char text[ROUTING_TEXT_MAX];
    uint16_t node = ROUTING_NOBODY;
    bool has_right, was_marked;
    enum err e = OK;

    if (g->key_count == 0 || g->session->is_primary)
        return OK;
    if (repl_data_lost(node_replication(g->session->node))) /* also with cluster-allow-reads-when-down */
        return gate_refuse(g, "CLUSTERDOWN %s", repl_data_lost_text(node_replication(g->session->node)));
    if (request.write && route_must_wait(service, g))
        return ERR_BUSY;
    has_right = g->session->in_script && g->txn != NULL && !request.migrate &&
                slot_right_covers(g->right, g->slots, g->slot_count, request.write);
    if (has_right && !(request.write && txn_can_restart(g->txn))) /* the first write is routed: the script may have run for long */
        return OK;
    request.finishes = g->txn != NULL && g->right->while_down && g->slots[0] == g->right->slot && !txn_can_restart(g->txn) &&
                       g->session->in_script && !request.migrate;
    if (request.write && !request.finishes && !cluster_service_may_write(service))
        return gate_refuse(g, "CLUSTERDOWN The cluster is down");
    if (g->session->arrival != NULL)
        return migration->gate(migration->context, g);
    request.slot = g->slot_count == 1 ? g->slots[0] : hash_slot(g->keys[0]);
    if (request.migrate && migration->has_slot(migration->context, request.slot))
        return gate_refuse(g, "TRYAGAIN the slot is being moved as a whole (CLUSTER GETSLOTMIGRATIONS)");
    was_marked = busy_has_slot(node_busy(g->session->node), request.slot);
    map = cluster_service_map(service);
    request.other_slot = g->slot_count > 1 && crosses_slots(g, map, request);
    verdict = routing_decide(map, &request, &node);
    if (verdict == ROUTING_LOOK_UP) {
        if (g->txn == NULL) { /* what MULTI queues is asked again, with its slot locked */
            cluster_service_map_done(service);
            return g->session->multi.open ? ERR_COLD : OK;
        }
        if ((e = look_up(g, &request)) == OK)
            verdict = routing_decide(map, &request, &node);
    }
    if (verdict == ROUTING_CLAIMED && migration->holds_writes(migration->context, request.slot))
        verdict = ROUTING_SERVE; /* it waits at the mark */
    if (verdict == ROUTING_SERVE && !request.shard_channel)
        verdict = ask_ledger(g->session->node, map, request.slot, &node);
    if (e == OK && verdict != ROUTING_SERVE) {
        (void)routing_error(map, verdict, request.slot, node, route_client(g->session), text);
        if (map->standby && rehearsal_is_on(g->session->node)) /* a redirection would lead to production */
            memcpy(text, REHEARSAL_NOT_PROMOTED, sizeof REHEARSAL_NOT_PROMOTED);
        cluster_service_map_done(service);
        return has_right ? ERR_BUSY : gate_refuse(g, "%s", text); /* the script begins anew, and is redirected as a whole */
    }
    cluster_service_map_done(service);
    if (e == OK && g->txn != NULL && !was_marked)
        note_right(g->right, &request);
    return e;
}
