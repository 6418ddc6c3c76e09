/*
 * findings.h - checks a cluster, a replica group or a single server, and names a remedy for everything that is wrong.
 */
#ifndef CAIRN_CLUSTER_CHECK_FINDINGS_H
#define CAIRN_CLUSTER_CHECK_FINDINGS_H

#include "cluster/admin/census.h"

enum { FINDINGS_CHECKS = 18, FINDINGS_PER_CHECK_MAX = 100, FINDING_TEXT_SIZE = 768 };

/* In rising order of urgency. A finding has one of the last three. */
enum finding_status { FINDING_NOT_APPLICABLE, FINDING_OK, FINDING_UNKNOWN, FINDING_WARNING, FINDING_CRITICAL };

struct findings_options {
    uint64_t copies; /* of each shard, including the master; 0 derives the number from the cluster */
    uint64_t backup_hours, certificate_days, disk_free_percent, standby_lag_s;
    bool accepted[FINDINGS_CHECKS];
    bool is_anonymous; /* nobody has signed in, so only the census is used */
};

#define FINDINGS_DEFAULTS                                                                                                                  \
    ((struct findings_options){.backup_hours = 48, .certificate_days = 14, .disk_free_percent = 10, .standby_lag_s = 60})

/* The names that findings_option_set takes, up to a NULL. */
extern const char *const findings_option_names[];

/* Returns ERR_SYNTAX with a text that begins with the name if the value is not valid. */
enum err findings_option_set(struct findings_options *o, const char *name, struct slice value) WARN_UNUSED;

/* Nodes that have the same problem share one finding. */
struct finding {
    enum finding_status status;
    char problem[FINDING_TEXT_SIZE];
    const char *remedy; /* a constant */
    size_t *nodes;      /* of the census; a shard is named by its master */
    size_t node_count;
};

struct check_result {
    const char *name;
    enum finding_status status; /* it is unknown without a finding if the only gap is a node that has not answered */
    bool is_accepted;
    struct finding *findings;
    size_t count;
    bool is_truncated; /* there are more than FINDINGS_PER_CHECK_MAX */
};

struct findings {
    const struct census *census; /* borrowed */
    struct check_result checks[FINDINGS_CHECKS];
};

/* The census must have no candidates. This fails only if the caller cancels it. */
enum err findings_collect(const struct admin *a, const struct census *census, const struct findings_options *options,
                          struct findings **out) WARN_UNUSED;
void findings_free(struct findings *f);

/* Counts the findings that have been accepted, or those that have not. */
size_t findings_count(const struct findings *f, bool accepted);

#endif
