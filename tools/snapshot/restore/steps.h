/*
 * steps.h - prints what the operator has to do with restored folders.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_RESTORE_STEPS_H
#define CAIRN_TOOLS_SNAPSHOT_RESTORE_STEPS_H

#include "tools/snapshot/restore/layout.h"
#include "tools/snapshot/restore/restore_folders.h"

/* For the one folder f->dir. node: its index in the layout, which is zeroed for a single server. */
void steps_print_node(const struct restore_folders *f, const struct layout *l, size_t node);

/* For the folders of a whole cluster. */
void steps_print_cluster(const struct restore_folders *f, const struct layout *l);

#endif
