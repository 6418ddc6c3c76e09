/*
 * planning.h - a simulated life of a cluster under the planner: it is created, and then goes through random jobs.
 *
 * In half of the jobs, nodes fail and two planners act on stale inventories. Then the faults stop, and the job must come to an end.
 */
#ifndef CAIRN_TESTS_SIM_PLAN_PLANNING_H
#define CAIRN_TESTS_SIM_PLAN_PLANNING_H

#include "tests/sim/run.h"

/* With a planted bug, the planner accepts risks that the checks do not allow. */
struct run_result planning_history(const struct run_options *options);

#endif
