/*
 * creating.h - a simulated history of a new cluster, made as redis-cli --cluster create does: how soon all nodes know
 * all slots, roles and a failover, and what they send for it. The node timeout is so long that nothing of it comes by
 * the PINGs of the clock.
 */
#ifndef CAIRN_TESTS_SIM_CREATING_H
#define CAIRN_TESTS_SIM_CREATING_H

#include <stdint.h>

struct creating_options {
    uint64_t seed;
    unsigned nodes;        /* half of them masters; 0: six */
    unsigned planted_bugs; /* CLUSTER_BUG_* */
    bool verbose;
};

struct creating_result {
    bool ok;
    char text[512];
    unsigned nodes;
    int64_t joined_ms;   /* from the last MEET until all nodes are ok and have one map */
    int64_t replicas_ms; /* from the last REPLICATE until all nodes name all replicas */
    int64_t failover_ms; /* from a replica's TAKEOVER until all nodes have its slots and the old master's role */
    uint64_t second_max; /* bytes that one node sent within one second, at most */
    int64_t simulated_ms;
    uint64_t steps;
};

struct creating_result creating_history(const struct creating_options *options);

#endif
