/*
 * repl_users.h - carries the changes of a group's users (server/acl/acl_group.h) in the replication stream.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_USERS_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_USERS_H

#include "base/err.h"
#include "base/slice.h"

#define REPL_USERS_OPTION "cairn-users"

struct call;
struct repl;
struct repl_wire;

/* Lets the table of users append its marks to the log. */
void repl_users_open(struct repl *r);

/* On the link thread, takes the message of a PING in the stream. Ends the process if the disk fails. */
void repl_users_note_ping(struct repl *r, struct slice message);

/*
 * A standby node can be promoted as soon as its full sync or rewind has ended, long before it reaches the table in the stream. So it asks
 * for the table before PSYNC, with REPLCONF cairn-users ?
 */
enum err repl_users_ask(struct repl_wire *w) WARN_UNUSED;
enum err repl_users_answer(struct call *c);

#endif
