/*
 * failure.h - from "I cannot reach it" (PFAIL) to "the cluster cannot reach it" (FAIL), and back.
 */
#ifndef CAIRN_CLUSTER_FAILOVER_FAILURE_H
#define CAIRN_CLUSTER_FAILOVER_FAILURE_H

#include "cluster/failover/failover_state.h"

/* A master says n is failing; may complete the quorum. */
void failure_report_add(struct cluster *c, struct node *n, struct node *reporter);
void failure_report_remove(struct cluster *c, struct node *n, const struct node *reporter);

/* Reports that still count; expired ones are dropped. */
size_t failure_report_count(struct cluster *c, struct node *n);

/* Cron: sets PFAIL if an outstanding ping is too old. */
void failure_check(struct cluster *c, struct node *n);

/* A PONG came: clears PFAIL, and FAIL if the rules allow it. */
void failure_on_pong(struct cluster *c, struct node *n);

/* A FAIL message names it. */
void failure_on_fail(struct cluster *c, struct node *n, const struct node *sender);

/* Whether the reporter has a say in marking n as FAIL. */
bool failure_report_counts(const struct cluster *c, const struct node *n, const struct node *reporter);

#endif
