/*
 * fleet.h - a simulated cluster of any size on a gentle network, for measuring how long it takes to settle.
 *
 * The checker's invariants are watched, but data is not modelled: every replica has a complete copy by its next tick.
 */
#ifndef CAIRN_TESTS_SIM_FLEET_H
#define CAIRN_TESTS_SIM_FLEET_H

#include "checker.h"
#include "failover.h"
#include "layout.h"

struct fleet_options {
    uint64_t seed;
    unsigned nodes, masters;
    msec_t node_timeout_ms;
    unsigned redis_percent; /* of the nodes keep Redis' schedule and have none of Cairn's features */
    bool formed;            /* the nodes start with a nodes.conf that describes the whole layout; otherwise they start empty */
    bool lazy_setslot;      /* as a server has it unless appendfsync is always */
    bool verbose;
};

struct fleet {
    struct world *world;
    struct checker checker;
    struct layout layout;
    struct rng rng;
    msec_t node_timeout_ms;
    bool away[WORLD_NODES_MAX]; /* lost, or on the small side of a partition */
    unsigned promotions;
    uint64_t messages, bytes;   /* sent by all nodes */
};

struct fleet *fleet_new(const struct fleet_options *options);
void fleet_free(struct fleet *f);

/* The verdict and the counts so far; failover_ms is left at -1. */
struct failover_result fleet_result(const struct fleet *f);

void fleet_run(struct fleet *f, msec_t duration_ms);

/* The checker fails if the node refuses the command. */
void fleet_command(struct fleet *f, unsigned node, enum cluster_command_type type, const char *words);

/* Runs until the condition holds and returns how long that took, in node timeouts. After ten of them the checker fails with `what`. */
typedef bool fleet_condition(const struct fleet *f);
double fleet_wait(struct fleet *f, const char *what, fleet_condition *holds);

/* Every node that is not away has cluster_state ok, and none of them sends clients to a node that is away. */
fleet_condition fleet_serves;

/* All nodes are up and ok, know each other's roles, agree on the slots, and hold nobody as failing. */
fleet_condition fleet_is_whole;

#endif
