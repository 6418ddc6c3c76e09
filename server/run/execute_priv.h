/*
 * execute_priv.h - what the parts of execute.h ask of each other.
 */
#ifndef CAIRN_SERVER_RUN_EXECUTE_PRIV_H
#define CAIRN_SERVER_RUN_EXECUTE_PRIV_H

#include "server/node/node.h"
#include "server/run/execute.h"

/* Whether the commit gate lets the session touch data. If so, the session has the era for its reply. OK, ERR_REPLIED. */
enum err execute_take_ticket(struct session *s, struct reply *reply) WARN_UNUSED;

/* The route has refused a command with the error that begins at `mark`: takes a ticket if that error shows data. ERR_REPLIED. */
enum err execute_misrouted(struct session *s, struct reply *reply, size_t mark);

/* execute_route, execute_admit and, for a command that touches data, execute_take_ticket. OK, ERR_REPLIED, ERR_COLD. */
enum err execute_gates(struct executor *x, struct session *s, const struct command *command, const struct slice *argv,
                       size_t argc, struct txn *txn, struct reply *reply) WARN_UNUSED;

/* The command was refused with the error in the reply: counted; an open MULTI fails. command: NULL if there is none. */
void execute_rejected(struct executor *x, struct session *s, const struct command *command, const struct reply *reply);

/* The words of the i-th queued command. They are valid until the next call. */
const struct slice *execute_words(struct executor *x, const struct multi *m, size_t i);

/* What a RESP2 client with subscriptions may still say. */
bool execute_allowed_when_subscribed(const struct command *c);

/* In transaction.c: the error that stands in the reply from `mark` on becomes EXEC's answer, EXECABORT. ERR_REPLIED. */
enum err transaction_abort(struct call *c, size_t mark);

#endif
