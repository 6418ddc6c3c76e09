/*
 * repl_moved.h - begins the history with the mark of a moved folder (persistence/restored.h).
 *
 * A replica takes its master's history, so it needs the mark only if it is promoted before it has reached a master. Its new home is not
 * recorded until one of the two happens, so a restart in between finds the folder moved again.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_MOVED_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_MOVED_H

#include "base/err.h"

struct repl;

/* At the start, before anything is appended: the folder is not where the control file says. home: what it should say now. */
enum err repl_moved_note(struct repl *r, const char *home) WARN_UNUSED;

/* Under role.lock, before the history of a promotion begins. */
enum err repl_moved_on_promotion(struct repl *r) WARN_UNUSED;

/* The link thread, when a stream begins. */
enum err repl_moved_on_stream(struct repl *r) WARN_UNUSED;

#endif
