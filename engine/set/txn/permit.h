/*
 * permit.h - admission control: only a few transactions at a time may work with much memory. See docs/internals/memory.md.
 *
 * bounds.h limits the memory of one transaction, but a node has dozens of threads. A transaction therefore needs a permit as soon as its
 * work outgrows a small allowance. It keeps the permit until it ends.
 */
#ifndef CAIRN_ENGINE_SET_TXN_PERMIT_H
#define CAIRN_ENGINE_SET_TXN_PERMIT_H

#include "base/err.h"

#include <stddef.h>
#include <stdint.h>

struct set;
struct txn;

enum permit { PERMIT_NONE, PERMIT_MEDIUM, PERMIT_LARGE, PERMIT_SIZES };

enum {
    PERMITS_MEDIUM = 4,
    PERMITS_LARGE = 1,
    PERMIT_FROM_BYTES = 64 << 10, /* the least allowance */
};

struct permit_options {
    bool applies;     /* false: the transaction needs no permits, as those of replication and recovery */
    bool writes;      /* it is also deferred while writers wait for the disk */
    bool runs_once;   /* txn_permit_run_once */
    uint8_t reserved; /* enum permit: what set_permit_reserve has reserved for it */
};

/* The most that a transaction may work with without a permit. */
size_t txn_allowance_bytes(const struct txn *t);

enum err txn_permit_claim(struct txn *t, uint64_t bytes) WARN_UNUSED; /* for txn_permit */

/*
 * The command is about to work with so many bytes in all. If no permit is free, a transaction that has changed nothing is deferred with
 * ERR_BUSY: the caller ends it, reserves txn_permit_wanted and runs it again. Any other transaction waits here, and gets OK.
 */
WARN_UNUSED static inline enum err txn_permit(struct txn *t, uint64_t bytes)
{
    return __builtin_expect(bytes > PERMIT_FROM_BYTES, 0) ? txn_permit_claim(t, bytes) : OK;
}

/* The transaction does something outside the data that must not be repeated. It is never deferred from now on. */
void txn_permit_run_once(struct txn *t);

/* The permit for which the last transaction was deferred, or PERMIT_NONE. */
enum permit txn_permit_wanted(const struct txn *t);

/* The permit that work of this size needs. */
enum permit set_permit_for(struct set *s, uint64_t bytes);

/* Waits until a permit is free, and keeps new transactions from taking it until the second call. No slot may be locked. */
void set_permit_reserve(struct set *s, enum permit size);
void set_permit_unreserve(struct set *s, enum permit size);

/* How often a transaction was deferred or had to wait. */
uint64_t set_permit_waits(struct set *s);

#endif
