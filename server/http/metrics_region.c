/*
 * metrics_region.c - the metrics of regions, from INFO region. A node without a region has none of them.
 */
#include "server/http/metric.h"

static void region_info(struct scrape *s)
{
    struct slice name, role, rehearsal;

    if (!fields_find(&s->info, "region_name", &name) || !fields_find(&s->info, "region_role", &role))
        return;
    if (fields_find(&s->info, "region_rehearsal", &rehearsal) && slice_is(rehearsal, "1")) /* alerts must not take it for production */
        role = SLICE_LITERAL("standby");
    sample_begin(s, "");
    sample_label(s, "name", name);
    sample_label(s, "role", role);
    sample_end_count(s, 1);
}

static void lag(struct scrape *s)
{
    struct slice value;
    double seconds;

    if (!fields_find(&s->info, "region_lag_seconds", &value) || !field_number(value, &seconds) || seconds < 0)
        return;
    sample_begin(s, "");
    sample_end(s, seconds);
}

#define GAUGE(field, help) {"cairn_" field, METRIC_GAUGE, field, 1, NULL, help}

const struct metric metrics_region[] = {
    {"cairn_region_info", METRIC_GAUGE, NULL, 1, region_info, "Always 1. The labels give the name and the role of this node's region."},
    {"cairn_region_lag_seconds", METRIC_GAUGE, NULL, 1, lag, "How far the standby is behind this node's shard."},
    GAUGE("region_rehearsal", "1 if this node runs on the disposable copy of a rehearsal."),
    GAUGE("region_generation", "A number that grows with each change of the active region."),
    GAUGE("region_standby_nodes", "Nodes of the standby region."),
    GAUGE("region_standby_nodes_reachable", "Nodes of the standby region that this node reaches."),
    GAUGE("region_standby_copies", "Standby nodes that are assigned to this node's shard."),
    GAUGE("region_standby_copies_online", "Replication links between this node and the other region that are up."),
    GAUGE("region_held_slots", "Slots that are complete on this standby node."),
    GAUGE("region_waiting_slots", "Slots that this standby node keeps until another one has them."),
};
const size_t metrics_region_count = sizeof metrics_region / sizeof metrics_region[0];
