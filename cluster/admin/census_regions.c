/*
 * census_regions.c - the regions of a census. Each node names its own, but the seed says which of them is active.
 */
#include "base/num.h"
#include "cluster/admin/census_priv.h"
#include "cluster/admin/info_text.h"

void census_find_regions(struct census *c)
{
    const struct slice seed = census_info(&c->nodes[c->seed]), active = info_text_field(seed, "region_active");

    info_text_copy(c->active_region, sizeof c->active_region, active.size > 0 ? active : info_text_field(seed, "region_name"));
    for (struct census_node *n = c->nodes; n < c->nodes + c->count; n++) {
        struct node_row *row = &n->row;
        const struct slice own = info_text_field(census_info(n), "region_name");

        if (own.size > 0)
            info_text_copy(row->region, sizeof row->region, own);
        else if (!n->answered && n->is_member && !row->is_standby)
            memcpy(row->region, c->active_region, sizeof row->region);
        row->is_standby |=
            row->slot_count == 0 && row->region[0] != '\0' && c->active_region[0] != '\0' && strcmp(row->region, c->active_region) != 0;
        if (row->is_standby && n->is_member && c->standby_region[0] == '\0')
            memcpy(c->standby_region, row->region, sizeof row->region);
    }
}

bool census_node_is_rival(const struct census_node *n)
{
    const struct slice info = census_info(n), role = info_text_field(info, "region_role");

    return n->is_member && n->row.is_standby && (role.size > 0 ? slice_is(role, "active") : info_text_is(info, "group_role", "master"));
}

bool census_node_is_cut_off(const struct census_node *n)
{
    return n->row.is_standby && n->row.is_failed && n->answered && info_text_is(census_info(n), "region_role", "standby");
}

bool census_node_stays_cut_off(const struct census_node *n)
{
    enum { RECONNECT_S = 10 };
    const struct slice info = census_info(n);

    return census_node_is_cut_off(n) && !info_text_is(info, "loading", "1") && info_text_number(info, "uptime_in_seconds") >= RECONNECT_S;
}

bool census_doubts_promotion(struct slice info)
{
    return info_text_field(info, "region_adoption").size > 0;
}

bool census_node_is_standby_of(const struct census_node *n, const struct census_node *master)
{
    return n->row.is_standby && n->row.master[0] != '\0' && strcmp(n->row.master, master->row.id) == 0;
}

static double lag_of(const struct census_node *n)
{
    const struct slice text = info_text_field(census_info(n), "region_lag_seconds");
    double seconds;

    return text.size > 0 && num_parse_double(text, &seconds) && seconds >= 0 && seconds <= UINT32_MAX ? seconds : -1;
}

/* The master's figure comes first, because it depends on only one clock. */
double census_standby_lag(const struct census *c, const struct census_node *master)
{
    double best = lag_of(master);

    if (best >= 0)
        return best;
    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++)
        if (census_node_is_standby_of(n, master) && lag_of(n) >= 0 && (best < 0 || lag_of(n) < best))
            best = lag_of(n);
    return best;
}

enum err census_require_current(const struct census *c)
{
    const struct census_node *seed = &c->nodes[c->seed];
    const uint64_t generation = info_text_number(census_info(seed), "region_generation");

    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++) {
        if (census_node_is_rival(n) && info_text_number(census_info(n), "region_generation") > generation)
            return err_set(ERR_INVALID,
                           "%s does not know yet that the region %s is active: name a node of that region, such as %s. If its promotion "
                           "was only a test, stop its nodes and run this command again",
                           NET_ENDPOINT_TEXT(&seed->endpoint), n->row.region, NET_ENDPOINT_TEXT(&n->endpoint));
        if (census_node_is_rival(n) && info_text_is(census_info(n), "region_standby_nodes", "0") &&
            info_text_field(census_info(n), "region_dormant_standby").size == 0)
            return err_set(ERR_INVALID,
                           "%s is active in the region %s, which has removed %s: decide which region has the clients' data, then stop the "
                           "other one and empty it",
                           NET_ENDPOINT_TEXT(&n->endpoint), n->row.region, NET_ENDPOINT_TEXT(&seed->endpoint));
    }
    return OK;
}

bool census_node_is_in(const struct census_node *n, const char *region)
{
    return region == NULL || (region[0] != '\0' && strcmp(n->row.region, region) == 0);
}

enum err census_require_region(const struct census *c, const char *region)
{
    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++)
        if (n->is_member && census_node_is_in(n, region))
            return OK;
    return region == NULL ? OK : err_set(ERR_INVALID, "no member is in the region \"%s\"", region);
}

static struct slice expected_standby_of(const struct census_node *n)
{
    return n->is_member && !n->row.is_standby ? info_text_field(census_info(n), "region_expected_standby") : (struct slice){0};
}

static size_t count_reports(const struct census *c, struct slice name)
{
    size_t count = 0;

    for (size_t i = 0; i < c->count && name.size > 0; i++)
        count += slice_equal(expected_standby_of(&c->nodes[i]), name);
    return count;
}

struct slice census_expected_standby(const struct census *c, const char *preferred)
{
    struct slice best = count_reports(c, slice_str(preferred)) > 0 ? slice_str(preferred) : (struct slice){0};

    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++)
        if (best.data == NULL || count_reports(c, expected_standby_of(n)) > count_reports(c, best))
            best = expected_standby_of(n);
    return best;
}
