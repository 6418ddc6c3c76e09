/*
 * message.h - building and sending this node's messages: the header filled in from the present state, then the body.
 *
 * Nothing is sent on a link that is not connected.
 */
#ifndef CAIRN_CLUSTER_BUS_MESSAGE_H
#define CAIRN_CLUSTER_BUS_MESSAGE_H

#include "cluster/bus/bus_state.h"

/* PING, PONG or MEET with gossip and, for peers that understand them, extensions. A PING starts the ping clock. */
void message_send_ping(struct cluster *c, struct link *l, enum codec_type type);

/* A MEET that no command has asked for just now. */
void message_repeat_meet(struct cluster *c, struct link *l);

/* The PONG to a PING with an open claim (claim.h). */
void message_answer_claim(struct cluster *c, struct link *l, bool agreed);

/* To every node with a connected outbound link, not in handshake. */
void message_broadcast_pong(struct cluster *c);
void message_ping_masters(struct cluster *c);
void message_pong_replicas(struct cluster *c, const struct node *master);
void message_broadcast_fail(struct cluster *c, const struct node *failing);
void message_broadcast_suspect(struct cluster *c, const struct node *late); /* to the voters that know the message */

/* A link that is still connecting keeps the messages that fit into MESSAGE_KEPT_BYTES_MAX, for message_send_published. */
enum { MESSAGE_KEPT_BYTES_MAX = 4 << 20 };
/* Messages to a node of the other region are dropped while it has not confirmed so many bytes of earlier ones. */
enum { MESSAGE_WINDOW_BYTES = 8 << 20 };
void message_publish(struct cluster *c, struct slice channel, struct slice bytes, bool sharded);
void message_send_published(struct cluster *c, struct link *l);

/* Tells `to` who owns subject's slots, and with which epoch. */
void message_send_update(struct cluster *c, struct node *to, const struct node *subject);
/* The same UPDATE, but it names these slots instead of those that the subject is known to claim. */
void message_send_slots(struct cluster *c, struct node *to, const struct node *subject, const uint8_t *slots);

/* A vote, AUTH_ACK. ballots: CODEC_SLOTS_SIZE bytes of ballot_write; NULL: none. */
void message_send_vote(struct cluster *c, struct node *to, const uint8_t *ballots);

/* AUTH_DENIED for the request of that epoch. */
void message_send_denial(struct cluster *c, struct node *to, uint64_t epoch);

/* SYNC_ASK, SYNC_STORE or SYNC_ANSWER. */
void message_send_sync(struct cluster *c, const struct link *l, enum codec_type type, const struct codec_sync *body);

/* A REGION message; kind is an enum region_message_kind. False if `l` is NULL or not connected. */
bool message_send_region(struct cluster *c, const struct link *l, unsigned kind, struct slice bytes);

/* A PING or PONG that carries only the hello of a group. The link is connected, and need not be one of link.h. */
void message_send_hello(struct cluster *c, link_t link, enum codec_type type, struct slice hello);

/* Likewise, with only an identity note. */
void message_send_identity(struct cluster *c, link_t link, enum codec_type type, const struct identity_note *note);

/* A message without body (AUTH_REQUEST, MFSTART). False if there is no link. */
bool message_send_plain(struct cluster *c, struct node *to, enum codec_type type, unsigned mflags);

#endif
