/*
 * last_claim.h - a simulated history in which a master changes its config epoch or its slots, and dies before its replica hears of it.
 *
 * The master never comes back, so the replica must learn the change from the voters (docs/internals/cluster.md, V13).
 */
#ifndef CAIRN_TESTS_SIM_LAST_CLAIM_H
#define CAIRN_TESTS_SIM_LAST_CLAIM_H

#include "failover.h"

struct failover_result last_claim_history(const struct failover_options *options);

#endif
