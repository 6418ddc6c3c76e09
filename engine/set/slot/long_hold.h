/*
 * long_hold.h - notices that one command keeps a slot for long, as it does for a large key, so that the rest of the node can go on.
 *
 * The holder does nothing for this. The first thread that has to wait notes the time, and the end of a transaction clears that note. So a
 * slot that many short commands compete for is not held for long. See docs/internals/transactions.md, "Long commands".
 */
#ifndef CAIRN_ENGINE_SET_SLOT_LONG_HOLD_H
#define CAIRN_ENGINE_SET_SLOT_LONG_HOLD_H

#include <stdatomic.h>

#include "base/err.h"
#include "base/types.h"

enum {
    LONG_HOLD_MS = 500,
    LONG_HOLD_ROUNDS = 3, /* work that must finish gives way so often, and then waits: long commands may follow each other for ever */
};

struct set;

struct long_holds {
    atomic_uint threads;              /* set_client_threads */
    atomic_uint awaited;              /* slots that have a time below */
    atomic_uint clients;              /* transactions of clients that wait for a long hold */
    atomic_uint visitors;             /* threads that wait in slot_visit */
    atomic_uint roam_waits;           /* the owner of `roam` waits for a slot */
    atomic_uint walks;                /* between set_walk_begin and set_walk_end */
    atomic_uint recalls;              /* between recall_begin and recall_end */
    atomic_bool recalls_all;          /* recall_for_good */
    _Atomic msec_t awaited_ms[SLOTS]; /* on the steady clock; 0: nobody has waited for the present holder */
};

/* The caller has waited for the slot in vain. */
void long_hold_note(struct set *s, slot_t slot);

/* The caller has just got the slot, or is about to release it. */
void long_hold_clear(struct set *s, slot_t slot);

bool long_hold_is(struct set *s, slot_t slot);

/* So many transactions of clients, and so many walks, may wait on a thread. The others are held back. */
unsigned long_hold_waiters_max(struct set *s);

/* Locks the slot. With gives_way, it returns false instead as soon as the slot is known to be held for long. */
bool slot_lock_or_give_way(struct set *s, slot_t slot, bool gives_way) WARN_UNUSED;

/* Locks a slot that is free soon, and returns it. Any slot keeps the databases and their column families from being replaced. */
slot_t slot_lock_any(struct set *s) WARN_UNUSED;

/* Waits until the present holder has released the slot. The caller holds no slot. */
void long_hold_await(struct set *s, slot_t slot);

/* The number of threads on which commands of clients may wait. Only a part of them is used to wait for long commands. */
void set_client_threads(struct set *s, unsigned count);

/*
 * Around a client's command that calls set_scan or the like, on a thread that may wait. False: so many of them are waiting for slots that
 * further ones would use up the threads, and the client has to try again later.
 */
bool set_walk_begin(struct set *s) WARN_UNUSED;
void set_walk_end(struct set *s);

/* A recall takes slots back from long reads (txn/recall.h). Any thread may call these. They do not wait, and recalls may overlap. */
void recall_begin(struct set *s);
void recall_end(struct set *s);
bool recall_is_on(struct set *s);

/* Begins the recall of a shutdown. It never ends, and also stops the reads that nobody waits for. */
void recall_for_good(struct set *s);

#endif
