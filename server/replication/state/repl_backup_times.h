/*
 * repl_backup_times.h - when the data was last backed up. Every copy keeps these times, so that they survive a restart and a failover.
 *
 * Threads: any. The functions that change the times wait for the disk, and the others do not.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_BACKUP_TIMES_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_BACKUP_TIMES_H

#include "base/err.h"
#include "server/replication/wire/repl_text.h"

struct repl;

/* Returns a Unix time, or 0 if no such backup is known. */
msec_t repl_backup_times_get(const struct repl *r, enum backup_time which);

/* Sends the time to the replicas and saves it. If it cannot be saved, it still holds until the process ends. */
enum err repl_backup_times_set(struct repl *r, enum backup_time which, msec_t unix_ms) WARN_UNUSED;

/* Forgets both times, because the node no longer has the data that was backed up. */
void repl_backup_times_clear(struct repl *r);

/* ---- For replication ---- */

void repl_backup_times_open(struct repl *r);
void repl_backup_times_close(struct repl *r);

/* On a master that knows of a backup and has replicas, appends the times to the stream. */
void repl_backup_times_repeat(struct repl *r);

/* The link thread calls this with the message of every PING in the stream. */
void repl_backup_times_note_ping(struct repl *r, struct slice message);

#endif
