/*
 * admission.h - decides which process speaks for each peer, and remembers how far that peer's directory has come.
 */
#ifndef CAIRN_CLUSTER_IDENTITY_ADMISSION_H
#define CAIRN_CLUSTER_IDENTITY_ADMISSION_H

#include "cluster/identity/identity_state.h"

/* Answers a PING that only asks who is at this address. False for any other message. */
bool admission_takes_probe(struct cluster *c, const struct link *l, const struct codec_header *h, const struct identity_note *note);

/*
 * Looks at every message that has a known node's ID. If it returns true, one of the two processes does not admit the other. Nothing else
 * may then use the message, and the link may be closed. The note is all zero if the message has none.
 */
bool admission_takes_message(struct cluster *c, struct link *l, struct node *sender, const struct codec_header *h,
                             const struct identity_note *note);

/* Whether the note's remembered watermark is this process's. A sender that admits another process for this node remembers that one's. */
bool admission_is_about_me(const struct cluster *c, const struct identity_note *note);

/* Appends this node's note, cluster identity and leaps to a PING, PONG or MEET if the peer reads them. Returns how many extensions. */
unsigned admission_write(const struct cluster *c, const struct link *l, struct buf *message);

/*
 * If this member's log has grown since the last call, a witness outside the in-sync set that should hear of it; otherwise NULL. Only such
 * nodes can reveal a rollback while the other members are down.
 */
struct node *admission_uninformed_witness(struct cluster *c);

#endif
