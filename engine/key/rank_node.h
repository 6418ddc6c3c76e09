/*
 * rank_node.h - the value of a row T: one node of the tree that counts the members of a sorted set (engine/set/writer/rank_tree.h).
 *
 *   level       1 byte   0: the entries are runs of rows S; otherwise they are nodes of the level below
 *   next node   varint   in the root, node 0: the lowest node number that was never used. 0 in other nodes
 *   then for each entry, in the order of the set:
 *     count     varint   members below this entry, at least 1
 *     child     varint   the number of its node; 0 at level 0
 *     size      varint
 *     from      bytes    a position that is at or before all its members, and after all members of the entries before it
 *
 * A position is the end of a row S's key, or a prefix of that: the sortable score, big endian, then the member. A varint has 7 bits in
 * each byte, the lowest first. On disk: never change.
 */
#ifndef CAIRN_ENGINE_KEY_RANK_NODE_H
#define CAIRN_ENGINE_KEY_RANK_NODE_H

#include "base/buf.h"
#include "base/err.h"

enum {
    RANK_NODE_ENTRIES_MAX = 48,
    RANK_LEVELS_MAX = 16,
};

struct rank_entry {
    uint64_t count, child;
    struct slice from;
};

struct rank_node {
    unsigned level;
    uint64_t next_node;
    size_t count; /* of entries, at least 1 */
    struct rank_entry entries[RANK_NODE_ENTRIES_MAX];
};

/* Appends to out. */
void rank_node_encode(struct buf *out, const struct rank_node *node);

/* The positions borrow from `bytes`. ERR_CORRUPT if they are no node; *out is then undefined. */
enum err rank_node_decode(struct slice bytes, struct rank_node *out) WARN_UNUSED;

/* The members of all its entries. */
uint64_t rank_node_members(const struct rank_node *node);

#endif
