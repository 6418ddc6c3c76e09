/*
 * term.h - this node asks for a term of its shard, wins it, and loses it (rules 3 and 5 to 7).
 */
#ifndef CAIRN_CLUSTER_SYNC_TERM_H
#define CAIRN_CLUSTER_SYNC_TERM_H

#include "cluster/sync/sync_state.h"

/* At the start of a node that has a record. */
void term_start(struct cluster *c);

/* Stands, gives up or wins, whichever is due. */
void term_run(struct cluster *c);

/* This node is the master of the term of `first`, and proposes that record. */
void term_hold(struct cluster *c, const struct sync_record *first);

/* Ends the candidacy or the term, if there is one. The reason goes to the log; NULL: nothing does. */
void term_end(struct cluster *c, const char *reason);

/* The promise or the record of this node's shard has grown by the word of another node. new_master: the record is of a later term. */
void term_on_news(struct cluster *c, bool new_master);

/* A witness has refused the term. */
void term_on_refusal(struct cluster *c);

/* Leaves the field to another node for this long. */
void term_yield(struct cluster *c, msec_t ms);

static inline bool term_is_yielding(const struct cluster *c)
{
    return c->now < c->sync->term.yield_until;
}

/* The driver's report of the leases that this node has granted. */
void term_on_replication(struct cluster *c, const struct cluster_replication *r);

#endif
