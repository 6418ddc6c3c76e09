/*
 * repl_damage.h - replication on a node with damaged files.
 *
 * A damaged replica asks for a full sync, unless its master is damaged too. Until the copy is in place it follows the stream, and skips the
 * changes that need an unreadable row. After the first such change it refuses reads. A damaged node gives no full sync, but replicas that
 * have a copy go on following it.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPL_DAMAGE_H
#define CAIRN_SERVER_REPLICATION_REPL_DAMAGE_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"
#include "base/types.h"

struct repl;

/* Ends the link of a damaged replica now and then, so that the next handshake can ask for a full sync. */
void repl_damage_tick(struct repl *r, msec_t now_ms);

/* In the handshake, after repl_peer_check. */
bool repl_damage_wants_copy(struct repl *r);

/* After a full sync has replaced the data. */
enum err repl_damage_replaced(struct repl *r) WARN_UNUSED;

/* A command of the stream has failed with e. True: a damaged file is the reason, and the data is durably marked as incomplete. */
bool repl_damage_skips(struct repl *r, enum err e) WARN_UNUSED;

/* Whether a change has been skipped. Commands that depend on it may fail, which must not keep the replica from taking a full sync. */
bool repl_damage_has_skipped(struct repl *r);

#endif
