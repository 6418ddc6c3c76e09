/*
 * introduction.h - reads the master's replies to AUTH and PROXY CLIENT, with which a node introduces a client.
 */
#ifndef CAIRN_SERVER_PROXY_INTRODUCTION_H
#define CAIRN_SERVER_PROXY_INTRODUCTION_H

#include "base/buf.h"

enum { INTRODUCTION_BYTES_MAX = 1024 };

enum introduction {
    INTRODUCTION_INCOMPLETE,
    INTRODUCTION_ACCEPTED,       /* the connection has lost the node's rights, so the client's bytes may pass */
    INTRODUCTION_NOT_MASTER,     /* the peer is not the master of that term, or not yet */
    INTRODUCTION_OLDER_MASTER,   /* it does not know the last argument, which is this node's ID */
    INTRODUCTION_CLIENT_REFUSED, /* by maxclients or protected mode; the client may see the error */
    INTRODUCTION_NODE_REFUSED,   /* the login has failed, or the replies make no sense; the error is for the log */
};

/* Judges all that the master has sent. `logs_in`: AUTH was sent first. *error borrows the error of a refusal, without its dash. */
enum introduction introduction_judge(const struct buf *replies, bool logs_in, struct slice *error);

#endif
