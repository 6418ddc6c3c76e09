/*
 * owner_ids.h - changes the ids of owners that have split, so that an id in an operator's script never gives the wrong one's data.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_OWNER_IDS_H
#define CAIRN_PERSISTENCE_TIMELINE_OWNER_IDS_H

#include "persistence/timeline/catalog.h"

/*
 * Two owners are siblings if prune has deleted all that was seen of their common ancestor. The repository then no longer shows which of
 * them had its name, so the earlier one takes that of its own first history. If both have been moved since, either may be the copy.
 */
void owner_ids_rename_sibling(struct catalog *c, struct catalog_owner *later);

/* If either of two owners may be the original, the id that they had in common names neither. */
void owner_ids_find_twin(struct catalog *c, size_t copy);

/* A replica group is named after its own id. If it has split, that id could mean either part, and so it names none. */
void owner_ids_name_group(struct catalog *c, struct catalog_owner *o);

#endif
