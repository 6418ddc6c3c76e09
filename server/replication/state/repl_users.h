/*
 * repl_users.h - carries the changes of a group's users (server/acl/acl_group.h) in the replication stream.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REPL_USERS_H
#define CAIRN_SERVER_REPLICATION_STATE_REPL_USERS_H

#include "base/slice.h"

struct repl;

/* Lets the table of users append its marks to the log. */
void repl_users_open(struct repl *r);

/* On the link thread, takes the message of a PING in the stream. Ends the process if the disk fails. */
void repl_users_note_ping(struct repl *r, struct slice message);

#endif
