/*
 * promotion_scene.h - two regions on the network of group_net.h, with drivers that have data. A, B and C are "east", the others "west".
 *
 * In the cluster, A has the first half of the slots and the replicas C, D and F. B has the second half and the replica E. In the group, A is
 * the master. A master that serves acknowledges a write at each report, and its replicas receive that write at their next report.
 */
#ifndef CAIRN_TESTS_UNIT_CLUSTER_PROMOTION_SCENE_H
#define CAIRN_TESTS_UNIT_CLUSTER_PROMOTION_SCENE_H

#include "cluster/region/holder.h"
#include "cluster/region/promotion.h"
#include "group_net.h"

enum layout { LAYOUT_CLUSTER, LAYOUT_GROUP, LAYOUTS };

struct host_data {
    struct holdings holdings;
    uint64_t offset; /* the number of writes to its shard */
    bool frozen, confirms_freeze;
    bool lags; /* it is connected, but receives nothing */
    bool damaged;
};

struct regions {
    struct net net;
    struct host_data data[NET_HOSTS];
    const char *apart; /* these hosts are cut off from the others */
    unsigned saves;    /* durable saves of nodes.conf */
    unsigned turn;     /* the host that regions_step has last ticked */
    uint64_t acknowledged[2];
    bool lost_write; /* a master has served without all acknowledged writes of its shard */
};

extern struct regions regions;

void regions_set_up(enum layout layout);
void regions_tear_down(void);

/* Sends a command, and delivers no message. Returns "OK" or the error. A switchover goes to the other region. */
const char *regions_send(unsigned host, enum promotion_op op, bool force);

/* Runs until the host's attempt has ended. Returns "OK" or the error. */
const char *regions_outcome(unsigned host);

/* Delivers one message, or ticks the next host if there is none. */
void regions_step(void);

/* Whether the host's CLUSTER REGION STATUS contains the text. */
bool regions_shows(unsigned host, const char *text);

bool regions_serves(unsigned host);

/* Runs until every running host that is not cut off is idle, and either serves or follows a master that does. Returns the active region. */
const char *regions_settle(void);

#endif
