/*
 * perform.h - carries out one step of the planner. A step may be interrupted anywhere, and planned and carried out again.
 */
#ifndef CAIRN_CLUSTER_ADMIN_PERFORM_H
#define CAIRN_CLUSTER_ADMIN_PERFORM_H

#include "cluster/admin/census.h"
#include "cluster/plan/plan.h"

/*
 * The step must come from the inventory of this census, which must not be restricted. For PLAN_WAIT it follows a running full sync or
 * migration to its end. PLAN_RESTART is left to the caller. Every error has a text.
 *
 * OK: the step is complete, and the nodes that it concerns and the seed know that.
 * ERR_AGAIN: the cluster has changed or is not ready. Wait a little, and plan again from a new census.
 * ERR_CLOSED: the caller has cancelled it. Any other error needs an operator.
 */
enum err perform_step(const struct admin *a, const struct census *c, const struct plan_step *step) WARN_UNUSED;

/* Checks that all running members serve, and see each other as the census does. ERR_AGAIN: not yet, and the text says why. */
enum err perform_check_settled(const struct admin *a, const struct census *c) WARN_UNUSED;

#endif
