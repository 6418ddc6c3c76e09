/*
 * cluster_promotion.h - runs the commands of cluster/region/promotion.h to their end.
 */
#ifndef CAIRN_SERVER_CLUSTER_CLUSTER_PROMOTION_H
#define CAIRN_SERVER_CLUSTER_CLUSTER_PROMOTION_H

#include "cluster/region/promotion.h"
#include "server/cluster/cluster_service.h"

/*
 * Waits for the outcome, which the core reaches in bounded time. On success, *text has the plan for PROMOTION_PLAN, and is empty otherwise.
 * On failure, it has the error reply.
 */
bool cluster_promotion_run(struct cluster_service *s, const struct promotion_event *command, struct buf *text) WARN_UNUSED;

#endif
