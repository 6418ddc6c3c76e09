/*
 * command_reply.h - the arguments of a CLUSTER subcommand, and the replies that all of them share.
 */
#ifndef CAIRN_CLUSTER_COMMAND_REPLY_H
#define CAIRN_CLUSTER_COMMAND_REPLY_H

#include "cluster/model/core.h"

/* The arguments of "%.*s" for a client's word in an error. */
#define WORD(s) (int)((s).size < 128 ? (s).size : 128), (const char *)(s).data

struct words {
    size_t count;
    const struct slice *at;
};

void command_ok(struct cluster *c);
void command_error(struct cluster *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
void command_wrong_arity(struct cluster *c, const char *name);

/* Replies OK, and makes the command's changes durable before that reply leaves. */
void command_done(struct cluster *c);

/* Returns NULL, and replies with an error, if no node has this id. */
struct node *command_known_node(struct cluster *c, struct slice id);

#endif
