/*
 * recall.h - takes slots back from long reads when a failover needs them.
 *
 * During a recall, a client's transaction gives up with ERR_BUSY if it has changed nothing and one of its slots is held for long
 * (long_hold.h). The executor keeps that request until the recall is over and then runs it again, so the client only notices the delay.
 */
#ifndef CAIRN_ENGINE_SET_TXN_RECALL_H
#define CAIRN_ENGINE_SET_TXN_RECALL_H

#include "engine/set/slot/long_hold.h"

struct txn;

/* Long work calls this between its steps. ERR_BUSY: end the transaction without a commit. */
enum err recall_check(struct txn *t) WARN_UNUSED;

/* For a transaction that could not run twice: the same, but only at a shutdown, after which nothing runs again. */
enum err recall_check_final(struct txn *t) WARN_UNUSED;

/* Whether a check has stopped the running transaction. */
bool recall_has_stopped(const struct txn *t);

#endif
