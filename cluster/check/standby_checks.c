/*
 * standby_checks.c - whether the standby region has every shard, and whether it would serve and fail over after a promotion.
 */
#include "cluster/check/inspection_priv.h"

#include <inttypes.h>

/* The standby nodes of one shard. */
struct copies {
    unsigned all, complete, electable;
    uint64_t needed; /* their own sync-min-copies */
    bool are_spread;
    bool report_loss; /* a complete one has found that its master lacks data */
};

static struct copies copies_of(const struct inspection *in, const struct inspected *master)
{
    const struct inspected *first = NULL;
    struct copies c = {0};

    for (const struct inspected *n = in->nodes; n < in->end; n++) {
        if (!census_node_is_standby_of(n->seen, master->seen))
            continue;
        c.all++;
        if (!inspected_is_complete(n))
            continue;
        first = first != NULL ? first : n;
        c.complete++;
        c.report_loss |= info_text_is(n->info, "data_loss_detected", "1");
        c.electable += !n->seen->row.never_fails_over;
        c.are_spread |= !inspected_share_zone(first, n);
        if (info_text_number(n->info, "sync_min_copies") > c.needed)
            c.needed = info_text_number(n->info, "sync_min_copies");
    }
    return c;
}

/* ---- Now ---- */

static bool is_newer_than_seed(const struct inspection *in, const struct inspected *n)
{
    return info_text_number(n->info, "region_generation") > info_text_number(in->nodes[in->census->seed].info, "region_generation");
}

/* Any node of the older region can say so. Its master may be down, or may not have been elected yet. */
static bool awaits_list(const struct inspected *n)
{
    return info_text_is(n->info, "group_standby_unlisted", "1") && info_text_is(n->info, "group_state", "waiting");
}

static void report_rival(struct inspection *in, const struct inspected *n)
{
    static const struct advice both = {
        FINDING_CRITICAL,
        "If the promotion was a test, stop the promoted nodes, and then run `cairn-cluster remove --region`. "
        "Otherwise stop the older region, and follow \"Bring the old region back\" in docs/regions.md."};
    static const struct advice waits = {FINDING_CRITICAL,
                                        "To follow the promoted region, name the waiting nodes in `cairn-cluster add`. If the promotion "
                                        "was a test, stop the promoted nodes, and run `cairn-cluster remove --region`."};
    const bool is_newer = is_newer_than_seed(in, n);
    const struct inspected *older = is_newer ? &in->nodes[in->census->seed] : n;
    const char *region = is_newer ? in->census->active_region : n->seen->row.region;

    if (awaits_list(older))
        inspection_report(in, older, waits, "The region %s has stopped serving, because its unlisted standby has been promoted.", region);
    else if (!census_doubts_promotion(older->info)) /* check_membership reports that */
        inspection_report(in, n, both,
                          "Both regions are active. The region %s is the older one. Unless it has removed the other, it will lose the "
                          "writes that it accepts.",
                          region);
}

void check_standby_nodes(struct inspection *in)
{
    static const struct advice silent = {
        FINDING_WARNING, "Start the node, or repair the link. If it is gone for good, run `cairn-cluster replace` or `remove`."};
    static const struct advice cut = {FINDING_WARNING, "Repair the network between the bus ports of the regions."};
    static const struct advice unnamed = {FINDING_WARNING, "Set the directive region on the node to the name of one of the two regions."};
    static const struct advice stranded = {FINDING_WARNING, "Back the node up. Then `CLUSTER REPLICATE` makes it a copy of another shard."};
    static const struct advice unlisted = {
        FINDING_WARNING, "Correct the node's file, and name the node in `cairn-cluster add`. Or run `cairn-cluster remove --region`."};
    const struct census *c = in->census;

    for (const struct inspected *n = in->nodes; n < in->end; n++) {
        const struct node_row *row = &n->seen->row;

        if (n->seen->answered && !census_node_is_in(n->seen, c->active_region) && !census_node_is_in(n->seen, c->standby_region))
            inspection_report(in, n, unnamed, "The node is neither in the region %s nor in %s.", c->active_region, c->standby_region);
        if (info_text_is(n->info, "group_standby_unlisted", "1") && info_text_is(n->info, "group_state", "ok"))
            inspection_report(in, n, unlisted, "The node has started with a group-nodes that lacks the standby.");
        if (!row->is_standby)
            continue;
        if (!n->seen->answered)
            inspection_report(in, n, silent, "The standby node does not answer: %s", n->seen->problem);
        else if (census_node_is_rival(n->seen) || (awaits_list(n) && !is_newer_than_seed(in, n)))
            report_rival(in, n);
        else if (row->is_failed)
            inspection_report(in, n, cut, "The standby node is running, but %s does not reach it.",
                              NET_ENDPOINT_TEXT(&c->nodes[c->seed].endpoint));
        else if (info_text_is(n->info, "role", "slave"))
            check_replica(in, n);
        else if (slice_contains(n->info, ":keys="))
            inspection_report(in, n, stranded, "The node has keys of a shard that the active region does not have.");
    }
}

void check_standby_copy(struct inspection *in, const struct inspected *n)
{
    static const struct advice add = {FINDING_WARNING, "Add a node of the standby region with `cairn-cluster add`."};
    static const struct advice wait = {FINDING_WARNING, "Bring the shard's standby nodes back, and let their full sync end."};
    static const struct advice behind = {FINDING_WARNING, "See \"When the standby falls behind\" in docs/regions.md."};
    static const struct advice last = {FINDING_CRITICAL,
                                       "Unless an active replica has the data, promote the standby. Accepting the loss would empty it. "
                                       "See \"If a shard of the active region has lost its data\" in docs/regions.md."};
    const struct copies copies = copies_of(in, n);

    if (copies.all == 0)
        inspection_report(in, n, add, "The shard has no standby copy, so the standby cannot be promoted.");
    else if (copies.complete == 0)
        inspection_report(in, n, wait, "The shard has no standby copy that is known to be complete.");
    else if (copies.report_loss || info_text_is(n->info, "data_loss_detected", "1"))
        inspection_report(in, n, last, "The shard's master has lost data, but the standby still has a complete copy.");
    else if (census_standby_lag(in->census, n->seen) > (double)in->options->standby_lag_s)
        inspection_report(in, n, behind, "The shard's standby is more than %" PRIu64 " s behind.", in->options->standby_lag_s);
}

/* ---- After a promotion ---- */

static bool has_just_two_zones(const struct inspection *in)
{
    const struct inspected *first = NULL, *second = NULL;

    for (const struct inspected *n = in->nodes; n < in->end; n++) {
        if (!n->seen->row.is_standby || !n->seen->answered)
            continue;
        first = first != NULL ? first : n;
        if (inspected_share_zone(first, n))
            continue;
        second = second != NULL ? second : n;
        if (!inspected_share_zone(second, n))
            return false;
    }
    return second != NULL;
}

void check_standby_majority(struct inspection *in)
{
    static const struct advice few = {FINDING_WARNING, "Start, replace or remove the standby nodes that are down."};
    static const struct advice third = {FINDING_WARNING, "Spread the standby nodes over three zones with `cairn-cluster replace`."};
    size_t answered = 0;

    for (const struct inspected *n = in->nodes; n < in->end; n++)
        answered += n->seen->row.is_standby && n->seen->answered;
    if (2 * answered <= in->standby_count)
        inspection_report(in, NULL, few, "A promotion needs a majority of the %zu standby nodes, and %zu of them answered.",
                          in->standby_count, answered);
    else if (has_just_two_zones(in))
        inspection_report(in, NULL, third, "The standby runs in only two zones or on two machines, so one loss could take its majority.");
}

/* An asynchronous shard fails over by the votes of the masters, whose number is the same in both regions. */
void check_promoted_shard(struct inspection *in, const struct inspected *n)
{
    static const struct advice stalls = {
        FINDING_WARNING, "Add standby nodes, or lower sync-min-copies in the standby region with `cairn-cluster config --region NAME`."};
    static const struct advice add = {FINDING_WARNING, "Add standby nodes in other zones with `cairn-cluster add`."};
    const struct copies copies = copies_of(in, n);

    if (copies.complete == 0)
        return;
    if (inspected_is_synchronous(n) && copies.complete < copies.needed)
        inspection_report(in, n, stalls, "After a promotion the shard would not serve, with %u of the %" PRIu64 " sync-min-copies.",
                          copies.complete, copies.needed);
    else if (copies.electable < 2)
        inspection_report(in, n, add, "After a promotion the shard would have no replica that can take over.");
    else if (inspected_is_synchronous(n) && in->standby_count < INVENTORY_VOTERS_MIN)
        inspection_report(in, n, add, "After a promotion the shard would have too few witnesses to fail over.");
    else if (inspected_is_synchronous(n) && copies.electable <= copies.needed)
        inspection_report(in, n, stalls, "After a promotion the loss of one copy would stop the shard, because of sync-min-copies.");
    else if (!copies.are_spread)
        inspection_report(in, n, add, "After a promotion all copies of the shard would be in one zone or on one machine.");
}
