/*
 * transfer.h - runs the migrations of move and rebalance side by side, and prints their progress.
 */
#ifndef CAIRN_TOOLS_CLUSTER_TRANSFER_H
#define CAIRN_TOOLS_CLUSTER_TRANSFER_H

#include "tools/cluster/slot_map.h"

/* A plan is made from the present owners, so it is wrong for slots that a running migration of this node is about to move. */
enum err transfer_check_idle(const struct slot_map *m, const struct node_row *node, const struct slot_set *slots) WARN_UNUSED;

/*
 * Prints the moves that lead to these owners, which are numbered as in struct node_table. Unless it only simulates, it carries them out,
 * and waits until every node that answers knows the result.
 */
enum err transfer_run(const struct slot_map *m, const uint16_t owners[SLOTS], bool simulate) WARN_UNUSED;

#endif
