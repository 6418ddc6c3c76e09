/*
 * group_step.h - the part of a replica group in the core's step and in nodes.conf. Only group_parse may be called for a cluster.
 */
#ifndef CAIRN_CLUSTER_GROUP_GROUP_STEP_H
#define CAIRN_CLUSTER_GROUP_GROUP_STEP_H

#include "cluster/bus/bus_state.h"

struct group_core *group_core_new(struct cluster *c, const struct cluster_options *options);
void group_core_free(struct group_core *g);

/* The variable groupKind of nodes.conf. group_check_loaded refuses a file without it, or with state that no group has. */
void group_print(const struct cluster *c, struct buf *out);
enum err group_parse(struct cluster *c, struct slice text) WARN_UNUSED;
enum err group_check_loaded(const struct cluster *c) WARN_UNUSED;

/* Returns true if the event concerns only the group, or is refused in a group. The rest of the core then does not see it. */
bool group_takes_event(struct cluster *c, const struct cluster_event *event);

/* The same for a message on a link of the bus. The link may have been closed if the result is true. */
bool group_takes_message(struct cluster *c, struct link *l, const struct codec_header *header, struct slice hello);

/* Acts on what the event has changed, before elections and terms do. */
void group_run(struct cluster *c, enum cluster_event_type type);

/* Sends the hellos that are due, at the end of the step. */
void group_send(struct cluster *c);

/* Whether this process answers at one of the addresses that it dials. */
bool group_has_found_myself(const struct cluster *c);

/* Whether this request or answer comes from a process that is not at the sender's listed address, and could change the record. */
bool group_ignores_sync(const struct cluster *c, const struct node *sender, const struct link *l, const struct codec_sync *body);

/* This node has turned out to be a copy, and has taken a new node id. */
void group_on_new_id(struct cluster *c);

#endif
