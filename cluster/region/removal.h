/*
 * removal.h - the durable list of removed nodes, by which a removal ends a node's authority (docs/internals/regions.md).
 *
 * Only replica groups and clusters with regions keep it. In other clusters a node that nobody knows has no way to change anything.
 */
#ifndef CAIRN_CLUSTER_REGION_REMOVAL_H
#define CAIRN_CLUSTER_REGION_REMOVAL_H

#include "cluster/region/region_state.h"

enum { REMOVALS_MAX = 4096 }; /* a further one displaces the oldest */

/* Call this before a node leaves the table because it is no longer a member. */
void removal_add(struct cluster *c, const struct node *n);

/* The same for a CLUSTER FORGET that another node got at that time. False: the node has been added again since, and stays. */
bool removal_add_relayed(struct cluster *c, const struct node *n, msec_t asked_at);

/*
 * A group has removed its last standby node. Until it hears a standby node in this generation, no promotion counts. That also covers nodes
 * that it never knew, because they joined the standby behind a cut link.
 */
void removal_add_standby(struct cluster *c);
bool removal_has_standby(const struct cluster *c);

/*
 * Whether this region has ever removed a standby node, as far as this node knows. If not, a table without standby nodes proves nothing,
 * because this node may have missed their addition. removal_add notes that by itself.
 */
void removal_note_any_standby(struct cluster *c);
bool removal_has_any_standby(const struct cluster *c);

/* Whether a group has removed its standby on request, and has not been given or heard another one since. */
void removal_set_confirmed(struct cluster *c, bool is_confirmed);
bool removal_is_confirmed(const struct cluster *c);

bool removal_has(const struct cluster *c, const char *id);

/* Whether the node is in the table and has not been removed. */
bool removal_is_member(const struct cluster *c, const char *id);

/* Whether a stranger's MEET may begin a handshake. That of a removed node does not if it only repeats one from before the removal. */
bool removal_admits_meet(struct cluster *c, const struct codec_header *h);

/* A known node has been heard in this node's generation. If it was added again after its removal, it is a member again. */
void removal_on_heard(struct cluster *c, const struct node *n);

/* Sends the list, unless this link has carried it since its last change. `l` may be NULL. */
void removal_send(struct cluster *c, struct link *l);

/* Sends it in any case. Returns false if there is nothing to send, or the link cannot carry it. */
bool removal_send_now(struct cluster *c, const struct link *l);

/* The body of a REGION_MESSAGE_REMOVALS from a known node of this generation. */
void removal_on_message(struct cluster *c, const struct node *sender, struct slice bytes);

/* This node has entered a later generation, or CLUSTER RESET has returned it to generation 0. */
void removal_on_generation(struct cluster *c);

/* Passes changes on, and forgets the nodes whose removal this node had missed. */
void removal_tick(struct cluster *c);

/* The fields of CLUSTER REGION STATUS. */
void removal_print_status(const struct cluster *c, struct buf *out);

/* The variables in nodes.conf. removal_load returns false for any other. */
void removal_print(const struct cluster *c, struct buf *out);
bool removal_load(struct cluster *c, struct slice name, struct slice value);

#endif
