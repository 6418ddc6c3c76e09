/*
 * round.h - a request to the witnesses and to the nodes of this shard, repeated until each has answered.
 *
 * A request always carries the record of this node's own entry. Whoever changes that record begins a new round.
 */
#ifndef CAIRN_CLUSTER_SYNC_ROUND_H
#define CAIRN_CLUSTER_SYNC_ROUND_H

#include "cluster/sync/sync_state.h"

enum { ROUND_PROBE_EVERY_MS = 1000 }; /* while a node is out of touch with its master */

/* Each replaces the round of its kind. The requests leave at the end of the step. */
void round_ask(struct cluster *c);
void round_store(struct cluster *c);
void round_probe(struct cluster *c, bool to_voters);
void round_end(struct cluster *c, enum round_kind kind);

/* Sends what is due. */
void round_send(struct cluster *c);

void round_on_answer(struct cluster *c, struct node *sender, const struct codec_header *h, const struct codec_sync *answer);

/* Whether this master still needs an answer in which that node of its shard adopts the record (sync-replication.md, rule 17). */
bool round_awaits_adoption(const struct cluster *c, const struct node *n);

/* Whether the node has accepted the present ROUND_TERM. This node itself always has; NULL has not. */
bool round_is_granted_by(const struct cluster *c, const struct node *n);

/* Whether a majority of the record's witnesses has accepted the present ROUND_TERM. */
bool round_has_majority(const struct cluster *c, const struct sync_record *record);

/* Whether a majority of them has answered a round that began at this time or later. */
bool round_heard_since(const struct cluster *c, const struct sync_record *record, msec_t time);

/* Whether a request to the node can be expected to get an answer. */
bool round_reaches(const struct cluster *c, const struct node *n);
unsigned round_reachable(const struct cluster *c, const struct sync_record *record); /* of its witnesses */

/* Whether so many of its witnesses are failing or forgotten that the others are no majority. */
bool round_is_hopeless(const struct cluster *c, const struct sync_record *record);

#endif
