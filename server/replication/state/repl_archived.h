/*
 * repl_archived.h - whether the data has been archived. Every copy remembers that, so that a master which lacks archive-repository after a
 * failover or a restart can report it.
 *
 * (1) A replica has its master's value.
 * (2) On a master, only an operator's CONFIG SET of an empty archive-repository or a reset clears it.
 * Threads: any. The functions that change the value wait for the disk.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_ARCHIVED_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_ARCHIVED_H

#include "base/err.h"
#include "base/slice.h"

struct repl;

bool repl_archived(const struct repl *r);

/* A master calls this after it has archived. */
void repl_archived_note(struct repl *r);

/* The node no longer has the data that was archived. */
void repl_archived_clear(struct repl *r);

/* ---- For replication ---- */

void repl_archived_open(struct repl *r);
void repl_archived_close(struct repl *r);

/* Takes REPL_ARCHIVED from the stream. ERR_NOT_FOUND: the words are something else. */
enum err repl_archived_message(struct repl *r, const struct slice *argv, size_t argc) WARN_UNUSED;

#endif
