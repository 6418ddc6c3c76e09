/*
 * acl_group.h - the users of a replica group, which all its data nodes share.
 *
 * The master logs each change as the mark PING "cairn-users CHANGE" (users_change.c), which servers outside the group ignore.
 *
 * (1) A node saves the table in its store before it logs the mark. So a node that has acknowledged a mark has that change on disk.
 * (2) A full sync or a rewind skips marks, and a crash can leave a change that was saved but never logged. So the master logs the whole
 *     table for each new replication link, and counts that link's acknowledgements only from there on.
 * (3) The configuration provides the users only until the store has a table.
 * (4) The user with which nodes log in to each other is local: a node that has it ignores the master's version. Otherwise one wrong
 *     change could break the links by which it would be corrected.
 *
 * Threads: any that may wait for the disk, unless a function says otherwise.
 */
#ifndef CAIRN_SERVER_ACL_ACL_GROUP_H
#define CAIRN_SERVER_ACL_ACL_GROUP_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

struct acl;
struct buf;
struct call;
struct node;

enum { ACL_GROUP_BYTES_MAX = 8 << 20 }; /* of the whole table, as ACL LIST shows it */

/* Whether this node is a data node of a group. */
bool acl_is_shared(const struct acl *a);

/* ACL SETUSER, ACL DELUSER and ACL LOAD on such a node. They write the reply, and return ERR_COLD on a thread that may not wait. */
enum err acl_group_setuser(struct call *c);
enum err acl_group_deluser(struct call *c);
enum err acl_group_load(struct call *c);

/* ---- For replication and recovery. These do nothing on other nodes. ---- */

/* Appends a mark to the log and returns its end, or 0 if this node is no longer a master. It is set once, before commands run. */
typedef lsn_t acl_log_mark(void *context, struct slice mark);
void acl_group_on_mark(struct acl *a, void *context, acl_log_mark *log_mark);

/* On a master, logs the whole table and sets *end to the end of that mark. ERR_COLD: it would have to wait. Errors of the disk. */
enum err acl_group_repeat(struct acl *a, bool may_wait, lsn_t *end) WARN_UNUSED;

/* Appends the whole table as a message for acl_group_follow. */
void acl_group_print(struct acl *a, struct buf *out);

/* On a replica, takes the message of a PING in the stream, before that is logged. ERR_INVALID: a malformed change. Errors of the disk. */
enum err acl_group_follow(struct acl *a, struct slice message) WARN_UNUSED;

/* Before the recovery of a restored folder. Other folders without a table have their marks from a group that they have left. */
void acl_group_note_restore(struct acl *a);

/* Takes any mark of the log during recovery. Only a restored backup has marks that are newer than its table. */
enum err acl_group_replay(struct node *n, lsn_t position, struct slice mark) WARN_UNUSED;

#endif
