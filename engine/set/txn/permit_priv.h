/*
 * permit_priv.h - the state of the permits (permit.h), and what the rest of the working set calls.
 */
#ifndef CAIRN_ENGINE_SET_TXN_PERMIT_PRIV_H
#define CAIRN_ENGINE_SET_TXN_PERMIT_PRIV_H

#include "base/types.h"
#include "engine/set/txn/permit.h"

#include <pthread.h>
#include <stdatomic.h>

struct cursor;

struct permit_count {
    unsigned held, reserved, waiting;
    msec_t admitted_ms; /* when a free one was last taken, or a thread stopped waiting */
};

struct permits {
    pthread_mutex_t lock; /* guards the counts; a leaf */
    pthread_cond_t released;
    struct permit_count counts[PERMIT_SIZES];
    atomic_uint_fast64_t waits;
};

void permits_init(struct permits *p);

/* As txn_permit, for a place where the command cannot be deferred. */
void permit_await(struct txn *t, uint64_t bytes);

/* Makes the transaction await a permit before this cursor of its own reads long blocks. */
void permit_watch_cursor(struct txn *t, struct cursor *c);

/* The same around one point read. */
void permit_watch_lookup(struct txn *t, bool on);

/* Gives the transaction's permit back, if it has one. */
void permit_release(struct txn *t);

#endif
