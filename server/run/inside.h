/*
 * inside.h - what EXEC and scripts share: how a command without a transaction of its own runs inside theirs.
 *
 * An EXEC or a script is always one transaction and at most one frame of the log; no command in it releases the slots. Most commands
 * about the whole node simply run with the slots locked. The few that cannot, because they wait for other threads that need slots
 * (REPLICAOF, CLUSTER SETSLOT, DEBUG RELOAD ...), run apart: after the commit of an EXEC, or in a script before it uses any key.
 */
#ifndef CAIRN_SERVER_RUN_INSIDE_H
#define CAIRN_SERVER_RUN_INSIDE_H

#include "server/run/execute.h"

enum inside inside_needs(const struct command *command, const struct slice *argv, size_t argc);

/* Whether the command reads or changes data, or publishes: then it has to be a part of the transaction. */
bool inside_uses_data(const struct command *command, enum inside needs);

/* Takes what the command needs beyond the slots of its keys. The errors are those of txn_roam. Not for INSIDE_APART. */
enum err inside_prepare(struct executor *x, enum inside needs) WARN_UNUSED;

/* Runs a command of an EXEC or a script while no transaction is open, on an executor that may wait. Its reply is appended to out. */
void inside_run_apart(struct executor *x, struct session *s, const struct command *command, const struct slice *argv, size_t argc,
                      struct buf *out);

#endif
