/*
 * standing.h - the driver's questions about this node's standing as a master. The files of this folder answer them.
 */
#ifndef CAIRN_CLUSTER_FAILOVER_STANDING_H
#define CAIRN_CLUSTER_FAILOVER_STANDING_H

#include "cluster/model/step.h"

/*
 * Until when (on the core's clock) this node may accept writes, should it hear nothing more: see state.c. INT64_MAX if there
 * is no such limit. The core says `fail` by itself at the next tick; a driver that may be late asks this after every tick
 * and compares it with the clock at every write, so that a process that was stopped accepts nothing when it goes on.
 */
msec_t cluster_writes_until(const struct cluster *c);

/* This node serves no keys and may have missed a failover, because it has just started or the majority does not hear it. */
bool cluster_is_unheard(const struct cluster *c);

/*
 * This master has lost data that a replica may still have (stepdown.h), or this node is a copy of another one (identity.h). It serves no
 * keys and no replicas until that is settled.
 */
bool cluster_data_lost(const struct cluster *c);

/* At the start, the data in place was not the copy that nodes.conf belongs to. False for a replica that still has a log to continue. */
bool cluster_found_other_copy(const struct cluster *c);

/* Whether this master reaches a replica that may be elected, and enough masters to elect it. */
bool cluster_can_step_down(const struct cluster *c);

/* Whether this master has a replica, reachable or not, that may be elected if this node falls silent. */
bool cluster_has_successor(const struct cluster *c);

/* This master has logged so many bytes for a standby region. They are no sign that clients still reach it. */
void cluster_note_mark(struct cluster *c, size_t bytes);

struct cluster_health {
    unsigned causes;     /* bits of enum health_cause: the driver's and the core's */
    bool fenced;         /* see CLUSTER_FENCE */
    bool proof_wanted;   /* this replica's master is sick, so the driver should test this node now, and again and again */
    msec_t hold_down_ms; /* how much longer this replica leaves its sick master in place, because of earlier handovers */
    uint64_t takeovers;  /* how often this node has replaced a sick master since its start */
};

struct cluster_health cluster_health(const struct cluster *c);

#endif
