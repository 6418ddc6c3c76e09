/*
 * members.c - the operations by which a node joins, changes its role, and leaves.
 */
#include "cluster/admin/info_text.h"
#include "cluster/admin/operation_priv.h"
#include "cluster/admin/provision.h"
#include "cluster/admin/waiter.h"

#include <arpa/inet.h>
#include <stdio.h>

enum { PORT_TEXT_SIZE = 8, LINK_DOWN_MS = 5000, FULL_SYNC_FAILURES_MAX = 5 };

/* ---- Joining ---- */

static bool knows_both(const struct operation *op, const struct node_table *view)
{
    return node_table_find(view, op->node->row.id) != NULL && node_table_find(view, op->other->row.id) != NULL;
}

/* CLUSTER MEET takes no host name. */
static const char *numeric_address(const struct census_node *n)
{
    const char *host = n->endpoint.host;
    struct in6_addr address;

    return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1 ? host : n->ip;
}

/* The new node sends the MEET, because only it can check that it belongs to no other cluster. */
enum err operation_join(const struct operation *op)
{
    char port[PORT_TEXT_SIZE], bus_port[PORT_TEXT_SIZE];
    bool have_met;
    enum err e;

    snprintf(port, sizeof port, "%u", op->other->endpoint.port);
    snprintf(bus_port, sizeof bus_port, "%u", op->other->row.bus_port);
    TRY(provision_bus(op->admin, &(struct provision){.from = &op->other->endpoint, .to = &op->node->endpoint}));
    TRY(operation_provision(op, op->other, op->node));
    TRY(operation_send(op, op->node, NET_WORDS("MEET", numeric_address(op->other), port, bus_port)));
    e = operation_await(op, "joins the cluster", knows_both);
    if (e != ERR_AGAIN)
        return e;
    TRY(operation_ask_view(op, op->node, knows_both, &have_met));
    if (have_met)
        return err_set(e, "%s is not accepted yet: its bus port %u must be open, and " OPERATION_BAN_HINT, ADDRESS_OF(op->node),
                       op->node->row.bus_port);
    return err_set(e, "%s and %s do not reach each other on the cluster bus: check tls-cluster, and that the ports %u and %s are open",
                   ADDRESS_OF(op->node), ADDRESS_OF(op->other), op->node->row.bus_port, bus_port);
}

/* ---- Replicating ---- */

static bool follows(const struct operation *op, const struct node_table *view)
{
    const struct node_row *row = node_table_find(view, op->node->row.id);

    return row != NULL && strcmp(row->master, op->other->row.id) == 0;
}

struct copy_watch {
    struct waiter copying, holding, connecting;
    bool was_copying;
    unsigned failures;
};

/* While no full sync runs, the master may be gone, so the caller soon takes a new census. */
static enum err pause_for_copy(const struct operation *op, struct slice info, struct copy_watch *w)
{
    const bool is_copying = info_text_is(info, "master_sync_in_progress", "1");
    char why[NET_CALL_PROBLEM_SIZE / 2];
    enum err e;

    w->failures += w->was_copying && !is_copying;
    w->was_copying = is_copying;
    if (info_text_number(info, "region_waiting_slots") > 0) { /* no timeout on the nodes ends this */
        waiter_extend(&w->connecting);
        return waiter_pause(&w->holding, "%s keeps its old slots until another standby node has them", ADDRESS_OF(op->node));
    }
    if (is_copying) {
        w->copying.done_bytes = info_text_number(info, "master_sync_read_bytes");
        w->copying.total_bytes = info_text_number(info, "master_sync_total_bytes");
        waiter_extend(&w->connecting);
        waiter_extend(&w->copying); /* repl-timeout ends a full sync that stalls */
        return waiter_pause(&w->copying, "%s receives its full sync", ADDRESS_OF(op->node));
    }
    info_text_copy(why, sizeof why, info_text_field(info, "master_link_last_error"));
    if (w->failures == FULL_SYNC_FAILURES_MAX)
        return err_set(ERR_INVALID, "the full sync of %s has failed %u times: %s", ADDRESS_OF(op->node), w->failures, why);
    e = waiter_pause(&w->connecting, "%s connects to its master", ADDRESS_OF(op->node));
    return e == ERR_BUSY ? err_set(ERR_AGAIN, "%s cannot connect to its master: %s", ADDRESS_OF(op->node), why) : e;
}

enum err operation_await_copy(const struct operation *op)
{
    struct copy_watch w = {
        .copying = {.admin = op->admin}, .holding = {.admin = op->admin}, .connecting = {.admin = op->admin, .patience_ms = LINK_DOWN_MS}};
    struct answer info = {0};
    enum err e;

    while ((e = operation_info(op, op->node, op->node->row.is_standby ? "default" : "replication", &info)) == OK &&
           info_text_is(buf_slice(&info.text), "master_link_status", "down"))
        if ((e = pause_for_copy(op, buf_slice(&info.text), &w)) != OK)
            break;
    answer_free(&info);
    return e;
}

enum err operation_replicate(const struct operation *op)
{
    TRY(census_node_has_left(op->census, op->node) ? operation_join(op) : operation_provision(op, op->other, op->node));
    TRY(operation_await(op, "gets to know its master", knows_both));
    TRY(operation_send_in_role(op, "REPLICATE", op->other->row.id));
    TRY(operation_await_copy(op));
    return operation_await(op, "becomes known as a replica", follows);
}

/* ---- Failing over ---- */

static bool has_taken_over(const struct operation *op, const struct node_table *view)
{
    const struct node_row *row = node_table_find(view, op->node->row.id), *former = node_table_find(view, op->other->row.id);

    return row != NULL && row->is_master && (former == NULL || !former->is_master);
}

/* A node that has just joined may know only its master. It would win with that one vote, and be alone if its master then leaves. */
static bool knows_all_masters(const struct operation *op, const struct node_table *view)
{
    for (const struct census_node *n = op->census->nodes; n < op->census->nodes + op->census->count; n++) {
        const struct node_row *row = node_table_find(view, n->row.id);

        if (n->is_member && n->answered && n->row.slot_count > 0 && (row == NULL || row->slot_count == 0))
            return false;
    }
    return true;
}

static enum err fail_over_group(const struct operation *op)
{
    struct waiter w = {.admin = op->admin, .patience_ms = OPERATION_GOSSIP_MS};
    struct answer info = {0};
    char port[PORT_TEXT_SIZE];
    enum err e;

    snprintf(port, sizeof port, "%u", op->node->is_member ? op->node->row.listed_port : op->node->endpoint.port);
    e = ADMIN_ASK(op->admin, &op->other->endpoint, NULL, "FAILOVER", "TO", op->node->endpoint.host, port);
    if (e != OK)
        return e == ERR_CLOSED || strstr(err_text(), ": NOPERM ") != NULL ? e : ERR_AGAIN;
    while ((e = operation_info(op, op->node, "group", &info)) == OK && !info_text_is(buf_slice(&info.text), "group_role", "master"))
        if ((e = waiter_pause(&w, "%s takes over", ADDRESS_OF(op->node))) != OK)
            break;
    answer_free(&info);
    return e == ERR_BUSY ? ERR_AGAIN : e;
}

/* The nodes give up a planned failover after five seconds, and it is safe to try again. */
enum err operation_fail_over(const struct operation *op)
{
    if (op->census->kind == CENSUS_GROUP)
        return fail_over_group(op);
    TRY(operation_await(op, "gets to know all masters", knows_all_masters));
    TRY(operation_send(op, op->node, NET_WORDS("FAILOVER")));
    return operation_await(op, "takes over", has_taken_over);
}

/* ---- Leaving ---- */

/* The reset is soft, so the node keeps its ID and a second run can still find it by its address. */
static enum err reset(const struct operation *op)
{
    struct waiter w = {.admin = op->admin};
    struct answer info = {0};
    uint64_t position = 0;
    enum err e;

    while ((e = operation_send_in_role(op, "RESET", "SOFT")) == ERR_AGAIN && strstr(err_text(), "containing keys") != NULL) {
        if ((e = operation_info(op, op->node, "replication", &info)) != OK)
            break;
        if (position != info_text_number(buf_slice(&info.text), "master_repl_offset"))
            waiter_extend(&w);
        position = info_text_number(buf_slice(&info.text), "master_repl_offset");
        if ((e = waiter_pause(&w, "%s still has keys of slots that it has given away", ADDRESS_OF(op->node))) != OK)
            break;
    }
    answer_free(&info);
    return e;
}

/* A replaced region that still takes itself for active would take this for the removal of its standby, and never give way. */
static enum err forget_at(const struct operation *op, const struct census_node *n)
{
    enum err e;

    if (n == op->node || !n->is_member || !n->answered || census_node_is_rival(n))
        return OK;
    e = operation_send(op, n, NET_WORDS("FORGET", op->node->row.id));
    if (e == ERR_AGAIN && n->row.is_standby) /* its view may be old, and the active region does not wait for it */
        return OK;
    return e == ERR_AGAIN && strstr(err_text(), "Unknown node") != NULL ? OK : e;
}

/*
 * The first node that forgets tells all others, so that is the master of the shard, which knows best whether the shard is healthy. The
 * seed comes last, so that a second run still sees the work that is left.
 */
static enum err forget(const struct operation *op)
{
    const struct census *c = op->census;

    for (size_t i = 0; i < c->count; i++)
        if (c->nodes[i].row.slot_count > 0 && c->nodes[i].row.shard == op->node->row.shard)
            TRY(forget_at(op, &c->nodes[i]));
    for (size_t i = 1; i <= c->count; i++)
        TRY(forget_at(op, &c->nodes[(c->seed + i) % c->count]));
    return OK;
}

/* The members refuse a forgotten ID for a minute, so the node finally takes a new one, with which it can be added again at once. */
enum err operation_remove(const struct operation *op)
{
    if (census_node_is_rival(op->node))
        return err_set(ERR_INVALID, "%s takes its own region for the active one, and may be serving: stop it first", ADDRESS_OF(op->node));
    if (census_node_stays_cut_off(op->node)) { /* it takes its master for dead, and refuses to give up what may be the last copy */
        TRY(forget(op));
        admin_warn(op->admin,
                   "%s is running, but is cut off from the active region and has not been emptied: stop it, and empty its data "
                   "directory",
                   ADDRESS_OF(op->node));
        return OK;
    }
    if (op->node->answered)
        TRY(reset(op));
    TRY(forget(op));
    return op->node->answered ? operation_send(op, op->node, NET_WORDS("RESET", "HARD")) : OK;
}
