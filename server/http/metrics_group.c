/*
 * metrics_group.c - the metrics of a replica group, from INFO group. Other nodes have none of them.
 */
#include <stdio.h>

#include "server/http/metric.h"

static void group_info(struct scrape *s)
{
    struct slice name, role;

    if (!fields_find(&s->info, "group_name", &name) || !fields_find(&s->info, "group_role", &role))
        return;
    sample_begin(s, "");
    sample_label(s, "name", name);
    sample_label(s, "role", role);
    sample_end_count(s, 1);
}

static void field_equals(struct scrape *s, const char *field, const char *wanted)
{
    struct slice value;

    if (!fields_find(&s->info, field, &value))
        return;
    sample_begin(s, "");
    sample_end_count(s, slice_is(value, wanted));
}

static void has_master(struct scrape *s)
{
    field_equals(s, "group_state", "ok");
}

static void is_complete(struct scrape *s)
{
    field_equals(s, "group_waiting_for", "");
}

static void each_node(struct scrape *s, const char *flag)
{
    for (unsigned i = 0;; i++) {
        struct slice line;
        char field[32];

        snprintf(field, sizeof field, "group_node%u", i);
        if (!fields_find(&s->info, field, &line))
            return;
        sample_begin(s, "");
        sample_label(s, "node", field_part(line, "id"));
        sample_label(s, "address", field_part(line, "address"));
        sample_label(s, "role", field_part(line, "role"));
        sample_end_count(s, slice_is(field_part(line, flag), "1"));
    }
}

static void node_up(struct scrape *s)
{
    each_node(s, "reachable");
}

static void node_in_sync(struct scrape *s)
{
    each_node(s, "in_sync");
}

const struct metric metrics_group[] = {
    {"cairn_group_info", METRIC_GAUGE, NULL, 1, group_info, "Always 1. The labels name the replica group and this node's role in it."},
    {"cairn_group_state", METRIC_GAUGE, NULL, 1, has_master, "1 if this node reaches a majority of its group and a serving master."},
    {"cairn_group_complete", METRIC_GAUGE, NULL, 1, is_complete, "0 while group_waiting_for in INFO names something that is missing."},
    {"cairn_group_term", METRIC_GAUGE, "group_term", 1, NULL, "Term of the group's master."},
    {"cairn_group_failovers_total", METRIC_COUNTER, "group_failovers", 1, NULL, "Changes of the master that this node has seen."},
    {"cairn_group_ports_open", METRIC_GAUGE, "group_ports_open", 1, NULL, "0 while this node keeps its proxy and Sentinel ports closed."},
    {"cairn_group_nodes", METRIC_GAUGE, "group_nodes", 1, NULL, "Nodes of the group, including witnesses."},
    {"cairn_group_nodes_reachable", METRIC_GAUGE, "group_nodes_reachable", 1, NULL, "Nodes that this node reaches, including itself."},
    {"cairn_group_quorum", METRIC_GAUGE, "group_quorum", 1, NULL, "Nodes that make a majority of the group."},
    {"cairn_group_differing_settings", METRIC_GAUGE, "group_differing_settings", 1, NULL, "Settings in which another node differs."},
    {"cairn_group_node_up", METRIC_GAUGE, NULL, 1, node_up, "For each node of the group: 1 if it has joined and this node reaches it."},
    {"cairn_group_node_in_sync", METRIC_GAUGE, NULL, 1, node_in_sync, "For each node of the group: 1 if it is in the in-sync set."},
};
const size_t metrics_group_count = sizeof metrics_group / sizeof metrics_group[0];
