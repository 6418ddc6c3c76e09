/*
 * large.h - the life of a large simulated cluster: it is created, rests, loses a tenth of its nodes, and is split and healed.
 */
#ifndef CAIRN_TESTS_SIM_LARGE_H
#define CAIRN_TESTS_SIM_LARGE_H

#include "failover.h"

/*
 * Uses the options' seed, nodes (0: 1000), node_timeout_ms and redis_percent, and prints a line for each stage. It fails if a stage
 * takes more than three node timeouts to settle, or if the nodes send more at rest than their budget.
 */
struct failover_result large_history(const struct failover_options *options);

#endif
