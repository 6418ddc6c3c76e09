/*
 * self_check.h - a node that starts finds out whether its directory is a copy of a running node's, or an old copy of its own.
 */
#ifndef CAIRN_CLUSTER_IDENTITY_SELF_CHECK_H
#define CAIRN_CLUSTER_IDENTITY_SELF_CHECK_H

#include "cluster/identity/identity_state.h"

/* Call this when nodes.conf is loaded, and before the configuration replaces the node's address. */
void self_check_open(struct cluster *c, const struct cluster_options *options);

/* True if the event needs no further handling: it belongs to the probe, or a copy has refused it. */
bool self_check_takes_event(struct cluster *c, const struct cluster_event *event);

/* Runs after every event, before elections. */
void self_check_run(struct cluster *c, enum cluster_event_type type);

/* The part of a note that describes this process. */
struct identity_note self_check_note(const struct cluster *c);

/* Whether a note about this node shows a later state than it has. */
bool self_check_is_contradicted(const struct cluster *c, const struct identity_note *note);

/* The note says what the peer with this ID remembers of this node. */
void self_check_compare(struct cluster *c, const char *peer, const struct identity_note *note);

/* The peer has answered a PING. This may close any link. */
void self_check_on_answer(struct cluster *c, struct node *peer, enum identity_verdict verdict);

/* Whether this node of a group has started neither at its former address nor at a listed one, as far as it knows. */
bool self_check_is_misplaced(const struct cluster *c);

/* False while a peer that cannot tell processes apart must not hear of this one. */
bool self_check_may_dial(const struct cluster *c, const struct node *n);

/* Whether a master may give up lost data without an operator, if no replica has more. */
bool self_check_may_accept_loss(const struct cluster *c);

/* An operator's command has made this process the node, whatever its peers remember. */
void self_check_overrule(struct cluster *c);

/* An operator says that the original of this copy is gone. The check begins again. */
void self_check_readmit(struct cluster *c);

#endif
