/*
 * census_seed.c - whether the seed of a census is still a member. A removed node keeps its list, and the members still answer it.
 *
 * (1) Groups, and clusters with regions, keep a list of removed nodes, which each member reports with its INFO.
 * (2) Any other cluster only forgets. A few masters are asked for their nodes, and all members only if one of those lacks the seed.
 * (3) A new node is unknown to most members too, but they know one that has met it.
 * (4) A former member that serves slots of its own lacks the seed too, so the masters of both sides are counted.
 */
#include "base/alloc.h"
#include "cluster/admin/census_priv.h"
#include "cluster/admin/info_text.h"

enum { SAMPLE_SIZE = 3 };

static enum err refusal(const struct census *c, const struct census_node *member, const char *advice)
{
    return err_set(ERR_INVALID, "%s is in a %s that has removed %s: name one of its members to change it%s",
                   NET_ENDPOINT_TEXT(&member->endpoint), c->kind == CENSUS_GROUP ? "group" : "cluster",
                   NET_ENDPOINT_TEXT(&c->nodes[c->seed].endpoint), advice);
}

/* ---- The list of removed nodes ---- */

/* A node that has been removed itself may know of the seed's removal too, and is on the seed's side. */
static bool has_removed(const struct census_node *n, const struct census_node *seed)
{
    const struct slice info = census_info(n), removed = info_text_field(info, "removed_nodes");
    const struct slice active = info_text_field(info, "removed_by_region");

    if (seed->row.id[0] != '\0' && info_text_lists(removed, seed->row.id))
        return !info_text_lists(removed, n->row.id);
    /* A node that is joining may get the list before it knows which region is active. */
    return info_text_is(info, "removed_standby", "1") && seed->row.region[0] != '\0' && active.size > 0 &&
           !slice_equal(active, slice_str(seed->row.region));
}

/* A rehearsal may remove the other region from its disposable copy. */
static bool has_say(const struct census_node *n, const struct census_node *seed)
{
    return n->is_member && n != seed && (!info_text_is(census_info(n), "region_rehearsal", "1") || census_node_is_in(n, seed->row.region));
}

static enum err require_not_listed(const struct census *c, const char *region)
{
    const struct census_node *seed = &c->nodes[c->seed];

    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++) {
        if (!has_say(n, seed) || !census_node_is_in(n, region) || !has_removed(n, seed))
            continue;
        if (info_text_is(census_info(seed), "region_role", "active")) /* two active regions need a decision first */
            TRY(census_require_current(c));
        return refusal(c, n, "");
    }
    return OK;
}

/* ---- The members' own lists ---- */

struct opinion {
    bool is_asked;
    bool knows_seed;
    bool denies_seed;     /* it serves slots, lacks the seed, and is not about to meet any node */
    bool known_to_denier; /* a node that denies the seed lists this one */
};

static void read_opinion(const struct census *c, size_t node, const struct node_table *t, struct opinion *all)
{
    const struct node_row *own = node_table_myself(t);
    struct opinion *o = &all[node];

    o->knows_seed = node_table_find(t, c->nodes[c->seed].row.id) != NULL;
    o->denies_seed = !o->knows_seed && t->handshakes == 0 && own != NULL && own->slot_count > 0;
    for (size_t i = 0; i < c->count && o->denies_seed; i++)
        all[i].known_to_denier |= node_table_find(t, c->nodes[i].row.id) != NULL;
}

/* Fails if nodes were asked and none has replied, because the caller would go on to change them. */
static enum err ask_opinions(const struct admin *a, const struct census *c, struct opinion *all)
{
    struct net_call *calls = xcalloc(c->count, sizeof *calls), *next = calls;
    struct node_table *t = xcalloc(1, sizeof *t);
    bool has_reply = false;
    enum err e = OK;

    for (size_t i = 0; i < c->count; i++) {
        if (!all[i].is_asked)
            continue;
        *next = (struct net_call){.to = c->nodes[i].endpoint, .timeout_ms = CENSUS_TIMEOUT_MS};
        NET_CALL_ADD(next, "CLUSTER", "NODES");
        next++;
    }
    a->call(a->context, calls, (size_t)(next - calls));
    next = calls;
    for (size_t i = 0; i < c->count; i++) {
        if (!all[i].is_asked)
            continue;
        e = net_call_result(next);
        if (e == OK)
            e = node_table_read_nodes(t, buf_slice(&net_call_reply(next, 0)->text));
        if (e == OK)
            read_opinion(c, i, t, all);
        has_reply |= e == OK;
        node_table_fini(t);
        net_call_fini(next++);
    }
    free(t);
    free(calls);
    return has_reply || e == OK ? OK : e == ERR_CLOSED ? e : ERR_IO; /* a running job tries again */
}

static bool can_be_asked(const struct census *c, size_t node)
{
    const struct census_node *n = &c->nodes[node];

    return node != c->seed && n->is_member && n->answered && !info_text_is(census_info(n), "loading", "1");
}

/* Rule 2. The nodes' own roles count, because one of the seed's former replicas may be the real master. */
static bool sample_knows_seed(const struct admin *a, const struct census *c, struct opinion *all)
{
    size_t asked = 0;

    for (size_t i = 0; i < c->count && asked < SAMPLE_SIZE; i++) {
        all[i].is_asked = can_be_asked(c, i) && info_text_is(census_info(&c->nodes[i]), "role", "master");
        asked += all[i].is_asked;
    }
    if (asked == 0 || ask_opinions(a, c, all) != OK)
        return false;
    for (size_t i = 0; i < c->count; i++)
        if (all[i].is_asked && !all[i].knows_seed)
            return false;
    return true;
}

/* Rules 3 and 4. Returns a master that has forgotten the seed, or NULL if the seed is a member. */
static const struct census_node *find_denier(const struct census *c, const struct opinion *all)
{
    const struct census_node *denier = NULL;
    size_t against = 0, in_favour = c->nodes[c->seed].row.slot_count > 0;

    for (size_t i = 0; i < c->count; i++) {
        if (all[i].knows_seed && all[i].known_to_denier)
            return NULL;
        if (all[i].denies_seed && against++ == 0)
            denier = &c->nodes[i];
        in_favour += all[i].knows_seed && c->nodes[i].row.slot_count > 0;
    }
    return against >= in_favour ? denier : NULL;
}

static enum err require_not_forgotten(const struct admin *a, const struct census *c)
{
    struct opinion *all = xcalloc(c->count, sizeof *all);
    const struct census_node *denier = NULL;
    enum err e = OK;

    if (!sample_knows_seed(a, c, all)) {
        for (size_t i = 0; i < c->count; i++)
            all[i] = (struct opinion){.is_asked = can_be_asked(c, i)};
        e = ask_opinions(a, c, all);
        denier = find_denier(c, all);
    }
    free(all);
    return denier != NULL ? refusal(c, denier, ". If that node is still joining, try again") : e;
}

enum err census_require_seed_is_member(const struct admin *a, const struct census *c, const char *region)
{
    TRY(require_not_listed(c, region));
    return c->kind == CENSUS_CLUSTER && c->nodes[c->seed].row.region[0] == '\0' ? require_not_forgotten(a, c) : OK;
}
