/*
 * removed_seed.h - refuses a first address that has been removed. Such a node still lists its former cluster or group, and may even hear
 * of new members, so a command would change those.
 */
#ifndef CAIRN_TOOLS_CLUSTER_REMOVED_SEED_H
#define CAIRN_TOOLS_CLUSTER_REMOVED_SEED_H

#include "cluster/admin/census.h"
#include "tools/cluster/session.h"

/* Fails if a node of that region says that it has removed the census's seed. NULL stands for all regions. */
enum err removed_seed_refuse(struct session *s, const struct census *c, const char *region) WARN_UNUSED;

/* The same before a job, if the first node is in a region. It leaves nodes that do not answer for the job to report. */
enum err removed_seed_refuse_job(struct session *s) WARN_UNUSED;

#endif
