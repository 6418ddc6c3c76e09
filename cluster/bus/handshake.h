/*
 * handshake.h - how nodes get to know each other: MEET, ids and addresses, and how they are forgotten.
 */
#ifndef CAIRN_CLUSTER_BUS_HANDSHAKE_H
#define CAIRN_CLUSTER_BUS_HANDSHAKE_H

#include "cluster/bus/bus_state.h"

/* Begins a handshake with an address; true if one is under way (new or old). meet: the first message is a MEET. */
bool handshake_start(struct cluster *c, const char *ip, uint16_t base, uint16_t second, uint16_t bus, bool meet);

/*
 * Whether a PING must precede the MEET, on a link of its own. Redis accepts every MEET, so it would join this cluster although this node
 * refuses its answer.
 */
bool handshake_asks_first(const struct cluster *c, const struct node *n);

/* Begins one with the unknown sender of a message on an inbound link. */
void handshake_with_sender(struct cluster *c, const struct link *l, const struct codec_header *h);

/* MEET or PING on an inbound link: learns our own address; a MEET of an unknown sender starts a handshake. */
void handshake_on_ping(struct cluster *c, const struct link *l, const struct codec_header *h, bool known);

/*
 * Any PING, PONG or MEET on an outbound link: completes a handshake, or notices that someone else answers there.
 * False: the link is gone, the message must not be used further.
 */
bool handshake_on_reply(struct cluster *c, struct link *l, const struct codec_header *h);

/* A PING of a known node by another way than our link to it: takes a new address. */
void handshake_update_address(struct cluster *c, struct node *n, const struct link *l, const struct codec_header *h);

/* Cron: this node's own address is the one at which its peers reach it, unless an announce setting says otherwise. */
void handshake_follow_address(struct cluster *c);

/* Cron: true if the handshake took too long and the node was removed. */
bool handshake_expire(struct cluster *c, struct node *n);

/* Any message on an inbound link. It may show that the sender knows this node. `sender` is NULL if it is not known here. */
void handshake_on_inbound(struct cluster *c, struct link *l, struct node *sender);

/* Cron: sends MEET again to a node that was met and has not shown since then that it knows this node. */
void handshake_repeat_meet(struct cluster *c, struct node *n);

/* The variables of nodes.conf that name those nodes. Loading ignores any other name. */
void handshake_print_meets(const struct cluster *c, struct buf *out);
void handshake_load_meet(struct cluster *c, struct slice name);

/* Cron: notices that this replica's master does not know it. */
void handshake_watch_master(struct cluster *c);

/* The probe of the driver's report. */
void handshake_probe_master(struct cluster *c, uint64_t probe);
bool handshake_probe_answered(const struct cluster *c);

/* The blacklist of FORGET. */
bool handshake_forgotten(struct cluster *c, const char *id);
void handshake_forget(struct cluster *c, const char *id, msec_t ttl_ms);
void handshake_unforget(struct cluster *c, const char *id);
void handshake_forget_none(struct cluster *c);
unsigned handshake_write_forgotten(struct cluster *c, struct buf *b); /* extensions; returns their number */

/* Removes a node other than myself from the table, with its slots, links, reports and everything else that points at it. */
void handshake_remove_node(struct cluster *c, struct node *n);

#endif
