/*
 * owners.h - which server or cluster each backup and each archived history belongs to.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_OWNERS_H
#define CAIRN_PERSISTENCE_TIMELINE_OWNERS_H

#include "persistence/timeline/catalog.h"

/* For catalog_read. Owners are assigned even if it fails to read a part of the archive. */
enum err owners_assign(struct catalog *c) WARN_UNUSED;

/* The owner of a history, or of its nearest ancestor that has one; CATALOG_NONE: none. A restored copy does not belong to its original. */
size_t owners_of_history(const struct catalog *c, const struct history *h);

#endif
