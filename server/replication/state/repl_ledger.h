/*
 * repl_ledger.h - keeps a shard's ledger (cluster/model/ledger.h) in the file `slot-ledger`, and carries it from the master to the
 * replicas.
 *
 * (1) A master saves each version before it appends it to the log, and a replica saves it before it applies the mark. So a node that
 *     has acknowledged a mark has that version, or a later one, on disk.
 * (2) A full sync or a rewind skips marks. The master therefore repeats the ledger before it counts a connection's first
 *     acknowledgement, and a version is committed only when the last mark is.
 *
 * Threads: any, unless a function says otherwise. The locks inside are leaves, but for those of the log.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_LEDGER_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_LEDGER_H

#include "cluster/model/ledger.h"

struct repl;

void repl_ledger_open(struct repl *r);
void repl_ledger_close(struct repl *r);

/* ---- For the cluster service, under its lock ---- */

/* At the start: reads the file, if there is one. ERR_CORRUPT, ERR_IO. */
enum err repl_ledger_read(struct repl *r) WARN_UNUSED;

/* Appends the text that was read or received since the last call; false if there is none. It is valid. */
bool repl_ledger_take(struct repl *r, struct buf *text) WARN_UNUSED;

/* On a master: saves a new version and appends it to the log. Ends the process if the disk fails. */
void repl_ledger_write(struct repl *r, struct slice text);

/* This node's shard, and its ledger_generation. The ledger of another shard or generation names no slot. */
void repl_ledger_set_shard(struct repl *r, const char *shard, uint64_t generation);

/* ---- For routing and migration ---- */

/* The slot's state in the saved ledger. Takes no lock; r may be NULL. */
enum ledger_slot repl_ledger_slot(const struct repl *r, slot_t slot);

bool repl_ledger_exists(const struct repl *r);

/* The end of the last mark that this process has appended. */
lsn_t repl_ledger_position(const struct repl *r);

/* ---- For replication ---- */

/* The link thread: the message of a PING in the stream. */
void repl_ledger_note_ping(struct repl *r, struct slice message);

/* On a master that has a ledger: appends it once more. */
void repl_ledger_repeat(struct repl *r);

#endif
