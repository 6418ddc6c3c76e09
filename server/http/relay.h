/*
 * relay.h - commands of a web page to a node of the cluster, as a client sends them, and the replies as they come.
 */
#ifndef CAIRN_SERVER_HTTP_RELAY_H
#define CAIRN_SERVER_HTTP_RELAY_H

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

struct node;
struct workers;

enum { RELAY_BYTES_MAX = 64 << 20 };

struct relay {
    struct node *node;
    struct workers *workers;
    struct slice to;             /* a node's id; empty: this one */
    bool signed_in;              /* as this user; else as nodes log in at each other */
    struct slice user, password;
    struct slice commands;       /* whole requests; without a user, the caller allows only those that show the cluster */
    size_t count;                /* how many */
    msec_t timeout_ms;           /* for each step: the connection, a write, a read */
    size_t reply_bytes_max;      /* of all replies together; at most RELAY_BYTES_MAX */
};

/*
 * Replies in RESP3, one for each command. ERR_NOT_FOUND: no such node; ERR_INVALID: the login was refused; ERR_AGAIN: no answer within
 * the time; ERR_TOO_BIG: the replies exceed their limit; ERR_IO, ERR_PROTOCOL: no connection, or no sense. All with a text.
 */
enum err relay_run(const struct relay *r, struct buf *replies) WARN_UNUSED;

#endif
