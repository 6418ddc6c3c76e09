/*
 * diagnosis.h - this node's judgement of its own health, and the notes in which nodes exchange theirs (docs/internals/cluster.md, N).
 *
 * Nothing here is saved, so a node can fall sick and report it without its disk. resign.h acts on the judgement.
 */
#ifndef CAIRN_CLUSTER_FAILOVER_DIAGNOSIS_H
#define CAIRN_CLUSTER_FAILOVER_DIAGNOSIS_H

#include "cluster/failover/failover_state.h"

/* The driver's report, which precedes every tick. */
void diagnosis_on_replication(struct cluster *c, const struct cluster_replication *r);
void diagnosis_tick(struct cluster *c);

/* The note in a PING, PONG or MEET from n, after n's role has been updated. */
void diagnosis_on_note(struct cluster *c, struct node *n, const struct health_note *note);
struct health_note diagnosis_note_for(const struct cluster *c, const struct node *n);

/* Sends n a note at the end of this step, which is when diagnosis_send_notes runs. */
void diagnosis_notify(struct cluster *c, struct node *n);
void diagnosis_send_notes(struct cluster *c);

/* What n has reported, and whether this node has seen it crash repeatedly. */
unsigned diagnosis_of(const struct cluster *c, const struct node *n);

/* Whether the log of n has stalled, and this node has proven since then that its own works. */
bool diagnosis_is_stalled_alone(const struct cluster *c, const struct node *n);

/* Whether the majority that this node would need as a master has answered since that time. It pings those that have not. */
bool diagnosis_confirm_majority(struct cluster *c, msec_t since);

/*
 * Whether this node ignores a request to vote, or to witness that record. It does so if its disk is stalled and the
 * others are a majority without it, because saving the answer could silence it on the bus.
 */
bool diagnosis_skips_vote(const struct cluster *c);
bool diagnosis_skips_record(const struct cluster *c, const struct sync_record *record);

/* Whether this master may drop a member that has been late since that time. It may not while the fault may be its own. */
bool diagnosis_allows_drop(struct cluster *c, const struct node *member, msec_t since);

#endif
