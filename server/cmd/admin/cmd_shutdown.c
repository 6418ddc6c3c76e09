/*
 * cmd_shutdown.c - SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [FAILOVER] [ABORT]
 *
 * The main thread carries out the stop (server/node_stop.c) while the client waits. There is no reply when it succeeds: the connection
 * ends with the server. Everything is in the log in any case. NOSAVE only leaves out the flush that spares the next start its replay.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "server/node/node.h"
#include "server/run/call.h"
#include "server/run/command.h"
#include "server/run/parked.h"
#include "server/run/session.h"

struct stop_wait {
    struct parked parked;
    struct node *node;
};

static bool is_cancelled(struct parked *p)
{
    return !node_is_stopping(((struct stop_wait *)p)->node);
}

static void answer(struct parked *p, struct call *c)
{
    (void)p;
    (void)reply_error(c, "ERR Errors trying to SHUTDOWN. Check logs.");
}

static void wait_free(struct parked *p)
{
    free(p);
}

static enum err wait_for_stop(struct call *c)
{
    struct stop_wait *w;

    if (!call_can_park(c))
        return OK;
    w = xmalloc(sizeof *w);
    *w = (struct stop_wait){.parked = {.ready = is_cancelled, .answer = answer, .free = wait_free}, .node = c->node};
    client_look(c->session->client); /* the stop may be cancelled before the client counts as blocked */
    return call_park(c, &w->parked, 0);
}

static enum err shutdown_server(struct call *c)
{
    unsigned how = SHUTDOWN_DEFAULT;
    bool abort_it = false;

    for (size_t i = 1; i < c->argc; i++) {
        if (slice_is(c->argv[i], "nosave"))
            how |= SHUTDOWN_NOSAVE;
        else if (slice_is(c->argv[i], "save"))
            how |= SHUTDOWN_SAVE;
        else if (slice_is(c->argv[i], "now"))
            how |= SHUTDOWN_NOW;
        else if (slice_is(c->argv[i], "force"))
            how |= SHUTDOWN_FORCE;
        else if (slice_is(c->argv[i], "failover"))
            how |= SHUTDOWN_FAILOVER;
        else if (slice_is(c->argv[i], "abort"))
            abort_it = true;
        else
            return reply_syntax(c);
    }
    if ((abort_it && how != SHUTDOWN_DEFAULT) || (how & (SHUTDOWN_NOSAVE | SHUTDOWN_SAVE)) == (SHUTDOWN_NOSAVE | SHUTDOWN_SAVE))
        return reply_syntax(c);
    if (abort_it)
        return node_shutdown_abort(c->node) ? reply_ok(c) : reply_error(c, "ERR No shutdown in progress.");
    node_shutdown(c->node, how);
    return wait_for_stop(c);
}

static const struct command_binding rows[] = {
    {"shutdown", shutdown_server, COMMAND_NO_TXN | COMMAND_ALONE},
};

const struct command_table cmd_shutdown_table = COMMAND_TABLE(rows);
