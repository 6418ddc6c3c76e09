/*
 * copy_backups.h - finds the copy of a cluster or group (copies.h) that has no archive, by comparing each backup with the one before it.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_COPY_BACKUPS_H
#define CAIRN_PERSISTENCE_TIMELINE_COPY_BACKUPS_H

#include "persistence/timeline/catalog.h"

/* Sets `original` of the copy's histories. Call it when the owners are assigned, and assign them again if it returns true. */
bool copy_backups_find(struct catalog *c);

#endif
