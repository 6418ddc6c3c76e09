/*
 * group_folder.h - keeps the data directory of a replica group from being served outside that group by mistake.
 *
 * The file `group-member` holds the path of the node's nodes.conf. While both files exist, the directory starts only in a group. An
 * operator takes it out of the group by deleting nodes.conf.
 */
#ifndef CAIRN_SERVER_GROUP_GROUP_FOLDER_H
#define CAIRN_SERVER_GROUP_GROUP_FOLDER_H

#include "base/err.h"

struct config;
struct node;

/* ERR_INVALID with a text if the directory belongs to a group but the settings name none. It changes nothing. */
enum err group_folder_check(struct config *c, const char *dir) WARN_UNUSED;

/* In a group, before the core's first step: marks the directory. */
enum err group_folder_enter(struct node *n) WARN_UNUSED;

/* Outside a group, after the check and before anything is written: gives a marked directory a new copy id, and removes the mark. */
enum err group_folder_leave(struct node *n) WARN_UNUSED;

#endif
