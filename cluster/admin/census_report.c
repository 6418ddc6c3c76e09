/*
 * census_report.c - the second round of a census, in which every node reports on itself.
 *
 * (1) Only seeds, candidates, and nodes that the seed has lost or whose identity is in doubt send their list of nodes, so the traffic grows
 *     linearly with the cluster.
 * (2) An address is not an identity. A member counts as silent if another node answers at its address.
 * (3) So does a node of production if the seed is in a rehearsal, and the reverse. No job can therefore reach from one into the other.
 * (4) So does a node that follows other processes with the members' IDs. Clones of some machines still list the rest of production.
 * (5) So does a node with another cluster identity. It has been reset and reused, and a job must not take it from its new cluster.
 */
#include "base/alloc.h"
#include "cluster/admin/census_priv.h"
#include "cluster/admin/info_text.h"

#include <stdio.h>

static bool is_out_of_touch(const struct node_row *row)
{
    return row->is_disconnected || row->is_suspected || row->is_failed;
}

static void prepare(const struct census *c, const struct census_options *o, const struct census_node *n, struct net_call *call)
{
    *call = (struct net_call){.to = n->endpoint, .timeout_ms = census_timeout(o), .login_is_optional = !n->is_member};
    if (n->row.is_failed && call->timeout_ms > CENSUS_FAILED_TIMEOUT_MS)
        call->timeout_ms = CENSUS_FAILED_TIMEOUT_MS;
    if (o->slot_bytes && n->row.slot_count > 0 && c->kind == CENSUS_CLUSTER)
        NET_CALL_ADD(call, "INFO", "default", "tls", "removed", "slots");
    else
        NET_CALL_ADD(call, "INFO", "default", "tls", "removed");
    if (c->kind != CENSUS_CLUSTER || o->only_members)
        return;
    NET_CALL_ADD(call, "CLUSTER", "INFO");
    NET_CALL_ADD(call, "CLUSTER", "GETSLOTMIGRATIONS");
    if (!o->restricted)
        NET_CALL_ADD(call, "CLUSTER", "MYID");
    if (!o->restricted && (!n->is_member || is_out_of_touch(&n->row)))
        NET_CALL_ADD(call, "CLUSTER", "NODES");
}

static struct slice reported_id(const struct net_call *call)
{
    return census_bulk(call, ASK_ID).size > 0 ? census_bulk(call, ASK_ID) : info_text_field(census_bulk(call, ASK_INFO), "node_id");
}

/* `t` is the node's own list. */
static bool knows_only_strangers(const struct census *c, const struct census_node *n, const struct node_table *t)
{
    for (const struct census_node *other = c->nodes; other < c->nodes + c->count; other++)
        if (other != n && other->is_member && node_table_find(t, other->row.id) != NULL)
            return false;
    return t->count > 1;
}

static void read_own_row(const struct census *c, struct census_node *n, struct slice nodes)
{
    struct node_table *t = xcalloc(1, sizeof *t);

    if (node_table_read_nodes(t, nodes) == OK && node_table_myself(t) != NULL)
        n->row = *node_table_myself(t);
    n->row.is_myself = false;
    n->knows_only_strangers = knows_only_strangers(c, n, t);
    node_table_fini(t);
    free(t);
}

/* Rule 4. Finds a member that the seed reaches at one address, and the node with this list at another. */
static bool find_twin(const struct census *c, struct slice nodes, struct net_endpoint *out)
{
    struct node_table *t = xcalloc(1, sizeof *t);
    const bool is_read = node_table_read_nodes(t, nodes) == OK;
    bool is_found = false;

    for (const struct census_node *n = c->nodes; n < c->nodes + c->count && is_read && !is_found; n++) {
        const struct node_row *own = &n->row, *other = n->is_member ? node_table_find(t, own->id) : NULL;

        is_found = other != NULL && !other->is_myself && !is_out_of_touch(own) && !is_out_of_touch(other) && !own->is_standby &&
                   own->endpoint.host[0] != '\0' &&
                   (strcmp(own->endpoint.host, other->endpoint.host) != 0 || own->bus_port != other->bus_port);
        if (is_found)
            *out = other->endpoint;
    }
    node_table_fini(t);
    free(t);
    return is_found;
}

/* Rule 5. Two generations of regions may each have drawn an identity, and the tools must still see both. */
static bool has_other_identity(const struct census *c, const struct census_node *n, struct slice info)
{
    const uint64_t identity = info_text_number(info, "cluster_identity"), generation = info_text_number(info, "region_generation");

    if (identity == 0 || c->identity == 0 || identity == c->identity)
        return false;
    return generation == 0 || c->generation == 0 || (generation == c->generation && !n->row.is_standby);
}

static void note_other_cluster(struct census_node *n)
{
    snprintf(n->problem, sizeof n->problem, "it has joined another cluster");
    n->is_in_other_cluster = true;
}

/* Rule 5. The node may merely have been reset, be joining, or belong to the other region, so its list of nodes decides. */
static bool identity_is_in_doubt(const struct census *c, const struct census_node *n, struct slice info)
{
    return n->is_member && !n->row.is_myself && c->identity != 0 && info_text_field(info, "cluster_identity").data != NULL &&
           info_text_number(info, "cluster_identity") != c->identity;
}

static enum err ask_for_list(const struct admin *a, const struct census_options *o, const struct census_node *n, struct slice info,
                             struct node_table *t)
{
    struct net_call call = {.to = n->endpoint, .timeout_ms = census_timeout(o)};
    enum err e;

    if (o->restricted)
        NET_CALL_ADD(&call, "CLUSTER", "SHARDS");
    else if (census_doubts_promotion(info))
        NET_CALL_ADD(&call, "CLUSTER", "REGION", "NODES");
    else
        NET_CALL_ADD(&call, "CLUSTER", "NODES");
    a->call(a->context, &call, 1);
    e = net_call_result(&call);
    if (e == OK)
        e = o->restricted ? node_table_read_shards(t, net_call_reply(&call, 0), a->tls) : node_table_read_nodes(t, census_bulk(&call, 0));
    net_call_fini(&call);
    return e;
}

/* Rule 5. Without its list, the node counts as silent, because a job might otherwise reset a node of another cluster. */
static enum err inspect_list(const struct admin *a, const struct census_options *o, const struct census *c, struct census_node *n,
                             struct slice info)
{
    struct node_table *t = xcalloc(1, sizeof *t);
    const enum err e = ask_for_list(a, o, n, info, t);

    if (e != OK) {
        snprintf(n->problem, sizeof n->problem, "it may have joined another cluster, and does not list its nodes: %.100s", err_text());
    } else if (knows_only_strangers(c, n, t)) {
        note_other_cluster(n);
        n->row.has_lost_address = true; /* it still answers on the bus, so it may never be marked as failed */
    }
    node_table_fini(t);
    free(t);
    return e == ERR_CLOSED ? e : OK;
}

/* Rules 2 to 5. Sets n->problem if the reply is missing, or does not come from the node that the seed means. */
static void find_problem(const struct census *c, const struct census_options *o, struct census_node *n, const struct net_call *call)
{
    const struct slice info = census_bulk(call, ASK_INFO), id = reported_id(call);
    struct net_endpoint twin;

    if (info.size == 0) {
        const char *why = call->error != OK ? call->problem : answer_text(net_call_reply(call, 0));

        info_text_copy(n->problem, sizeof n->problem, slice_str(why[0] != '\0' ? why : "its reply is empty"));
    } else if (n->row.id[0] != '\0' && id.size > 0 && !slice_equal(id, slice_str(n->row.id))) {
        snprintf(n->problem, sizeof n->problem, "another node answers at its address");
        n->row.has_lost_address = true;
    } else if (n->is_member && c->kind == CENSUS_CLUSTER && info_text_is(info, "cluster_enabled", "0")) {
        snprintf(n->problem, sizeof n->problem, "a server without cluster-enabled answers at its address");
    } else if (info_text_is(info, "region_rehearsal", "1") != c->is_rehearsal && !o->crosses_rehearsal) {
        snprintf(n->problem, sizeof n->problem, "%s", c->is_rehearsal ? "it is not part of the rehearsal" : "it is in a rehearsal");
    } else if (n->is_member && has_other_identity(c, n, info)) {
        note_other_cluster(n);
    } else if (n->is_member && find_twin(c, census_bulk(call, ASK_NODES), &twin)) {
        n->is_in_other_cluster = true;
        snprintf(n->problem, sizeof n->problem, "it belongs to another cluster with the same node IDs, which includes %.100s:%u", twin.host,
                 twin.port);
    }
}

static enum err read_report(const struct admin *a, const struct census_options *o, const struct census *c, struct census_node *n,
                            struct net_call *call)
{
    const struct slice info = census_bulk(call, ASK_INFO);

    if (call->error == ERR_CLOSED)
        return net_call_result(call);
    find_problem(c, o, n, call);
    if (n->problem[0] == '\0' && identity_is_in_doubt(c, n, info))
        TRY(inspect_list(a, o, c, n, info));
    if (n->problem[0] != '\0')
        return OK;
    if (!n->is_member)
        read_own_row(c, n, census_bulk(call, ASK_NODES));
    if (n->row.id[0] == '\0')
        (void)node_table_read_id(reported_id(call), n->row.id);
    n->answered = true;
    n->latency_us = call->elapsed_us;
    memcpy(n->ip, call->ip, sizeof n->ip);
    buf_append_slice(&n->info, info);
    buf_append_slice(&n->info, census_bulk(call, ASK_CLUSTER_INFO));
    if (net_call_reply(call, ASK_MIGRATIONS)->kind == ANSWER_ARRAY) {
        n->migrations = call->replies.items[ASK_MIGRATIONS];
        call->replies.items[ASK_MIGRATIONS] = (struct answer){.kind = ANSWER_NULL};
    }
    return OK;
}

static const char *why_not_asked(const struct census_options *o, const struct census_node *n)
{
    const bool is_elsewhere = !n->row.is_myself && n->row.region[0] != '\0' && !census_node_is_in(n, o->region);

    if (n->endpoint.port == 0)
        return "it has no address";
    return n->row.is_standby && (o->active_only || is_elsewhere) ? "it is in the standby region" : NULL;
}

enum err census_ask_all(const struct admin *a, const struct census_options *o, struct census *c)
{
    struct net_call *calls = xcalloc(c->count, sizeof *calls), *next = calls;
    enum err e = OK;

    for (size_t i = 0; i < c->count; i++)
        if (why_not_asked(o, &c->nodes[i]) == NULL)
            prepare(c, o, &c->nodes[i], next++);
    a->call(a->context, calls, (size_t)(next - calls));
    next = calls;
    for (size_t i = 0; i < c->count; i++) {
        const char *why = why_not_asked(o, &c->nodes[i]);

        if (why != NULL) {
            snprintf(c->nodes[i].problem, sizeof c->nodes[i].problem, "%s", why);
            continue;
        }
        if (e == OK)
            e = read_report(a, o, c, &c->nodes[i], next);
        net_call_fini(next++);
    }
    free(calls);
    return e;
}
