/*
 * metric.h - a metric is a row: its name, where the value comes from, its help.
 *
 * The tables are in metrics.c (one number each, from INFO), metrics_redis.c (the same under the names that redis_exporter's dashboards
 * use), metrics_labelled.c (several samples with labels), metrics_group.c (replica groups), metrics_region.c and metrics_repair.c.
 */
#ifndef CAIRN_SERVER_HTTP_METRIC_H
#define CAIRN_SERVER_HTTP_METRIC_H

#include "base/buf.h"
#include "server/http/fields.h"
#include "server/run/stats.h"

struct node;
struct metric;

enum metric_type { METRIC_GAUGE, METRIC_COUNTER, METRIC_HISTOGRAM };

/* One command that was called. */
struct command_figures {
    const char *name; /* "config|get" */
    struct stats_command stats;
};

/* What one scrape looks at. */
struct scrape {
    struct node *node;
    struct buf *out;
    struct fields info; /* INFO, and behind it CLUSTER INFO */
    struct command_figures *commands;
    size_t command_count;
    const struct metric *metric; /* being written */
};

typedef void metric_write(struct scrape *s);

struct metric {
    const char *name;
    enum metric_type type;
    const char *field;   /* of INFO; NULL: `write` appends the samples */
    double unit;         /* what 1 of the field is in the metric's unit */
    metric_write *write;
    const char *help;
};

extern const struct metric metrics_own[], metrics_redis[], metrics_labelled[], metrics_health[], metrics_group[];
extern const size_t metrics_own_count, metrics_redis_count, metrics_labelled_count, metrics_health_count, metrics_group_count;
extern const struct metric metrics_region[], metrics_repair[];
extern const size_t metrics_region_count, metrics_repair_count;

/*
 * One sample: sample_begin, any number of sample_label, sample_end.
 *
 *     cairn_replica_lag_bytes{replica="127.0.0.1:7004"} 120
 */
void sample_begin(struct scrape *s, const char *suffix); /* "", or "_bucket" and the like */
void sample_label(struct scrape *s, const char *name, struct slice value);
void sample_end(struct scrape *s, double value);
void sample_end_count(struct scrape *s, uint64_t value); /* exact beyond 2^53 */

#endif
