/*
 * naming.h - gives a new backup a name that no other has, although several commands may save theirs in the same millisecond.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_REPOSITORY_NAMING_H
#define CAIRN_TOOLS_SNAPSHOT_REPOSITORY_NAMING_H

#include "tools/snapshot/repository/repository.h"

/* Sets the name of the manifest to its time, or to a later millisecond that is free, and saves it. */
enum err naming_save(struct repository *r, struct manifest *m) WARN_UNUSED;

#endif
