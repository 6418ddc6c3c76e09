/*
 * stranger.h - what hellos show about a change of the group that this node has missed (rules 23 and 24).
 */
#ifndef CAIRN_CLUSTER_GROUP_STRANGER_H
#define CAIRN_CLUSTER_GROUP_STRANGER_H

#include "cluster/group/group_state.h"

/* A node of this group has sent this hello unasked, on that link. */
void stranger_on_hello(struct cluster *c, link_t link, const struct codec_header *header, const struct hello *h);

/* Appends a sentence that names the running nodes which list this node and are unknown to it. Returns false if there are none. */
bool stranger_describe(const struct cluster *c, struct buf *out);

/* Whether one of those nodes is a standby node of this node's region, and so could coordinate a promotion. */
bool stranger_can_promote(const struct cluster *c);

/* Whether the last answer at this contact says that this node has been removed, and nothing that this node knows is newer. */
bool stranger_is_removed_by(const struct cluster *c, const struct contact *k);

/* Such a contact that answers now, or NULL. One that serves or follows a master is preferred. */
const struct contact *stranger_remover(const struct cluster *c);

#endif
