/*
 * metrics_repair.c - the metrics of seeds and self-repair, from INFO repair. Only cluster nodes have them.
 */
#include "server/http/metric.h"

/* There is one sample, so a reason that changes does not add to the number of live series. */
static void write_state(struct scrape *s, const char *state_field, const char *reason_field)
{
    struct slice state, reason;

    if (!fields_find(&s->info, state_field, &state) || !fields_find(&s->info, reason_field, &reason))
        return;
    sample_begin(s, "");
    sample_label(s, "state", state);
    sample_label(s, "reason", reason);
    sample_end_count(s, 1);
}

static void seeds(struct scrape *s)
{
    write_state(s, "seeds_state", "seeds_reason");
}

static void self_repair(struct scrape *s)
{
    write_state(s, "self_repair_state", "self_repair_reason");
}

const struct metric metrics_repair[] = {
    {"cairn_cluster_joined", METRIC_GAUGE, "cluster_joined", 1, NULL, "1 if this node belongs to a cluster with slots that knows it."},
    {"cairn_seeds_info", METRIC_GAUGE, NULL, 1, seeds, "Always 1. The labels give the state of joining through seeds, and its reason."},
    {"cairn_self_repair_info", METRIC_GAUGE, NULL, 1, self_repair, "Always 1. The labels give the state of self-repair, and its reason."},
    {"cairn_self_repair_paused", METRIC_GAUGE, "self_repair_paused", 1, NULL, "1 while an operator has paused self-repair."},
    {"cairn_self_repair_steps_total", METRIC_COUNTER, "self_repair_steps", 1, NULL, "Steps of self-repair that this node has completed."},
    {"cairn_self_repair_failures_total", METRIC_COUNTER, "self_repair_failures", 1, NULL, "Steps of self-repair that have failed."},
};
const size_t metrics_repair_count = sizeof metrics_repair / sizeof metrics_repair[0];
