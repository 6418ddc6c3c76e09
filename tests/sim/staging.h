/*
 * staging.h - all machines of a cluster or group are cloned, live on in a network of their own, and then reach their originals.
 *
 * Both sides restart, write and fail over meanwhile, and gain a node. One original is down when the networks are joined, and
 * an operator introduces its clone to production. No original may then take an address, an epoch or a term from a clone, or believe that it
 * was rolled back. In the end the missing original returns, in a cluster at another address, and must rejoin by itself.
 */
#ifndef CAIRN_TESTS_SIM_STAGING_H
#define CAIRN_TESTS_SIM_STAGING_H

#include "failover.h"

struct failover_result staging_history(const struct failover_options *options, bool is_group);

#endif
