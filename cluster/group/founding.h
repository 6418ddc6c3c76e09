/*
 * founding.h - how a node without a group gets one: it founds a group, or joins the one that it finds (rules 4 to 8).
 */
#ifndef CAIRN_CLUSTER_GROUP_FOUNDING_H
#define CAIRN_CLUSTER_GROUP_FOUNDING_H

#include "cluster/group/group_state.h"

/* Why a node neither founds nor joins. waiting.c has a sentence for each. */
enum obstacle_kind {
    OBSTACLE_NONE,
    OBSTACLE_SILENT,
    OBSTACLE_NOT_A_GROUP,
    OBSTACLE_SAME_NODE, /* at two addresses */
    OBSTACLE_NAME,
    OBSTACLE_DATABASES,
    OBSTACLE_REGION,
    OBSTACLE_LIST,
    OBSTACLE_UNLISTED, /* this node has not found itself */
    OBSTACLE_NO_BOOTSTRAP,
    OBSTACLE_WITNESS_HAS_DATA,
    OBSTACLE_TWO_HAVE_DATA,
    OBSTACLE_NO_CONSENT,
    OBSTACLE_TWO_GROUPS,
    OBSTACLE_HAS_DATA, /* which joining would erase */
    OBSTACLE_NOT_INVITED,
};

struct obstacle {
    enum obstacle_kind kind;
    const struct contact *at, *other; /* whom it concerns; either may be NULL */
};

/* What is inconsistent between this node and a listed one. It applies to nodes that have joined too. */
struct obstacle founding_mismatch(const struct cluster *c, const struct contact *k);

/* The following are for a node that has not joined. */

struct obstacle founding_obstacle(const struct cluster *c);

/* The value of hello.consent. */
uint64_t founding_consent(const struct cluster *c);

/* Founds or joins, if nothing is in the way. */
void founding_run(struct cluster *c);

#endif
