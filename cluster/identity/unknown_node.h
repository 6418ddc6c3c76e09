/*
 * unknown_node.h - messages from nodes that are not in the table.
 */
#ifndef CAIRN_CLUSTER_IDENTITY_UNKNOWN_NODE_H
#define CAIRN_CLUSTER_IDENTITY_UNKNOWN_NODE_H

#include "cluster/identity/identity_state.h"

/*
 * Looks at a message from an unknown node, which may know a later state of this one. If it returns true, the sender must not become a
 * member. Nothing else may then use the message, and the link may be closed.
 */
bool unknown_node_takes_message(struct cluster *c, struct link *l, const struct codec_header *h, const struct identity_note *note,
                                struct slice message);

#endif
