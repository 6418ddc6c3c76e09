/*
 * repl_users.c - connects the table of users with the log and the replication link.
 */
#include "server/replication/state/repl_users.h"

#include <stdlib.h>

#include "base/log.h"
#include "server/acl/acl_group.h"
#include "server/replication/state/repl_state.h"
#include "server/replication/state/repl_unapplied.h"

static lsn_t log_mark(void *context, struct slice mark)
{
    struct repl *r = context;
    lsn_t end = 0;

    pthread_mutex_lock(&r->role.publish_lock); /* this node does not begin to follow another one meanwhile */
    if (!node_is_replica(r->node))
        end = repl_append_mark(r, mark) + mark.size;
    pthread_mutex_unlock(&r->role.publish_lock);
    (void)!wal_write(r->wal); /* a log that cannot be written ends the process */
    return end;
}

void repl_users_open(struct repl *r)
{
    acl_group_on_mark(node_acl(r->node), r, log_mark);
}

void repl_users_note_ping(struct repl *r, struct slice message)
{
    enum err e = acl_group_follow(node_acl(r->node), message);

    if (e == OK)
        return;
    log_event(LOG_WARNING, "stream_apply_failed command=acl error=\"%s\"", err_text());
    if (e != ERR_INVALID)
        abort(); /* the mark must not be acknowledged; the master sends it again after the restart */
    atomic_fetch_add(&r->unapplied.commands, 1);
    repl_unapplied_note(r, SLICE_LITERAL("ACL"), SLICE_LITERAL("the master's users have a rule that this version does not know"));
}
