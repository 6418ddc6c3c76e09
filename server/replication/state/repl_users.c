/*
 * repl_users.c - connects the table of users with the log and the replication link.
 */
#include "server/replication/state/repl_users.h"

#include <stdlib.h>

#include "base/log.h"
#include "base/num.h"
#include "base/words.h"
#include "server/acl/acl.h"
#include "server/acl/acl_group.h"
#include "server/replication/state/repl_state.h"
#include "server/replication/state/repl_unapplied.h"
#include "server/replication/wire/repl_wire.h"
#include "server/run/call.h"
#include "server/run/execute.h"
#include "server/run/registry.h"
#include "server/run/session.h"

enum { MESSAGE_BYTES_MAX = 2 * ACL_GROUP_BYTES_MAX }; /* the limit does not apply to changes of the local user */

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

enum err repl_users_ask(struct repl_wire *w)
{
    struct buf request = {0};
    struct slice line;
    uint64_t size;
    enum err e;

    if (!acl_is_shared(node_acl(w->repl->node)))
        return OK;
    WORDS_STR(&request, "REPLCONF", REPL_USERS_OPTION, "?");
    e = repl_wire_ask(w, &request, &line);
    buf_free(&request);
    TRY(e);
    if (!slice_skip(&line, "$") || !num_parse_u64(line, &size) || size > MESSAGE_BYTES_MAX)
        return err_set(ERR_PROTOCOL, "the master did not send the group's users");
    TRY(repl_wire_take(w, size + 2, &line)); /* with the line end */
    return acl_group_follow(node_acl(w->repl->node), slice_of(line.data, size));
}

enum err repl_users_answer(struct call *c)
{
    const struct slice psync = SLICE_LITERAL("psync");

    if (c->session->in_exec || c->session->is_replica)
        return reply_error(c, "ERR REPLCONF " REPL_USERS_OPTION " is allowed only before PSYNC and outside a transaction");
    if (!acl_allows(node_acl(c->node), c->session, registry_find(node_registry(c->node), psync), &psync, 1))
        return reply_error(c, "NOPERM REPLCONF " REPL_USERS_OPTION " needs the permission to run PSYNC");
    if (!c->executor->may_wait)
        return ERR_COLD;
    buf_clear(c->scratch);
    acl_group_print(node_acl(c->node), c->scratch);
    return reply_bulk(c, buf_slice(c->scratch));
}
