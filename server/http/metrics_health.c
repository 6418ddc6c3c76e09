/*
 * metrics_health.c - the metrics that need only INFO health. They are all that a node shows while one of its threads hangs.
 */
#include "server/http/metric.h"
#include "server/node/health.h"

static void write_causes(struct scrape *s)
{
    const unsigned causes = node_health(s->node);

    for (unsigned i = 0; i < HEALTH_CAUSE_COUNT; i++) {
        sample_begin(s, "");
        sample_label(s, "cause", slice_str(health_cause_name(i)));
        sample_end_count(s, causes >> i & 1);
    }
}

const struct metric metrics_health[] = {
    {"cairn_healthy", METRIC_GAUGE, "health_ok", 1, NULL, "1 if the node judges itself healthy."},
    {"cairn_health_cause", METRIC_GAUGE, NULL, 1, write_causes, "1 for each reason why the node is sick, and 0 for the other reasons."},
    {"cairn_health_timeout_seconds", METRIC_GAUGE, "health_timeout_ms", 1e-3, NULL, "How long a wait must last to be a stall. 0 is off."},
    {"cairn_health_wait_seconds", METRIC_GAUGE, "health_wait_ms", 1e-3, NULL, "Longest current wait of a disk operation or a worker."},
    {"cairn_health_probe_seconds", METRIC_GAUGE, "health_probe_ms", 1e-3, NULL, "Slowest operation of the last disk probe."},
    {"cairn_health_stalls_total", METRIC_COUNTER, "health_stalls", 1, NULL, "Stalls of the disk or the workers."},
    {"cairn_health_fenced", METRIC_GAUGE, "health_fenced", 1, NULL, "1 while a sick master that may have been replaced refuses clients."},
    {"cairn_health_takeovers_total", METRIC_COUNTER, "health_takeovers", 1, NULL, "Failovers in which this node replaced a sick master."},
};
const size_t metrics_health_count = sizeof metrics_health / sizeof metrics_health[0];
