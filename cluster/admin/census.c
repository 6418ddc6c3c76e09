/*
 * census.c - two rounds of calls: the seeds name the members, and then every node reports on itself.
 */
#include "cluster/admin/census.h"

#include "base/alloc.h"
#include "cluster/admin/census_priv.h"
#include "cluster/admin/info_text.h"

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
    return n->is_member && n != &c->nodes[c->seed] && info_text_is(census_info(n), "cluster_known_nodes", "1") &&
           (n->row.slot_count == 0 || info_text_number(census_info(n), "cluster_slots_assigned") == 0);
}

bool census_migration_is_running(const struct answer *migration)
{
    const struct answer *state = answer_field(migration, "state");

    return state != NULL && !info_text_lists(SLICE_LITERAL("success,failed,cancelled"), answer_text(state));
}

/* Only the first command must succeed. Redis, older versions and restricted users lack some of the others. */
static enum err first_result(const struct net_call *call)
{
    if (census_bulk(call, 0).size > 0)
        return OK;
    TRY(net_call_result(call));
    return err_set(ERR_PROTOCOL, "%s: the reply is empty", NET_ENDPOINT_TEXT(&call->to));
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
    struct net_call call = {.to = seed->to, .timeout_ms = census_timeout(o)};
    const bool has_region = info_text_field(census_bulk(seed, ASK_INFO), "region_name").data != NULL;
    char id[NODE_TABLE_ID_SIZE];
    struct node_row *myself;
    enum err e;

    if (!o->only_members)
        NET_CALL_ADD(&call, "CLUSTER", "SHARDS");
    if (!o->restricted && census_doubts_promotion(census_bulk(seed, ASK_INFO)))
        NET_CALL_ADD(&call, "CLUSTER", "REGION", "NODES");
    else if (!o->restricted)
        NET_CALL_ADD(&call, "CLUSTER", "NODES");
    if (has_region)
        NET_CALL_ADD(&call, "INFO", "standby");
    a->call(a->context, &call, 1);
    e = o->restricted ? OK : node_table_read_nodes(t, census_bulk(&call, o->only_members ? 0 : 1));
    if (e == OK && !o->only_members)
        e = node_table_read_shards(t, net_call_reply(&call, 0), a->tls);
    if (e == OK && t->count == 0)
        e = net_call_result(&call);
    if (e == OK && has_region)
        e = node_table_read_standby(t, census_bulk(&call, call.count - 1), a->tls);
    info_text_copy(id, sizeof id, info_text_field(census_bulk(seed, ASK_INFO), "node_id"));
    myself = node_table_find(t, id);
    if (myself != NULL)
        myself->is_myself = true;
    net_call_fini(&call);
    return e;
}

static enum err list_members(const struct admin *a, const struct census_options *o, const struct net_call *seed, struct node_table *t)
{
    const struct slice info = census_bulk(seed, ASK_INFO);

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
        seeds[i] = (struct net_call){.to = o->seeds[i], .timeout_ms = census_timeout(o)};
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
    c->kind = census_kind_of(census_bulk(seed, ASK_INFO));
    c->generation = info_text_number(census_bulk(seed, ASK_INFO), "region_generation");
    c->identity = info_text_number(census_bulk(seed, ASK_INFO), "cluster_identity");
    c->is_rehearsal = info_text_is(census_bulk(seed, ASK_INFO), "region_rehearsal", "1");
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
    TRY(census_ask_all(a, o, c));
    TRY(refuse_copies(c, t->count));
    merge_candidates(c, t->count);
    for (size_t i = 0; i < t->count; i++)
        if (t->rows[i].is_myself || is_process(&c->nodes[i], census_bulk(seed, ASK_INFO)))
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
