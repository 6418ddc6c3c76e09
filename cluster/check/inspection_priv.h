/*
 * inspection_priv.h - what the checks know about the nodes, and how they record findings.
 */
#ifndef CAIRN_CLUSTER_CHECK_INSPECTION_PRIV_H
#define CAIRN_CLUSTER_CHECK_INSPECTION_PRIV_H

#include "cluster/admin/info_text.h"
#include "cluster/check/findings.h"

enum { HOUR_S = 3600, DAY_S = 24 * HOUR_S, INSPECTION_DURATION_SIZE = 32 };

/* What the census lacks. Only the masters of a cluster's shards are asked for their functions. */
enum question { ASK_SETTINGS, ASK_USERS, ASK_FUNCTIONS, ASK_NODES, QUESTIONS };

struct inspected {
    const struct census_node *seen;
    struct slice info;
    const struct inspected *master; /* of its shard, and NULL for a spare, a witness or a standby node; a single server is its own */
    unsigned copies, complete;      /* of a master: the nodes of its shard, and those of them that are known to have all its data */
    const struct net_call *call;    /* NULL if it has not been asked */
    size_t replies[QUESTIONS];      /* the index of each reply in the call */
};

struct inspection {
    const struct census *census;
    const struct findings_options *options;
    struct inspected *nodes, *end; /* in the order of the census */
    struct net_call *calls;
    bool uses_tls, has_silent_nodes;
    size_t standby_count;
    unsigned wanted_copies;
    uint64_t saved_s, verified_s; /* the newest backups that any node knows of, as Unix times */
    struct check_result *result;  /* of the check that is running */
};

enum err inspection_init(struct inspection *in, const struct admin *a, const struct census *census,
                         const struct findings_options *options) WARN_UNUSED;
void inspection_fini(struct inspection *in);

/* A kind of finding. */
struct advice {
    enum finding_status status;
    const char *remedy;
};

/* Records a finding about a node, or about all of them if `n` is NULL. */
void inspection_report(struct inspection *in, const struct inspected *n, struct advice advice, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* Returns whether the node's INFO has this field. Otherwise it reports that the check is incomplete. */
bool inspection_require(struct inspection *in, const struct inspected *n, const char *field);

/* Returns a node's reply, or NULL after reporting that the check is incomplete. */
const struct answer *inspection_reply(struct inspection *in, const struct inspected *n, enum question question);

bool inspection_has_witnesses(const struct inspection *in);
bool inspection_has_self_repair(const struct inspection *in);
bool inspection_has_standby(const struct inspection *in);
bool inspection_has_tls(const struct inspection *in);
bool inspection_has_archive(const struct inspection *in);
bool inspected_is_complete(const struct inspected *n);
bool inspected_is_synchronous(const struct inspected *n);

/* These texts live until the end of the enclosing block. */
const char *inspection_print_duration(uint64_t seconds, char out[INSPECTION_DURATION_SIZE]);
const char *inspection_print_field(const struct inspected *n, const char *field, char out[FINDING_TEXT_SIZE]);
#define DURATION_TEXT(seconds) inspection_print_duration((seconds), (char[INSPECTION_DURATION_SIZE]){0})
#define FIELD_TEXT(n, field) inspection_print_field((n), (field), (char[FINDING_TEXT_SIZE]){0})

/* ---- The checks ---- */

typedef void check_of_node(struct inspection *in, const struct inspected *n);

/* node_checks.c */
void check_silent_nodes(struct inspection *in);
check_of_node check_membership, check_health, check_disk, check_certificates;

/* shard_checks.c */
bool inspected_share_zone(const struct inspected *a, const struct inspected *b);
void check_missing_zones(struct inspection *in);
check_of_node check_slots, check_slot_owner, check_replica, check_replication, check_copies, check_zones, check_witnesses, check_failover;

/* standby_checks.c */
void check_standby_nodes(struct inspection *in);
void check_standby_majority(struct inspection *in);
check_of_node check_standby_copy, check_promoted_shard;

/* differences.c */
void check_versions(struct inspection *in);
void check_users(struct inspection *in);
void check_functions(struct inspection *in);
void check_settings(struct inspection *in);

/* upkeep_checks.c */
void check_backups(struct inspection *in);
check_of_node check_self_repair, check_archive, check_shard_backup;

#endif
