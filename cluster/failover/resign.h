/*
 * resign.h - a sick master is replaced by a healthy replica (docs/internals/cluster.md, N).
 *
 *   master                                     replica
 *   reports its causes ----------------------> waits out the hold-down, and proves its own health
 *   chooses a successor <--------------------- offers to take over
 *   asks for a planned failover, if it can --> manual.h
 *   or else fences itself, and accepts ------> stands in a forced election
 *
 * All of this is state in health notes, which a PONG carries too. So it needs neither the master's disk nor links that the master dials,
 * and a lost message is made up for by the next.
 */
#ifndef CAIRN_CLUSTER_FAILOVER_RESIGN_H
#define CAIRN_CLUSTER_FAILOVER_RESIGN_H

#include "cluster/failover/failover_state.h"

/* After every event, and before election_run. */
void resign_run(struct cluster *c);
void resign_tick(struct cluster *c);

/* This replica is about to take its master's place, for whatever reason. */
void resign_on_takeover(struct cluster *c);

/* A new note from n is in n->health. */
void resign_on_note(struct cluster *c, const struct node *n);
void resign_fill_note(const struct cluster *c, const struct node *to, struct health_note *note);

/* How much longer this replica holds back its offer because of earlier handovers. */
msec_t resign_hold_down_ms(const struct cluster *c);

/* This master may be replaced at any moment, and serves nothing. */
static inline bool resign_is_fenced(const struct cluster *c)
{
    return c->failover->resignation.fenced_until != 0 && (c->planted_bugs & CLUSTER_BUG_NO_FENCE) == 0;
}

#endif
