/*
 * repl_rewind.h - a node whose log passes the point where its master's history branches off fetches only the keys that its own writes
 * since then have touched (docs/internals/replication.md, "Rewind").
 *
 * To the rest of replication a rewind is a third form of full sync: the master answers PSYNC with +FULLRESYNC, the replica fills the
 * stage, and one durable step puts the stage in place.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPLICA_REPL_REWIND_H
#define CAIRN_SERVER_REPLICATION_REPLICA_REPL_REWIND_H

#include "base/buf.h"
#include "base/err.h"
#include "base/types.h"

struct history;
struct repl;
struct repl_peer_history;
struct repl_wire;

/* ---- For the link thread, unless stated otherwise ---- */

void repl_rewind_open(struct repl *r); /* before the threads start; removes what a crash has left */
void repl_rewind_close(struct repl *r);

/* Whether the history h has begun anew with a restore since it parted from the other one. */
bool repl_was_restored_since(const struct history *h, const struct history *other);

/* Before PSYNC: asks for a rewind if this node needs one and can make it. Only a broken link is an error. */
enum err repl_rewind_ask(struct repl_wire *w, const struct repl_peer_history *master) WARN_UNUSED;

/*
 * After the line "$REWIND": makes the empty stage the master's data as of `lsn`. *selected: the database that is selected in the stream
 * there; -1: none. After an error the link must end, and the caller clears the stage.
 */
enum err repl_rewind_receive(struct repl_wire *w, lsn_t lsn, int *selected) WARN_UNUSED;

/* The stage is in place. rewound: a rewind has filled it, not a full sync. */
void repl_rewind_committed(struct repl *r, bool rewound);

/* Any thread. */
void repl_rewind_info(struct repl *r, struct buf *out);

#endif
