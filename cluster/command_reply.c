/*
 * command_reply.c - the replies that all subcommands of CLUSTER share.
 */
#include "cluster/model/action.h"
#include "cluster/model/node.h"
#include "cluster/ownership/epoch.h"
#include "cluster/step_priv.h"

#include <stdarg.h>
#include <stdio.h>

void command_ok(struct cluster *c)
{
    c->reply.type = CLUSTER_REPLY_OK;
}

void command_error(struct cluster *c, const char *format, ...)
{
    char text[512];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    c->reply.type = CLUSTER_REPLY_ERROR;
    c->reply.text = action_text(c, "ERR %s", text);
}

bool command_refuse_new_epoch(struct cluster *c)
{
    if (!epoch_is_held(c))
        return false;
    c->reply.type = CLUSTER_REPLY_ERROR;
    c->reply.text = "TRYAGAIN This node cannot take a new epoch until the target of its migration has answered";
    c->reply.is_early = true;
    return true;
}

void command_wrong_arity(struct cluster *c, const char *name)
{
    command_error(c, "wrong number of arguments for 'cluster|%s' command", name);
}

void command_done(struct cluster *c)
{
    cluster_changed_durable(c);
    command_ok(c);
}

struct node *command_known_node(struct cluster *c, struct slice id)
{
    struct node *n = node_find_slice(c, id);

    if (n == NULL)
        command_error(c, "Unknown node %.*s", WORD(id));
    return n;
}
