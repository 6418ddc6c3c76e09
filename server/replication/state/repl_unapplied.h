/*
 * repl_unapplied.h - a replica that could not apply a write of its master stops replicating, so that it never acknowledges that write.
 *
 * With replica-skip-unapplied it skips the write and goes on.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_UNAPPLIED_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_UNAPPLIED_H

#include "base/err.h"
#include "base/slice.h"

struct repl;

/* Records durably that this command was not applied, and why. Call it before the command's bytes go into the log. Any thread. */
void repl_unapplied_note(struct repl *r, struct slice name, struct slice reason);

/*
 * Records durably that the data lacks a change which only a full sync can bring: it was too large to apply, its result is unclear, or the
 * settings of the master's modules have changed. repl_unapplied_check then asks for that sync.
 */
void repl_unapplied_require_full_sync(struct repl *r);
/* Whether the data lacks such a change. Any thread. */
bool repl_lacks_change(struct repl *r);

/* A full sync has replaced the data. */
enum err repl_unapplied_replaced(struct repl *r) WARN_UNUSED;

/* ERR_INVALID, with the text for operators: the node must neither acknowledge nor continue its master's stream. For the link thread. */
enum err repl_unapplied_check(struct repl *r) WARN_UNUSED;

#endif
