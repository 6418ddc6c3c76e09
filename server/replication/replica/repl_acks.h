/*
 * repl_acks.h - a replica's acknowledgements, including those that it sends while the link thread is busy with a large change.
 *
 * These functions are for the link thread. Between open and close, it reads and writes the connection only through them.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPLICA_REPL_ACKS_H
#define CAIRN_SERVER_REPLICATION_REPLICA_REPL_ACKS_H

#include "base/err.h"

struct repl_acks;
struct repl_lanes;
struct repl_wire;

/* ERR_NO_MEMORY: the system has no thread left. */
enum err repl_acks_open(struct repl_wire *w, bool synchronous, struct repl_acks **out) WARN_UNUSED;
void repl_acks_close(struct repl_acks *a); /* accepts NULL */

/* Names the apply threads, whose work counts as progress too. Call it with NULL before they are freed. */
void repl_acks_set_lanes(struct repl_acks *a, const struct repl_lanes *lanes);

/* Acknowledges the log as it is now, if `is_wanted` is set or an acknowledgement is due anyway. An error ends the link. */
enum err repl_acks_send(struct repl_acks *a, bool is_wanted) WARN_UNUSED;

/* Waits for more input, as repl_wire_fill does. ERR_AGAIN: an acknowledgement is due first. */
enum err repl_acks_await_input(struct repl_acks *a) WARN_UNUSED;

#endif
