/*
 * call.h - what a command function gets: its words, a transaction, a place for the reply.
 *
 * A command parses its words, calls the type, writes one reply. It never sees a connection, a commit or a clock.
 * It returns OK after exactly one reply; ERR_REPLIED after an error reply of its own (reply_error and friends return
 * it); ERR_COLD or ERR_BUSY with nothing written and nothing changed; any other error is turned into the RESP error
 * by the executor (server/run/errors.c).
 */
#ifndef CAIRN_SERVER_RUN_CALL_H
#define CAIRN_SERVER_RUN_CALL_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"
#include "engine/set/txn/txn.h"
#include "server/run/reply.h"

struct session; /* the client's state: server/run/session.h */
struct node;    /* the composed server: server/node/node.h */

/* How a blocked command is run again, and who waits for the same. */
struct wait_request {
    const struct slice *argv; /* in place of its words, as many; NULL: as they came. May lie in call.scratch */
    struct slice group;       /* who asks with the same command and group finds nothing either, if this one did not */
    bool alone;               /* what others find says nothing about this one */
    bool first_key_only;      /* the other key is a destination, whose changes cannot end the wait */
    msec_t retry_ms;          /* it also runs again at this Unix time, without a write to its keys; 0: never */
};

struct call {
    const struct command *command;
    size_t argc;
    const struct slice *argv; /* argv[0] is the name as sent; borrowed until the command returns */
    struct slice raw;         /* the request's bytes, or empty */
    struct txn *txn;          /* the keys' slots are locked; NULL for commands flagged COMMAND_NO_TXN */
    struct reply *reply;
    struct session *session;
    struct node *node;
    struct buf *scratch;      /* free for the command's use; empty at its start */
    lsn_t wait_for;           /* see call_wait_for */
    msec_t block_ms;          /* see call_block */
    bool null_bulk;           /* where nothing may block the reply is a null bulk string */
    struct wait_request wait; /* see call_block */
    struct executor *executor; /* server/run only */
};

/*
 * For a blocking command that found nothing on any of its keys, before it wrote or changed anything:
 * `return call_block(c, timeout_ms)`, 0 = for ever. The client then waits for its keys (those of the key
 * specifications) to be written and the command is run again, first come first served; at the end of the time, or at
 * once inside EXEC and scripts, the reply is a null array (inside EXEC a null string, if it sets null_bulk). What pops
 * must emit the non-blocking effect (LPOP ...).
 */
static inline enum err call_block(struct call *c, msec_t timeout_ms)
{
    c->block_ms = timeout_ms;
    return ERR_AGAIN;
}

/* For commands flagged COMMAND_NO_TXN that changed something: the reply waits for this log position. */
static inline void call_wait_for(struct call *c, lsn_t lsn)
{
    if (lsn > c->wait_for)
        c->wait_for = lsn;
}

/* Logs the first `count` words of the request as the effect on `o`. The command has its own name there, whatever rename-command says. */
void call_log_first_words(struct call *c, struct obj *o, size_t count);

/*
 * For a write that was admitted with no slot locked, once it has locked one: whether the node has since paused writes or become a replica.
 * The command must then return ERR_BUSY without a change. It starts again, and is held back or refused.
 */
bool call_is_overtaken(const struct call *c);

/*
 * For a command without keys that finds out while it runs that it has to write to the log. Checks it as a write, and makes its reply
 * wait for the commit. ERR_REPLIED, or ERR_BUSY while writes are paused. The command must return these without a change.
 */
enum err call_admit_write(struct call *c) WARN_UNUSED;

/* True while a client that has waited is served: then a key of another type is no error, the wait goes on. */
bool call_was_blocked(const struct call *c);

#endif
