/*
 * census.c - two rounds of calls: the seeds name the members, and then every node reports on itself.
 *
 * (1) Only seeds, candidates and nodes that the seed has lost send their list of nodes, so the traffic grows linearly with the cluster.
 * (2) An address is not an identity. A member counts as silent if another node answers at its address.
 * (3) So does a node of production if the seed is in a rehearsal, and the reverse. No job can therefore reach from one into the other.
 * (4) So does a node that follows other processes with the members' IDs. Clones of some machines still list the rest of production.
 * (5) So does a node with another cluster identity. It has been reset and reused, and a job must not take it from its new cluster.
 */
#include "cluster/admin/census.h"

#include "base/alloc.h"
#include "cluster/admin/census_priv.h"
#include "cluster/admin/info_text.h"

#include <stdio.h>

enum { ASK_INFO, ASK_CLUSTER_INFO, ASK_MIGRATIONS, ASK_ID, ASK_NODES };

enum census_kind census_kind_of(struct slice info)
{
    if (info_text_field(info, "group_name").data != NULL)
        return CENSUS_GROUP;
    return info_text_is(info, "cluster_enabled", "1") ? CENSUS_CLUSTER : CENSUS_SINGLE;
}

bool census_node_is_at(const struct census_node *n, const struct net_endpoint *address)
{
    const char *const hosts[] = {n->endpoint.host, n->row.endpoint.host, n->row.hostname, n->ip};

    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        if (strcasecmp(hosts[i], address->host) == 0 && (address->port == n->endpoint.port || address->port == n->row.listed_port))
            return true;
    return false;
}

bool census_node_has_left(const struct census *c, const struct census_node *n)
{
    return n->is_member && n != &c->nodes[c->seed] && info_text_is(census_info(n), "cluster_known_nodes", "1");
}

bool census_migration_is_running(const struct answer *migration)
{
    const struct answer *state = answer_field(migration, "state");

    return state != NULL && !info_text_lists(SLICE_LITERAL("success,failed,cancelled"), answer_text(state));
}

static struct slice bulk_of(const struct net_call *call, size_t index)
{
    const struct answer *reply = net_call_reply(call, index);

    return reply->kind == ANSWER_BULK ? buf_slice(&reply->text) : SLICE_LITERAL("");
}

/* Only the first command must succeed. Redis, older versions and restricted users lack some of the others. */
static enum err first_result(const struct net_call *call)
{
    if (bulk_of(call, 0).size > 0)
        return OK;
    TRY(net_call_result(call));
    return err_set(ERR_PROTOCOL, "%s: the reply is empty", NET_ENDPOINT_TEXT(&call->to));
}

static msec_t timeout_of(const struct census_options *o)
{
    return o->timeout_ms != 0 ? o->timeout_ms : CENSUS_TIMEOUT_MS;
}

static bool is_known_copy(struct slice info)
{
    return info_text_is(info, "node_identity", "copy");
}

#define COPY_REMEDY "Stop it, empty that directory, and start it again"

/* The original may be NULL. */
static enum err copy_refusal(const struct net_endpoint *copy, const struct census_node *original)
{
    const bool is_named = original != NULL && original->endpoint.port != 0;

    return err_set(ERR_INVALID, "%s has the node ID of %s%s, because its data directory is a copy. " COPY_REMEDY, NET_ENDPOINT_TEXT(copy),
                   !is_named             ? "another node"
                   : original->is_member ? "the member "
                                         : "",
                   is_named ? NET_ENDPOINT_TEXT(&original->endpoint) : "");
}

enum err census_require_answer(const struct census_node *n)
{
    if (n->answered)
        return OK;
    if (n->other_address.port == 0)
        return err_set(ERR_IO, "%s: %s", NET_ENDPOINT_TEXT(&n->endpoint), n->problem);
    return err_set(ERR_INVALID,
                   "%s has the node ID of the member %s, which does not answer, so its data directory is a copy. " COPY_REMEDY
                   ". If the member has only moved there, it rejoins by itself, unless its log or that of the others names an obstacle",
                   NET_ENDPOINT_TEXT(&n->other_address), NET_ENDPOINT_TEXT(&n->endpoint));
}

/* ---- The list of members ---- */

static enum err list_cluster(const struct admin *a, const struct census_options *o, const struct net_call *seed, struct node_table *t)
{
    struct net_call call = {.to = seed->to, .timeout_ms = timeout_of(o)};
    const bool has_region = info_text_field(bulk_of(seed, ASK_INFO), "region_name").data != NULL;
    char id[NODE_TABLE_ID_SIZE];
    struct node_row *myself;
    enum err e;

    if (!o->only_members)
        NET_CALL_ADD(&call, "CLUSTER", "SHARDS");
    if (!o->restricted && census_doubts_promotion(bulk_of(seed, ASK_INFO)))
        NET_CALL_ADD(&call, "CLUSTER", "REGION", "NODES");
    else if (!o->restricted)
        NET_CALL_ADD(&call, "CLUSTER", "NODES");
    if (has_region)
        NET_CALL_ADD(&call, "INFO", "standby");
    a->call(a->context, &call, 1);
    e = o->restricted ? OK : node_table_read_nodes(t, bulk_of(&call, o->only_members ? 0 : 1));
    if (e == OK && !o->only_members)
        e = node_table_read_shards(t, net_call_reply(&call, 0), a->tls);
    if (e == OK && t->count == 0)
        e = net_call_result(&call);
    if (e == OK && has_region)
        e = node_table_read_standby(t, bulk_of(&call, call.count - 1), a->tls);
    info_text_copy(id, sizeof id, info_text_field(bulk_of(seed, ASK_INFO), "node_id"));
    myself = node_table_find(t, id);
    if (myself != NULL)
        myself->is_myself = true;
    net_call_fini(&call);
    return e;
}

static enum err list_members(const struct admin *a, const struct census_options *o, const struct net_call *seed, struct node_table *t)
{
    const struct slice info = bulk_of(seed, ASK_INFO);

    TRY(first_result(seed));
    if (is_known_copy(info))
        return copy_refusal(&seed->to, NULL);
    if (census_kind_of(info) == CENSUS_CLUSTER) {
        TRY(list_cluster(a, o, seed, t));
    } else if (census_kind_of(info) == CENSUS_GROUP) {
        TRY(node_table_read_group(t, info, a->tls));
    } else {
        t->rows = xcalloc(1, sizeof *t->rows);
        t->rows[t->count++] = (struct node_row){.is_myself = true, .is_master = info_text_is(info, "role", "master")};
    }
    return t->count > 0 ? OK : err_set(ERR_PROTOCOL, "%s lists no nodes", NET_ENDPOINT_TEXT(&seed->to));
}

/* A node that has left or lost its volume still answers, but does not know the cluster. */
static enum err choose_seed(const struct admin *a, const struct census_options *o, struct net_call *seeds, struct node_table *t,
                            size_t *out)
{
    size_t fallback = SIZE_MAX;

    for (size_t i = 0; i < o->seed_count; i++) {
        seeds[i] = (struct net_call){.to = o->seeds[i], .timeout_ms = timeout_of(o)};
        NET_CALL_ADD(&seeds[i], "INFO");
    }
    a->call(a->context, seeds, o->seed_count);
    for (*out = 0; *out < o->seed_count; ++*out) {
        const enum err e = list_members(a, o, &seeds[*out], t);

        if (e == ERR_CLOSED || o->seed_count == 1)
            return e;
        for (size_t i = 0; e == OK && i < t->count; i++)
            if (t->rows[i].slot_count > 0)
                return OK;
        if (e == OK && fallback == SIZE_MAX)
            fallback = *out;
        node_table_fini(t);
    }
    *out = fallback != SIZE_MAX ? fallback : 0;
    return list_members(a, o, &seeds[*out], t);
}

/* ---- The reports ---- */

static bool is_out_of_touch(const struct node_row *row)
{
    return row->is_disconnected || row->is_suspected || row->is_failed;
}

static void prepare(const struct census *c, const struct census_options *o, const struct census_node *n, struct net_call *call)
{
    *call = (struct net_call){.to = n->endpoint, .timeout_ms = timeout_of(o), .login_is_optional = !n->is_member};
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

static void read_own_row(const struct census *c, struct census_node *n, struct slice nodes)
{
    struct node_table *t = xcalloc(1, sizeof *t);

    if (node_table_read_nodes(t, nodes) == OK && node_table_myself(t) != NULL)
        n->row = *node_table_myself(t);
    n->row.is_myself = false;
    n->knows_only_strangers = t->count > 1;
    for (size_t i = 0; i < c->count && n->knows_only_strangers; i++)
        n->knows_only_strangers = !c->nodes[i].is_member || node_table_find(t, c->nodes[i].row.id) == NULL;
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

static void read_report(const struct census *c, const struct census_options *o, struct census_node *n, struct net_call *call)
{
    const struct slice info = bulk_of(call, ASK_INFO);
    const struct slice id = bulk_of(call, ASK_ID).size > 0 ? bulk_of(call, ASK_ID) : info_text_field(info, "node_id");
    struct net_endpoint twin;

    if (info.size == 0) {
        info_text_copy(n->problem, sizeof n->problem, slice_str(call->error != OK ? call->problem : answer_text(net_call_reply(call, 0))));
        return;
    }
    if (n->row.id[0] != '\0' && id.size > 0 && !slice_equal(id, slice_str(n->row.id))) {
        snprintf(n->problem, sizeof n->problem, "another node answers at its address");
        n->row.has_lost_address = true;
        return;
    }
    if (n->is_member && c->kind == CENSUS_CLUSTER && info_text_is(info, "cluster_enabled", "0")) {
        snprintf(n->problem, sizeof n->problem, "a server without cluster-enabled answers at its address");
        return;
    }
    if (info_text_is(info, "region_rehearsal", "1") != c->is_rehearsal && !o->crosses_rehearsal) {
        snprintf(n->problem, sizeof n->problem, "%s", c->is_rehearsal ? "it is not part of the rehearsal" : "it is in a rehearsal");
        return;
    }
    if (n->is_member && has_other_identity(c, n, info)) {
        note_other_cluster(n);
        return;
    }
    if (n->is_member && find_twin(c, bulk_of(call, ASK_NODES), &twin)) {
        n->is_in_other_cluster = true;
        snprintf(n->problem, sizeof n->problem, "it belongs to another cluster with the same node IDs, which includes %.100s:%u", twin.host,
                 twin.port);
        return;
    }
    if (!n->is_member)
        read_own_row(c, n, bulk_of(call, ASK_NODES));
    if (n->row.id[0] == '\0')
        (void)node_table_read_id(id, n->row.id);
    n->answered = true;
    n->latency_us = call->elapsed_us;
    memcpy(n->ip, call->ip, sizeof n->ip);
    buf_append_slice(&n->info, info);
    buf_append_slice(&n->info, bulk_of(call, ASK_CLUSTER_INFO));
    if (net_call_reply(call, ASK_MIGRATIONS)->kind == ANSWER_ARRAY) {
        n->migrations = call->replies.items[ASK_MIGRATIONS];
        call->replies.items[ASK_MIGRATIONS] = (struct answer){.kind = ANSWER_NULL};
    }
}

/* Rule 5, if the identity does not decide it. A node that knows no node may merely have been reset, or have forgotten the seed. */
static bool has_left_for_another(const struct admin *a, const struct census *c, const struct census_node *n, const struct net_call *call)
{
    const struct slice info = bulk_of(call, ASK_INFO);
    struct node_table *t;
    struct answer nodes;
    bool has_left;

    if (!n->is_member || n->row.is_myself || c->identity == 0 || info_text_field(info, "cluster_identity").data == NULL ||
        info_text_number(info, "cluster_identity") == c->identity || has_other_identity(c, n, info) ||
        ADMIN_ASK(a, &n->endpoint, &nodes, "CLUSTER", "NODES") != OK)
        return false;
    t = xcalloc(1, sizeof *t);
    has_left = node_table_read_nodes(t, buf_slice(&nodes.text)) == OK && node_table_myself(t) != NULL &&
               strcmp(node_table_myself(t)->id, n->row.id) == 0 && t->count > 1;
    for (const struct census_node *other = c->nodes; other < c->nodes + c->count && has_left; other++)
        has_left = other == n || !other->is_member || node_table_find(t, other->row.id) == NULL;
    node_table_fini(t);
    free(t);
    answer_free(&nodes);
    return has_left;
}

static const char *why_not_asked(const struct census_options *o, const struct census_node *n)
{
    const bool is_elsewhere = !n->row.is_myself && n->row.region[0] != '\0' && !census_node_is_in(n, o->region);

    if (n->endpoint.port == 0)
        return "it has no address";
    return n->row.is_standby && (o->active_only || is_elsewhere) ? "it is in the standby region" : NULL;
}

static enum err ask_all(const struct admin *a, const struct census_options *o, struct census *c)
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
        if (next->error == ERR_CLOSED)
            e = net_call_result(next);
        if (has_left_for_another(a, c, &c->nodes[i], next)) {
            note_other_cluster(&c->nodes[i]);
            c->nodes[i].row.has_lost_address = true; /* it still answers on the bus, so it may never be marked as failed */
        } else {
            read_report(c, o, &c->nodes[i], next);
        }
        net_call_fini(next++);
    }
    free(calls);
    return e;
}

/* ---- The census ---- */

static void node_fini(struct census_node *n)
{
    buf_free(&n->info);
    answer_free(&n->migrations);
}

static bool is_process(const struct census_node *n, struct slice info)
{
    const struct slice run_id = info_text_field(info, "run_id");

    return run_id.size > 0 && slice_equal(run_id, info_text_field(census_info(n), "run_id"));
}

static bool is_same_node(const struct census *c, const struct census_node *known, const struct census_node *candidate)
{
    if (is_process(known, census_info(candidate)))
        return true;
    if (candidate->row.id[0] != '\0' && strcmp(known->row.id, candidate->row.id) == 0 && (known->answered || c->kind != CENSUS_GROUP))
        return true; /* a group's node that has moved needs a new entry in the list */
    return (!candidate->answered || c->kind == CENSUS_GROUP) && census_node_is_at(known, &candidate->endpoint);
}

/* The node may not have found that out itself: it may be an older version, or both may have been cloned before they joined. */
static enum err refuse_copies(const struct census *c, size_t members)
{
    for (const struct census_node *n = c->nodes + members; n < c->nodes + c->count; n++) {
        const bool is_copy = is_known_copy(census_info(n));

        for (const struct census_node *other = c->nodes; other < n && n->answered && n->row.id[0] != '\0'; other++)
            if ((other->answered || is_copy) && strcmp(other->row.id, n->row.id) == 0 && !census_node_is_at(other, &n->endpoint) &&
                !is_process(other, census_info(n)))
                return copy_refusal(&n->endpoint, other);
        if (is_copy)
            return copy_refusal(&n->endpoint, NULL);
    }
    return OK;
}

/* In a group, an address names a node. The seed may not have met the one that now runs there, such as after its directory was emptied. */
static void take_place_of(struct census_node *member, struct census_node *candidate)
{
    struct node_row row = member->row;

    memcpy(row.id, candidate->row.id, sizeof row.id);
    row.has_lost_address = row.is_in_sync = false;
    row.is_failed = true;
    node_fini(member);
    *member = *candidate;
    member->row = row;
    member->is_member = true;
}

/* Removes the candidates that are members, or that were named twice. */
static void merge_candidates(struct census *c, size_t members)
{
    const size_t end = c->count;

    c->count = members;
    for (size_t i = members; i < end; i++) {
        size_t same = 0;

        while (same < c->count && !is_same_node(c, &c->nodes[same], &c->nodes[i]))
            same++;
        c->candidates[i - members] = same;
        if (same < members && c->nodes[i].answered && !c->nodes[same].answered &&
            !census_node_is_at(&c->nodes[same], &c->nodes[i].endpoint))
            c->nodes[same].other_address = c->nodes[i].endpoint;
        if (same < c->count && c->kind == CENSUS_GROUP && c->nodes[same].row.has_lost_address && c->nodes[i].answered)
            take_place_of(&c->nodes[same], &c->nodes[i]);
        else if (same < c->count)
            node_fini(&c->nodes[i]);
        else
            memmove(&c->nodes[c->count++], &c->nodes[i], sizeof *c->nodes);
    }
}

static enum err fill(const struct admin *a, const struct census_options *o, const struct net_call *seed, const struct node_table *t,
                     struct census *c)
{
    c->kind = census_kind_of(bulk_of(seed, ASK_INFO));
    c->generation = info_text_number(bulk_of(seed, ASK_INFO), "region_generation");
    c->identity = info_text_number(bulk_of(seed, ASK_INFO), "cluster_identity");
    c->is_rehearsal = info_text_is(bulk_of(seed, ASK_INFO), "region_rehearsal", "1");
    c->nodes = xcalloc(t->count + o->candidate_count, sizeof *c->nodes);
    c->candidates = xcalloc(o->candidate_count + 1, sizeof *c->candidates);
    for (size_t i = 0; i < t->count; i++) {
        struct census_node *n = &c->nodes[c->count++];

        *n = (struct census_node){.row = t->rows[i], .is_member = true};
        if (n->row.endpoint.host[0] != '\0' && n->row.endpoint.port != 0)
            n->endpoint = n->row.endpoint;
        else if (n->row.is_myself)
            n->endpoint = seed->to;
    }
    for (size_t i = 0; i < o->candidate_count; i++)
        c->nodes[c->count++].endpoint = o->candidates[i];
    TRY(ask_all(a, o, c));
    TRY(refuse_copies(c, t->count));
    merge_candidates(c, t->count);
    for (size_t i = 0; i < t->count; i++)
        if (t->rows[i].is_myself || is_process(&c->nodes[i], bulk_of(seed, ASK_INFO)))
            c->seed = i;
    census_find_regions(c);
    census_make_inventory(c, t);
    return o->takes_removed_seed ? OK : census_require_seed_is_member(a, c, NULL);
}

enum err census_take(const struct admin *a, const struct census_options *options, struct census **out)
{
    struct net_call *seeds = xcalloc(options->seed_count + 1, sizeof *seeds);
    struct node_table *table = xcalloc(1, sizeof *table);
    struct census *c = xcalloc(1, sizeof *c);
    size_t seed;
    enum err e;

    check(options->seed_count > 0);
    e = choose_seed(a, options, seeds, table, &seed);
    if (e == OK)
        e = fill(a, options, &seeds[seed], table, c);
    for (size_t i = 0; i < options->seed_count; i++)
        net_call_fini(&seeds[i]);
    free(seeds);
    node_table_fini(table);
    free(table);
    if (e == OK)
        *out = c;
    else
        census_free(c);
    return e;
}

void census_free(struct census *c)
{
    if (c == NULL)
        return;
    for (size_t i = 0; i < c->count; i++)
        node_fini(&c->nodes[i]);
    inventory_fini(&c->inventory);
    free(c->nodes);
    free(c->candidates);
    free(c);
}
