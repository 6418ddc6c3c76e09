/*
 * permit.c - hands out the permits for large work.
 *
 * A transaction that can no longer start again waits for its permit with its slots locked. These rules keep that from being a deadlock:
 *
 * (1) A permit is held only by a transaction that has its slots. One that has to wait for a further slot gives its permit back first.
 * (2) A transaction that holds `roam`, `pass` or the gate never waits, because the holder of a permit may need those. Nor does a worker.
 *     These take a permit although none is free.
 * (3) No transaction waits for a reservation, because its thread may itself be waiting for a slot or for the writer.
 * (4) The holder of a large permit never waits for a medium one.
 * (5) A script may run for ever. So when no permit has changed hands for PATIENCE_MS, one waiting thread goes ahead.
 */
#include "engine/set/txn/permit_priv.h"

#include "base/clock.h"
#include "base/thread.h"
#include "engine/set/txn/txn_priv.h"

enum {
    ALLOWANCE_PART = 512, /* of the memory for objects */
    MEDIUM_ALLOWANCES = 8,
    LOOK_MS = 100,
    PATIENCE_MS = 10000,
};

static const unsigned HELD_MAX[PERMIT_SIZES] = {[PERMIT_MEDIUM] = PERMITS_MEDIUM, [PERMIT_LARGE] = PERMITS_LARGE};

void permits_init(struct permits *p)
{
    pthread_mutex_init(&p->lock, NULL);
    thread_cond_init(&p->released);
}

/* ---- Sizes ---- */

static size_t allowance_bytes(struct set *s)
{
    uint64_t part = atomic_load_explicit(&cache_of(s)->budget_bytes, memory_order_relaxed) / ALLOWANCE_PART;

    return part > PERMIT_FROM_BYTES ? part : PERMIT_FROM_BYTES;
}

size_t txn_allowance_bytes(const struct txn *t)
{
    return allowance_bytes(t->set);
}

enum permit set_permit_for(struct set *s, uint64_t bytes)
{
    uint64_t allowance = allowance_bytes(s);

    if (bytes <= allowance)
        return PERMIT_NONE;
    return bytes <= MEDIUM_ALLOWANCES * allowance ? PERMIT_MEDIUM : PERMIT_LARGE;
}

/* ---- Under the lock ---- */

static bool is_taken(const struct permit_count *count, enum permit size, bool to_reserve)
{
    return count->held >= HELD_MAX[size] || (to_reserve && count->reserved >= HELD_MAX[size]);
}

/* t is NULL for a reservation. After a while it occupies its slots, so that their clients do not use up the threads by waiting too. */
static void wait_until_free(struct permits *p, enum permit size, struct txn *t)
{
    struct permit_count *count = &p->counts[size];
    bool occupies = t != NULL && t->locks.occupies == 0;
    msec_t began_ms = clock_steady_ms(), now_ms;

    atomic_fetch_add(&p->waits, 1);
    count->waiting++;
    for (now_ms = began_ms; is_taken(count, size, t == NULL) && now_ms < count->admitted_ms + PATIENCE_MS; now_ms = clock_steady_ms()) {
        if (occupies && now_ms >= began_ms + LOOK_MS)
            txn_occupy(t, TXN_OCCUPIES);
        (void)thread_wait_until(&p->released, &p->lock, now_ms + LOOK_MS);
    }
    if (occupies)
        txn_occupy(t, 0);
    count->waiting--;
    count->admitted_ms = now_ms;
}

/* Replaces the transaction's permit. Either may be PERMIT_NONE. */
static void exchange(struct permits *p, struct txn *t, enum permit size)
{
    if (t->memory.permit != PERMIT_NONE) {
        p->counts[t->memory.permit].held--;
        pthread_cond_broadcast(&p->released);
    }
    if (size != PERMIT_NONE && p->counts[size].held++ < HELD_MAX[size])
        p->counts[size].admitted_ms = clock_steady_ms();
    t->memory.permit = (uint8_t)size;
}

/* ---- Transactions ---- */

/* Rule (2), or its thread has already waited. */
static bool goes_ahead(const struct txn *t, enum permit size)
{
    return size <= t->options.permits.reserved || t->locks.roams || t->locks.stops_writer || t->locks.gate_held;
}

/* Returns false if the transaction is to be deferred. */
static bool take(struct txn *t, enum permit size, bool may_defer)
{
    enum permit reserved = (enum permit)t->options.permits.reserved;
    struct permits *p = &txns_of(t->set)->permits;
    const struct permit_count *count = &p->counts[size];
    bool is_deferred;

    pthread_mutex_lock(&p->lock);
    is_deferred = may_defer && count->held + count->reserved + count->waiting >= HELD_MAX[size];
    if (!is_deferred && count->held >= HELD_MAX[size]) {
        t->memory.is_surplus = true;
        if (t->options.may_wait && !goes_ahead(t, size))
            wait_until_free(p, size, t);
    }
    if (!is_deferred)
        exchange(p, t, size > reserved ? size : reserved);
    pthread_mutex_unlock(&p->lock);
    return !is_deferred;
}

static enum permit needed(const struct txn *t, uint64_t bytes)
{
    return t->options.permits.applies && t->open ? set_permit_for(t->set, bytes) : PERMIT_NONE;
}

/*
 * A writer waits for the disk only after its change, when it has given its permit back. So while writers wait, the large ones are deferred
 * even if a permit is free, and also those that have queued for one in order to read.
 */
enum err txn_permit_claim(struct txn *t, uint64_t bytes)
{
    enum permit size = needed(t, bytes);
    bool may_defer = txn_can_restart(t) && !t->options.permits.runs_once && !goes_ahead(t, size), is_new = size > t->memory.permit;
    bool meets_disk = may_defer && (is_new || t->memory.is_surplus) && t->options.permits.writes && set_pressed(t->set);

    if (bytes > t->memory.claimed_bytes)
        t->memory.claimed_bytes = bytes;
    if (!meets_disk && (!is_new || take(t, size, may_defer)))
        return OK;
    t->memory.permit_wanted = (uint8_t)size;
    return ERR_BUSY;
}

void permit_await(struct txn *t, uint64_t bytes)
{
    enum permit size = needed(t, bytes);

    if (size > t->memory.permit)
        (void)take(t, size, false);
}

static void on_long_read(void *txn, size_t bytes)
{
    struct txn *t = txn;

    t->memory.long_read_bytes += bytes;
    permit_await(t, t->memory.long_read_bytes);
}

void permit_watch_cursor(struct txn *t, struct cursor *c)
{
    cursor_announce_long_reads(c, t, on_long_read);
}

void permit_watch_lookup(struct txn *t, bool on)
{
    if (t->options.may_wait)
        store_announce_long_reads(t, on ? on_long_read : NULL);
}

void permit_release(struct txn *t)
{
    struct permits *p = &txns_of(t->set)->permits;

    if (t->memory.permit == PERMIT_NONE)
        return;
    pthread_mutex_lock(&p->lock);
    exchange(p, t, PERMIT_NONE);
    pthread_mutex_unlock(&p->lock);
}

void txn_permit_run_once(struct txn *t)
{
    t->options.permits.runs_once = true;
}

enum permit txn_permit_wanted(const struct txn *t)
{
    return (enum permit)t->memory.permit_wanted;
}

/* ---- Reservations ---- */

void set_permit_reserve(struct set *s, enum permit size)
{
    pthread_mutex_lock(&txns_of(s)->permits.lock);
    wait_until_free(&txns_of(s)->permits, size, NULL);
    txns_of(s)->permits.counts[size].reserved++;
    pthread_mutex_unlock(&txns_of(s)->permits.lock);
}

void set_permit_unreserve(struct set *s, enum permit size)
{
    pthread_mutex_lock(&txns_of(s)->permits.lock);
    txns_of(s)->permits.counts[size].reserved--;
    pthread_cond_broadcast(&txns_of(s)->permits.released);
    pthread_mutex_unlock(&txns_of(s)->permits.lock);
}

uint64_t set_permit_waits(struct set *s)
{
    return atomic_load(&txns_of(s)->permits.waits);
}
