/*
 * findings_print.h - appends findings as text for people, or as JSON. docs/check.md describes both forms.
 */
#ifndef CAIRN_CLUSTER_CHECK_FINDINGS_PRINT_H
#define CAIRN_CLUSTER_CHECK_FINDINGS_PRINT_H

#include "cluster/check/findings.h"

void findings_print(const struct findings *f, struct buf *out);
void findings_print_json(const struct findings *f, struct buf *out);

/* Appends the JSON for a run that could not check anything. */
void findings_print_json_failure(const char *reason, struct buf *out);

/* The roles of the regions, and the lag and the standby nodes of each shard. It prints nothing without a standby. */
void findings_print_standby(const struct census *c, struct buf *out);

#endif
