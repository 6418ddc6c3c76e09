/*
 * removed_seed.c - asks for the list of removed nodes in CLUSTER REGION STATUS. Older versions and plain clusters have none.
 */
#include "tools/cluster/removed_seed.h"

#include "base/alloc.h"
#include "cluster/admin/info_text.h"
#include "tools/cluster/regions.h"

enum { JOB_CENSUS_TIMEOUT_MS = 2000 };

/* A node that has been removed itself may know of the seed's removal too, and is on the seed's side. */
static bool has_removed(const struct census_node *n, struct slice status, const struct census_node *seed)
{
    const struct slice removed = info_text_field(status, "removed_nodes");

    if (info_text_lists(removed, seed->row.id))
        return !info_text_lists(removed, n->row.id);
    return strcmp(n->row.region, seed->row.region) != 0 && info_text_is(status, "role", "active") &&
           info_text_is(status, "removed_standby", "1");
}

static bool is_asked(const struct census_node *n, const char *region)
{
    return n->answered && census_node_is_in(n, region);
}

enum err removed_seed_refuse(struct session *s, const struct census *c, const char *region)
{
    const struct census_node *seed = &c->nodes[c->seed], *remover = NULL;
    struct net_call *calls, *next;

    if (c->kind != CENSUS_GROUP && c->active_region[0] == '\0')
        return OK;
    calls = next = xcalloc(c->count, sizeof *calls);
    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++) {
        if (!is_asked(n, region))
            continue;
        next->to = n->endpoint;
        NET_CALL_ADD(next, "CLUSTER", "REGION", "STATUS");
        next++;
    }
    s->admin.call(s->admin.context, calls, (size_t)(next - calls));
    next = calls;
    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++) {
        if (!is_asked(n, region))
            continue;
        if (remover == NULL && has_removed(n, buf_slice(&net_call_reply(next, 0)->text), seed))
            remover = n;
        net_call_fini(next++);
    }
    free(calls);
    if (remover == NULL)
        return OK;
    if (info_text_is(census_info(seed), "region_role", "active")) /* two active regions need a decision first */
        TRY(census_require_current(c));
    return err_set(ERR_INVALID, "%s is in a %s that has removed %s: name one of its members to change it",
                   NET_ENDPOINT_TEXT(&remover->endpoint), c->kind == CENSUS_GROUP ? "group" : "cluster",
                   NET_ENDPOINT_TEXT(&seed->endpoint));
}

enum err removed_seed_refuse_job(struct session *s)
{
    const struct census_options options = {.seeds = &s->first, .seed_count = 1, .timeout_ms = JOB_CENSUS_TIMEOUT_MS};
    struct census *c;
    enum err e;

    if (!regions_first_has_role(s, "active,standby") || census_take(&s->admin, &options, &c) != OK)
        return OK;
    e = removed_seed_refuse(s, c, NULL);
    census_free(c);
    return e;
}
