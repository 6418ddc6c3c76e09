/*
 * repl_region.h - what replication knows about regions, and the part of the log that this node keeps for the standby region.
 *
 * Any thread may call these functions. Their lock comes after all others.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_REGION_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_REGION_H

#include "cluster/region/region.h"

struct repl;

void repl_region_open(struct repl *r);
void repl_region_close(struct repl *r);

/* The cluster service reports each change, before it gives this node the role of a new generation. Links of other generations end. */
void repl_region_set(struct repl *r, const struct region_status *status);

/* All zeros on a node without a region. */
struct region_status repl_region(struct repl *r);

/* No standby node of this shard needs the log before this position. It is 0 while that is unknown. */
lsn_t repl_region_log_needed(struct repl *r);
void repl_region_set_log_needed(struct repl *r, lsn_t position);

/* Passes that position and region-log-retention-bytes on to the log. */
void repl_region_tick(struct repl *r);

#endif
