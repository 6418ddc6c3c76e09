/*
 * witness_recovery.h - a node whose nodes.conf was rolled back has forgotten promises, records and votes. It learns them again (rule 9).
 */
#ifndef CAIRN_CLUSTER_IDENTITY_WITNESS_RECOVERY_H
#define CAIRN_CLUSTER_IDENTITY_WITNESS_RECOVERY_H

#include "cluster/identity/identity_state.h"

void witness_recovery_begin(struct cluster *c);

/* Whether this node knows all that it may have promised or stored for the record's set. */
bool witness_recovery_allows(const struct cluster *c, const struct sync_record *record);

/* Whether a peer that answers has yet to send its records. */
bool witness_recovery_expects_records(const struct cluster *c);

/* Sends a recovering node the records that name it, ahead of the PONG on that link. */
void witness_recovery_send(struct cluster *c, struct link *l, const struct node *to);

/* Takes any SYNC_ANSWER, and any PONG on the link to a peer. */
void witness_recovery_on_record(struct cluster *c, const struct codec_sync *answer);
void witness_recovery_on_answer(struct cluster *c, struct node *peer, const struct codec_header *h, const struct identity_note *note);

void witness_recovery_tick(struct cluster *c);

#endif
