/*
 * reshape.h - what restart shares with the commands that change the nodes of a cluster.
 */
#ifndef CAIRN_TOOLS_CLUSTER_RESHAPE_H
#define CAIRN_TOOLS_CLUSTER_RESHAPE_H

#include "cluster/admin/pursue.h"

void reshape_print_step(const struct plan_step *step, const struct pursuit_progress *progress);
void reshape_print_end(bool simulated, bool had_steps);

#endif
