/*
 * repl_release.h - makes the link of a standby node wait before it gives up slots (cluster/region/release.h). Other replicas only note
 * their holdings. All functions belong to the link thread.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPLICA_REPL_RELEASE_H
#define CAIRN_SERVER_REPLICATION_REPLICA_REPL_RELEASE_H

#include "server/replication/state/repl_holdings.h"

struct repl_acks;
struct repl_wire;

/* Before a command of the stream is applied. After an error it must not be applied, and the link ends. */
enum err repl_release_command(struct repl_wire *w, struct repl_acks *acks, struct slice command) WARN_UNUSED;

/* Reads the holdings of a copy; `length` is the rest of HOLDINGS_LINE. ERR_AGAIN: the copy is too old for this node. */
enum err repl_release_read(struct repl_wire *w, struct slice length, struct holdings *out) WARN_UNUSED;

/*
 * Waits until the copy may take the place of the data, and prepares it if necessary. The wire need not be connected. After an error the
 * stage must be kept if repl_holdings_prepared says so.
 */
enum err repl_release_copy(struct repl_wire *w, struct staged_copy *copy) WARN_UNUSED;

#endif
