/*
 * currency.h - whether a new backup has the current data. A node that is cut off cannot know that, but the repository may.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_BACKUP_CURRENCY_H
#define CAIRN_TOOLS_SNAPSHOT_BACKUP_CURRENCY_H

#include "persistence/timeline/stored.h"

/* The backup has been saved. is_deliberate: the operator has asked for this node as it is, and so only gets a warning. */
enum err currency_check(struct stored repository, const struct manifest *m, bool is_deliberate) WARN_UNUSED;

#endif
