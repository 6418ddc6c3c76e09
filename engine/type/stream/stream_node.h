/*
 * stream_node.h - where Redis' nodes of a stream would end. An approximate trim (~) removes whole nodes only.
 */
#ifndef CAIRN_ENGINE_TYPE_STREAM_STREAM_NODE_H
#define CAIRN_ENGINE_TYPE_STREAM_STREAM_NODE_H

#include "engine/type/stream/stream.h"

/* False if the first `most` entries surely hold no whole node. Takes constant time and reads no entry. */
bool stream_nodes_within(const struct obj *o, const struct stream_node_limits *limits, uint64_t most);

/* How many of the first `most` entries lie in whole nodes. *first: the entries of the first node after them; 0: not known. */
enum err stream_nodes_count(struct txn *t, struct obj *o, const struct stream_node_limits *limits, uint64_t most, uint64_t *count,
                            uint64_t *first) WARN_UNUSED;

/* After those entries were removed: the stream begins with a node, of `first` entries if that is not 0. */
void stream_nodes_note(struct obj *o, uint64_t first);

#endif
