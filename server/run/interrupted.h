/*
 * interrupted.h - a command that a read error has stopped in the middle of a change.
 *
 * A change cannot be undone. So a command reads what it needs before its first change, or logs each step that it has completed. That is not
 * enough when a row is read a second time and the disk fails only then. No entry of the log describes the half-changed key: committing
 * the transaction would make this node differ from its replicas, and from itself after a restart.
 */
#ifndef CAIRN_SERVER_RUN_INTERRUPTED_H
#define CAIRN_SERVER_RUN_INTERRUPTED_H

#include "server/run/call.h"

/*
 * Call this when a command has failed with `e`. It ends the process if an error of the disk has left changes, other than the logged steps
 * of a COMMAND_STEPWISE command. The transaction is not in the log yet, so the next start recovers the state before it.
 */
void interrupted_check(const struct call *c, enum err e);

/* The same for a command that must change all its keys or none, and reads them again because they did not fit into memory. Returns e. */
enum err interrupted_after_keys(const struct call *c, size_t changed_keys, enum err e) WARN_UNUSED;

#endif
