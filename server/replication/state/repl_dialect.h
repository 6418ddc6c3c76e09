/*
 * repl_dialect.h - the dialect of the replication stream (server/run/dialect.h).
 *
 * A replica asks a Redis or Valkey master for its modules and their settings. A Cairn node passes its master's bytes on unchanged, so it
 * tells its own replicas their dialect. A replica that would have to apply bytes of an unknown dialect takes a full sync instead.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_DIALECT_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_DIALECT_H

#include <stdatomic.h>

#include "server/replication/wire/dialect_span.h"

#define DIALECT_OPTION "cairn-dialect" /* of REPLCONF */

struct call;
struct remote;
struct repl;
struct repl_peer_history;
struct repl_wire;

struct repl_dialect {
    struct dialect_span saved; /* Under link.lock: that of this node's log. Its replid is empty if none was saved */

    /* The link thread's. The apply threads read them while the stream runs. */
    struct dialect_span master;
    bool is_answered;
    unsigned unstable;      /* enum dialect_note: what the master can change while the link is up */
    struct remote *inquiry; /* a second connection to the master, or NULL */

    atomic_bool needs_check; /* a command has relied on something unstable */
};

void repl_dialect_open(struct repl *r);

/* Asks the master, before PSYNC. It may set needs_full_sync. */
enum err repl_dialect_ask(struct repl_wire *w, const struct repl_peer_history *master) WARN_UNUSED;

/* Before the first command of the stream, and after the last one. */
enum err repl_dialect_begin(struct repl *r) WARN_UNUSED;
void repl_dialect_end(struct repl *r);

/* Before an acknowledgment: confirms that the master still has the settings that commands have relied on. An error must end the link. */
enum err repl_dialect_check(struct repl *r) WARN_UNUSED;

/* Replies to REPLCONF cairn-dialect. */
enum err repl_dialect_answer(struct repl *r, struct call *c) WARN_UNUSED;

#endif
