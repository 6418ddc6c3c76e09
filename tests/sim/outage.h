/*
 * outage.h - a simulated history in which several masters die together: how long it takes until every node serves all slots again.
 */
#ifndef CAIRN_TESTS_SIM_OUTAGE_H
#define CAIRN_TESTS_SIM_OUTAGE_H

#include "failover.h"

enum outage {
    OUTAGE_NONE,
    OUTAGE_MINORITY, /* as many masters as the cluster can lose, and no replica */
    OUTAGE_MACHINE,  /* one of five machines, each with masters and with replicas of the others' masters */
    OUTAGE_ZONE,     /* one of three zones, likewise */
};

/* OUTAGE_NONE if there is none of that name. */
enum outage outage_named(const char *name);

/* Uses the options' nodes, replicas, node_timeout_ms and redis_percent; those that are 0 are drawn, and so is the kind of death. */
struct failover_result outage_history(const struct failover_options *options, enum outage outage);

#endif
