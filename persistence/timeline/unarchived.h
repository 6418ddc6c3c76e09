/*
 * unarchived.h - finds the runs whose master serves on without archiving, as it or another master has recorded.
 *
 * Such a record no longer counts once all masters have stopped archiving and a backup has followed. That is how an operator turns
 * archiving off, which may take longer on one master than on another.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_UNARCHIVED_H
#define CAIRN_PERSISTENCE_TIMELINE_UNARCHIVED_H

#include "persistence/timeline/catalog.h"

/* Sets `unarchived` of the runs. Their owners have been assigned. */
enum err unarchived_read(struct catalog *c) WARN_UNUSED;

/* Whether a run is the last one of its shard, and its master was still taking writes at its end. */
bool unarchived_is_open_end(const struct catalog *c, const struct catalog_run *r);

/* Whether any run of the owner has a record that counts. */
bool unarchived_exists(const struct catalog *c, size_t owner);

#endif
