/*
 * move_open.h - tells whether MIGRATE and RESTORE-ASKING are part of a slot move. Clients also use them to move keys between clusters.
 */
#ifndef CAIRN_SERVER_MIGRATION_MOVE_OPEN_H
#define CAIRN_SERVER_MIGRATION_MOVE_OPEN_H

#include "base/slice.h"

struct cluster_service;

/* Whether the key's slot is migrating or importing on this node. `s` may be NULL. */
bool move_open_has_key(struct cluster_service *s, struct slice key);

#endif
