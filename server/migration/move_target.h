/*
 * move_target.h - keeps MIGRATE from sending the keys of a migrating slot to a stranger that has taken over the target's address.
 *
 * Any other node of this cluster would refuse the keys with MOVED. A standalone server, or a node of another cluster, would accept them.
 */
#ifndef CAIRN_SERVER_MIGRATION_MOVE_TARGET_H
#define CAIRN_SERVER_MIGRATION_MOVE_TARGET_H

#include "server/net/remote.h"

struct cluster_service;

/* Whether the slot is migrating to a node that has the address of this connection, or has lost its address. `s` may be NULL. */
bool move_target_is_meant(struct cluster_service *s, slot_t slot, const struct remote *to);

/*
 * Asks the server who it is, and sets to->is_checked on success. ERR_INVALID: it is not a node of this cluster. A server that refuses the
 * question passes, because MIGRATE has never needed that permission. Other errors are those of node_id_ask.
 */
enum err move_target_check(struct cluster_service *s, struct remote *to, msec_t timeout_ms) WARN_UNUSED;

#endif
