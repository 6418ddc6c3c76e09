/*
 * writer.c - the thread that has changed objects drained (drain.c), flushes the memtables and moves the floor. Between its passes it
 * prunes expiry hints (hint_pruner.c).
 *
 * (1) The store never runs ahead of the journal: a record lands only after the journal is synced through it, and
 *     memtables are switched only under the gate, with the journal synced through its tail.
 * (2) A pass visits every slot that has changed (slot_changed). The floor it writes is the journal's tail from before its first
 *     visit, lowered to the oldest frame in the making at that time. It goes into a batch after the last piece and never falls.
 * (3) New keys change the counts of nearly all slots, and with little memory these rows would outnumber the objects of a pass. So a pass
 *     that follows closely on the last saved floor writes neither counts nor floor, and its slots stay marked as changed.
 * (4) A pass leaves out a slot that is held for long, and then keeps the floor. It is repeated when that slot is free. Until then, other
 *     slots are written whenever memory requires it.
 */
#include "engine/set/writer/flight.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "engine/set/writer/hint_pruner.h"
#include "engine/set/writer/quiet.h"
#include "engine/set/writer/replay_cost.h"
#include "engine/set/writer/settle.h"
#include "engine/set/writer/transfer.h"
#include "engine/set/writer/writer_priv.h"
#include "engine/store/damage.h"

#include <stdlib.h>
#include <time.h>

enum {
    FLOOR_PASSES = 4,           /* the floor is saved when the log has grown by so many times what may be dirty, */
    FLOOR_BYTES_MAX = 32 << 20, /* or by this much */
    IDLE_DRAIN_MS = 2000,
    NEARLY_FULL_PART = 8, /* of the budget, that is still free */
    OVERFULL_PART = 32,   /* of the budget, by which it is exceeded when eviction does not find enough */
    REST_MS = 1000,       /* without a pass */
    LOOK_MS = 20,         /* between two looks whether a pass is due */
    BUSY_LOOK_MS = 100,   /* the same while a slot is held for long */
    EMPTY_PASS_REST_MS = 5,
    MEMTABLE_ROW_BYTES = 24, /* what a row takes there beyond its size in a batch */
};

struct writer_thread {
    struct background background;
    uint64_t log_bytes_max;
    atomic_bool serving;  /* replay has ended */
    pthread_mutex_t lock; /* guards changes of the rest; a leaf */
    pthread_cond_t landed;
    atomic_uint_fast64_t passes_wanted, passes_done;
    bool in_air;
};

static struct writer_thread *thread_of(const struct set *s)
{
    return writer_of(s)->thread;
}

/* ---- Waiting for the writer ---- */

void set_wake_writer(struct set *s)
{
    background_wake(&thread_of(s)->background);
}

/* A pass that fails ends the process, so there is no error to return. */
enum err set_drain(struct set *s)
{
    struct writer_thread *w = thread_of(s);
    uint64_t mine;

    pthread_mutex_lock(&w->lock);
    mine = ++w->passes_wanted;
    set_wake_writer(s);
    while (w->passes_done < mine && !s->stopping)
        pthread_cond_wait(&w->landed, &w->lock);
    pthread_mutex_unlock(&w->lock);
    return OK;
}

static bool pass_is_wanted(struct set *s)
{
    return thread_of(s)->passes_wanted > thread_of(s)->passes_done;
}

void writer_set_in_air(struct set *s, bool in_air)
{
    struct writer_thread *w = thread_of(s);

    pthread_mutex_lock(&w->lock);
    w->in_air = in_air;
    if (!in_air)
        pthread_cond_broadcast(&w->landed);
    pthread_mutex_unlock(&w->lock);
}

/* The writer holds older copies: those must be in the store before the caller's. */
void wait_landed(struct set *s)
{
    struct writer_thread *w = thread_of(s);

    pthread_mutex_lock(&w->lock);
    while (w->in_air)
        pthread_cond_wait(&w->landed, &w->lock);
    pthread_mutex_unlock(&w->lock);
}

/* ---- Chunks ---- */

static lsn_t position_now(struct set *s)
{
    lsn_t replaying = atomic_load(&s->replaying);

    return replaying != 0 ? replaying : set_log_tail(s);
}

void writer_note_chunk(struct set *s, size_t bytes)
{
    if (atomic_fetch_add_explicit(&drain_of(s)->chunk_bytes, bytes, memory_order_relaxed) == 0)
        atomic_store(&drain_of(s)->chunks_since, position_now(s));
}

/* The writer calls this between its passes, so the grace lasts while the chunks are being written. */
static void chunk_grace_update(struct set *s)
{
    uint64_t bytes = atomic_load(&drain_of(s)->chunk_bytes), since = atomic_load(&drain_of(s)->chunks_since);
    uint64_t logged = bytes > 0 ? position_now(s) - since : 0;

    atomic_store(&writer_of(s)->chunk_grace, bytes > logged ? bytes - logged : 0);
}

/* ---- Floor, flush ---- */

/*
 * A transaction that has landed rows keeps the gate up to its end, and may wait for a slot (txn_cover) whose owner waits here behind
 * the writer: so this one lets others pass from time to time.
 */
static void gate_write(struct set *s)
{
    enum { PATIENCE_MS = 50 };

    for (;;) {
        const struct timespec until = lock_deadline(PATIENCE_MS);

        if (pthread_rwlock_timedwrlock(&writer_of(s)->gate, &until) == 0)
            return;
        clock_nap_ms(1);
    }
}

/* Every effect below this is either in a dirty object's past or will be marked dirty before its lock is released. */
static lsn_t floor_now(struct set *s)
{
    lsn_t floor = set_log_tail(s) + 1;
    lsn_t active = account_totals(s).active_since; /* must be read after the tail */

    if (active < floor)
        floor = active;
    if (s->replaying != 0 && s->replaying < floor)
        floor = s->replaying;
    return floor;
}

/* Switches the memtables with the journal synced through everything in them, and waits for the files. */
enum err writer_flush(struct set *s)
{
    enum err e = set_log_sync(s);

    if (e != OK)
        return e;
    gate_write(s);
    atomic_store(&drain_of(s)->batch_unflushed, false);
    atomic_store(&writer_of(s)->unflushed_bytes, 0);
    e = set_log_sync(s);
    if (e == OK)
        e = store_flush_begin(s->store);
    pthread_rwlock_unlock(&writer_of(s)->gate);
    return e == OK ? store_flush_await(s->store) : e;
}

enum err set_flush_memtables(struct set *s)
{
    enum err e;

    pass_lock(s);
    e = writer_flush(s);
    pass_unlock(s);
    return e;
}

enum err set_flush_memtable(struct set *s, unsigned db)
{
    enum err e = OK;

    pass_lock(s);
    gate_write(s);
    if (set_space(s, db) != NULL && (e = set_log_sync(s)) == OK)
        e = store_flush_family(s->store, set_family(s, set_space(s, db)));
    pthread_rwlock_unlock(&writer_of(s)->gate);
    pass_unlock(s);
    return e;
}

void writer_count_unflushed(struct set *s, struct batch *b)
{
    atomic_fetch_add(&writer_of(s)->unflushed_bytes, batch_bytes(b) + batch_count(b) * MEMTABLE_ROW_BYTES);
}

bool writer_must_flush(struct set *s)
{
    return atomic_load(&writer_of(s)->unflushed_bytes) > flight_memtable_bytes_max(s);
}

static bool memtables_are_full(struct set *s)
{
    return writer_must_flush(s) || store_memtable_bytes(s->store) > flight_memtable_bytes_max(s);
}

static bool flush_due(struct set *s, lsn_t floor)
{
    lsn_t persisted = atomic_load(&s->databases.floor);

    return memtables_are_full(s) || (floor > persisted && floor - persisted > thread_of(s)->log_bytes_max / 2);
}

/* Everything below the floor is in memtables, or on disk. */
static enum err floor_raise(struct set *s, lsn_t floor)
{
    TRY(writer_flush(s));
    if (floor == atomic_load(&s->databases.floor))
        return OK;
    TRY(set_floor_save(s, floor)); /* for the databases that did not change, too */
    atomic_store(&s->databases.floor, floor);
    s->journal->trim(s->journal->context, floor);
    return OK;
}

static uint64_t dirty_bytes(struct set *s)
{
    int64_t bytes = atomic_load(&cache_of(s)->dirty_bytes);

    return bytes > 0 ? (uint64_t)bytes : 0;
}

enum pass_kind {
    PASS_OBJECTS, /* writes the dirty objects only, rule (3) */
    PASS_FLOOR,   /* also the counts and the floor */
    PASS_DURABLE, /* and flushes them */
};

static enum err pass_held(struct set *s, enum pass_kind kind, bool locked)
{
    struct space *space;
    lsn_t floor;
    enum err e = OK;
    bool large = drain_is_large(s);
    uint64_t work_ns = atomic_load(&drain_of(s)->work_ns);
    lsn_t old_floor = atomic_load(&s->databases.floor);

    /*
     * A piece that overlaps the memtable cannot be ingested, and as a batch it takes three times its size in memory. So the rows of big
     * collections and the small last piece of the previous pass are flushed first.
     */
    if (large && (store_memtable_bytes(s->store) > (1 << 20) || atomic_load(&drain_of(s)->batch_unflushed)))
        e = writer_flush(s);
    if (e == OK && !locked)
        e = parcels_deliver_all(s);
    floor = floor_now(s);
    if (floor < atomic_load(&s->databases.floor))
        floor = atomic_load(&s->databases.floor);
    atomic_store(&drain_of(s)->chunk_bytes, 0);
    atomic_fetch_add(&drain_of(s)->written_bytes, dirty_bytes(s));
    drain_of(s)->flight->without_counts = kind == PASS_OBJECTS;
    drain_of(s)->flight->of_large_pass = large;
    for (unsigned i = 0, db; e == OK && (space = set_space_next(s, &i, &db)) != NULL;)
        if (slot_bits_next(&space->changed, 0) < SLOTS)
            e = drain_space(s, space, floor, locked);
    drain_of(s)->flight->without_counts = drain_of(s)->flight->of_large_pass = false;
    if (drain_of(s)->hold_floor)
        floor = atomic_load(&s->databases.floor);
    drain_of(s)->hold_floor = false;
    if (e == OK && (kind == PASS_DURABLE || flush_due(s, floor)))
        e = kind == PASS_OBJECTS ? writer_flush(s) : floor_raise(s, floor);
    if (atomic_load(&s->databases.floor) != old_floor) {
        atomic_fetch_sub(&drain_of(s)->work_ns, work_ns);
        atomic_store(&drain_of(s)->written_bytes, 0);
    }
    if (atomic_load(&cache_of(s)->dirty_bytes) <= dirty_limit(s))
        atomic_store(&writer_of(s)->pressure.dirty_grace, 0);
    atomic_fetch_add(&drain_of(s)->drains, 1);
    return e;
}

enum err writer_pass_held(struct set *s, bool flush_always, bool locked)
{
    return pass_held(s, flush_always ? PASS_DURABLE : PASS_FLOOR, locked);
}

/* *busy: a slot that was left out or could not be settled; SLOTS: none. */
static enum err pass_giving_way(struct set *s, enum pass_kind kind, unsigned *busy)
{
    enum err e;

    drain_of(s)->flight->gives_way = true;
    drain_of(s)->flight->busy_slot = SLOTS;
    e = pass_held(s, kind, false);
    drain_of(s)->flight->gives_way = false;
    *busy = settle_aside_slot(s) < SLOTS ? settle_aside_slot(s) : drain_of(s)->flight->busy_slot;
    return e;
}

/* Waits a moment for the slot, and returns whether it was free. Others may have `pass` meanwhile, unless objects are set aside. */
static bool look_at_busy(struct set *s, slot_t busy)
{
    bool keeps_pass, was_free;

    settle_aside_of_free_slots(s);
    keeps_pass = settle_aside_slot(s) < SLOTS;
    if (!keeps_pass)
        pass_unlock(s);
    if ((was_free = slot_visit_within(s, busy, BUSY_LOOK_MS))) {
        long_hold_clear(s, busy);
        if (keeps_pass)
            settle_aside(s, busy);
        slot_leave(s, busy);
    }
    if (!keeps_pass)
        pass_lock(s);
    return was_free;
}

/* Rule (4). *is_complete: it has left nothing out. Otherwise the slot that was in its way has been released since. */
static enum err pass_round(struct set *s, enum pass_kind kind, bool *is_complete)
{
    unsigned busy, other;

    TRY(pass_giving_way(s, kind, &busy));
    *is_complete = busy == SLOTS;
    while (!*is_complete && !look_at_busy(s, (slot_t)busy))
        if (atomic_load(&cache_of(s)->dirty_bytes) > dirty_limit(s) || memtables_are_full(s))
            TRY(pass_giving_way(s, PASS_OBJECTS, &other));
    return OK;
}

static enum err pass_in_rounds(struct set *s, enum pass_kind kind)
{
    bool is_complete = false;
    enum err e = OK;

    for (unsigned round = 0; round < LONG_HOLD_ROUNDS && e == OK && !is_complete; round++)
        e = pass_round(s, kind, &is_complete);
    for (unsigned slot; (slot = settle_aside_slot(s)) < SLOTS;) {
        lock_table_lock(&s->locks, slot);
        settle_aside(s, (slot_t)slot);
        lock_table_unlock(&s->locks, slot);
    }
    return e == OK && !is_complete ? pass_held(s, kind, false) : e;
}

enum err writer_pass_in_rounds(struct set *s)
{
    return pass_in_rounds(s, PASS_DURABLE);
}

static enum err pass(struct set *s, enum pass_kind kind, bool with_transfers)
{
    enum err e;

    pass_lock(s);
    if (with_transfers)
        transfers_complete(s, false);
    e = pass_in_rounds(s, kind);
    pass_unlock(s);
    return e;
}

enum err writer_pass(struct set *s, bool flush_always)
{
    return pass(s, flush_always ? PASS_DURABLE : PASS_FLOOR, true);
}

/* ---- The thread ---- */

/* The kind of a pass that nobody has asked for. Postponed counts are flushed, so that the floor rises and the next can be postponed. */
static enum pass_kind kind_due(struct set *s, enum pass_kind previous)
{
    uint64_t bytes = set_log_tail(s) + 1 - atomic_load(&s->databases.floor);

    if (atomic_load(&s->replaying) == 0 && bytes < FLOOR_BYTES_MAX && bytes < FLOOR_PASSES * atomic_load(&writer_of(s)->dirty_bytes_max) &&
        bytes < thread_of(s)->log_bytes_max / 2 && !transfers_exist(s))
        return PASS_OBJECTS;
    return previous == PASS_OBJECTS ? PASS_DURABLE : PASS_FLOOR;
}

/*
 * Only clean objects can make room for those that reads bring in. A quiet node does not wait until the room is needed. On a busy one,
 * eviction keeps the objects close to their budget, a little above or below. Passes at such times would write small files, and each of
 * these brings the next compaction as much nearer as a large one.
 */
static bool needs_room(struct set *s, bool quiet)
{
    int64_t budget = (int64_t)atomic_load(&cache_of(s)->budget_bytes), bytes = atomic_load(&cache_of(s)->bytes);

    return quiet ? bytes > budget - budget / NEARLY_FULL_PART : bytes > budget + budget / OVERFULL_PART;
}

/* quiet_looks: for so many looks in a row nothing was written. The store need not be asked each time then. */
static bool pass_due(struct set *s, uint64_t idle_ms, unsigned quiet_looks)
{
    lsn_t floor = atomic_load(&s->databases.floor);
    lsn_t tail = set_log_tail(s);

    if (pass_is_wanted(s))
        return true;
    if (atomic_load(&cache_of(s)->dirty_bytes) > dirty_limit(s))
        return true;
    /* What replay has not reached yet keeps the floor where it is, whatever is drained. */
    if (atomic_load(&s->replaying) == 0 && tail > floor && tail - floor > thread_of(s)->log_bytes_max)
        return true;
    /* Rows that transactions have written are not dirty objects, and RocksDB never flushes them by itself. */
    if (quiet_looks % QUIET_LOOKS == 0 ? memtables_are_full(s) : writer_must_flush(s))
        return true;
    return idle_ms >= IDLE_DRAIN_MS && atomic_load(&cache_of(s)->dirty_bytes) > 0 && needs_room(s, quiet_looks >= QUIET_LOOKS);
}

static bool replay_is_too_long(struct set *s, struct replay_limit *limit)
{
    lsn_t floor = atomic_load(&s->databases.floor), end = set_log_tail(s) + 1;
    const struct replay_cost cost = {.work_ns = atomic_load(&drain_of(s)->work_ns),
                                     .log_bytes = end > floor ? end - floor : 0,
                                     .changed_bytes = atomic_load(&drain_of(s)->written_bytes) + dirty_bytes(s)};

    return atomic_load(&s->replaying) == 0 && replay_limit_is_reached(limit, cost, clock_steady_ms());
}

/* The memory of the last pass goes back: up to 110 MB. */
static void rest(struct set *s)
{
    pass_lock(s);
    flight_rest(drain_of(s)->flight);
    atomic_store(&drain_of(s)->piece_capacity, 0);
    pass_unlock(s);
}

static void idle_add(struct set *s, uint64_t *idle_ms, msec_t more_ms)
{
    if (*idle_ms < REST_MS && *idle_ms + (uint64_t)more_ms >= REST_MS)
        rest(s);
    *idle_ms += (uint64_t)more_ms;
}

/* Parcels are written at once, without a pass over everything else. An error is met again by the next pass. */
static bool deliver(struct set *s)
{
    enum err e;

    pass_lock(s);
    e = parcels_deliver_all(s);
    pass_unlock(s);
    if (atomic_load(&writer_of(s)->parcels.count) > 0) /* a slot may be held for long, and others need `pass` too */
        clock_nap_ms(1);
    return e == OK;
}

static bool may_prune(struct set *s)
{
    return thread_of(s)->serving && !pass_is_wanted(s) && atomic_load(&s->replaying) == 0 && atomic_load(&writer_of(s)->parcels.count) == 0;
}

/* The changes of a long transaction make a pass due, but cannot be written before its commit. The commit wakes the writer if need be. */
static void rest_after_empty_pass(struct set *s)
{
    if (!pass_is_wanted(s))
        (void)background_wait(&thread_of(s)->background, EMPTY_PASS_REST_MS);
}

static void run(void *set)
{
    struct set *s = set;
    struct writer_thread *w = thread_of(s);
    struct quiet quiet = {0};
    struct replay_limit replay_limit = {.log_bytes_max = w->log_bytes_max, .looked_ms = clock_steady_ms()};
    bool shortens_replay = false;
    struct hint_pruner pruner = {0};
    msec_t prunes_until_ms = 0; /* even if the next pass is due, the pruner gets as much time as the last one took */
    enum pass_kind kind = PASS_FLOOR;
    uint64_t idle_ms = 0;
    unsigned quiet_looks = 0;

    while (!s->stopping) {
        bool resting = quiet_look(&quiet, s) && idle_ms >= REST_MS;
        bool due, asked;
        uint64_t wanted, drained;
        msec_t began_ms;

        writer_check(store_fatal_error(s->store)); /* a replica that waits for a full sync has no pass that would notice it */
        quiet_looks = resting ? quiet_looks + 1 : 0;
        chunk_grace_update(s);
        shortens_replay = shortens_replay || replay_is_too_long(s, &replay_limit);
        due = shortens_replay || pass_due(s, idle_ms, quiet_looks);
        if (transfers_are_due(s)) { /* a piece of a copy and a pass take turns */
            writer_check(transfers_step(s));
            idle_ms = 0;
            if (!due)
                continue;
        }
        if ((!due || clock_steady_ms() < prunes_until_ms) && may_prune(s) && hint_pruner_is_due(s, &pruner)) {
            began_ms = clock_steady_ms();
            hint_pruner_step(s, &pruner);
            idle_add(s, &idle_ms, clock_steady_ms() - began_ms);
            continue;
        }
        if (!due && atomic_load(&writer_of(s)->parcels.count) > 0) {
            if (deliver(s))
                continue;
        } else if (!due) {
            msec_t look_ms = resting ? QUIET_NAP_MS : LOOK_MS;

            (void)background_wait(&w->background, look_ms);
            idle_add(s, &idle_ms, look_ms);
            continue;
        }
        wanted = w->passes_wanted;
        asked = wanted > w->passes_done;
        kind = asked || shortens_replay ? PASS_DURABLE : kind_due(s, kind);
        shortens_replay = false;
        drained = atomic_load(&drain_of(s)->drained);
        began_ms = clock_steady_ms();
        writer_check(pass(s, kind, asked));
        prunes_until_ms = 2 * clock_steady_ms() - began_ms;
        idle_ms = 0;
        pthread_mutex_lock(&w->lock);
        w->passes_done = wanted;
        pthread_cond_broadcast(&w->landed);
        pthread_mutex_unlock(&w->lock);
        if (atomic_load(&drain_of(s)->drained) == drained)
            rest_after_empty_pass(s);
    }
    hint_pruner_fini(&pruner);
}

/* ---- Start, stop ---- */

void writer_init(struct set *s, struct writer_limits limits)
{
    struct writer *w = writer_of(s);
    pthread_rwlockattr_t attr;

    w->drain = xcalloc(1, sizeof *w->drain);
    w->thread = xcalloc(1, sizeof *w->thread);
    atomic_init(&w->dirty_bytes_max, limits.dirty_bytes_max);
    w->thread->log_bytes_max = limits.log_bytes_max;
    w->drain->flight = flight_new();
    pthread_rwlockattr_init(&attr);
    pthread_rwlockattr_setkind_np(&attr, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&w->gate, &attr);
    pthread_rwlockattr_destroy(&attr);
    pthread_mutex_init(&w->pass, NULL);
    pthread_mutex_init(&w->parcels.landing, NULL);
    pthread_mutex_init(&w->parcels.lock, NULL);
    pthread_mutex_init(&w->transfers.copying, NULL);
    pthread_mutex_init(&w->transfers.lock, NULL);
    pthread_mutex_init(&w->drain->aside.lock, NULL);
    pthread_mutex_init(&w->thread->lock, NULL);
    pthread_cond_init(&w->thread->landed, NULL);
}

void writer_start(struct set *s)
{
    check(background_start(&thread_of(s)->background, "set-writer", run, s) == OK);
}

void writer_end_replay(struct set *s)
{
    check(!thread_of(s)->serving);
    atomic_store(&writer_of(s)->pressure.dirty_grace, atomic_load(&cache_of(s)->dirty_bytes));
    set_replay_position(s, 0);
    pass_lock(s);
    transfers_complete(s, false); /* the node may have been started in cluster mode, where slots are dropped without regard to them */
    pass_unlock(s);
    thread_of(s)->serving = true;
}

void writer_join(struct set *s)
{
    struct writer_thread *w = thread_of(s);

    pthread_mutex_lock(&w->lock);
    pthread_cond_broadcast(&w->landed); /* the thinner may be in set_drain */
    pthread_mutex_unlock(&w->lock);
    background_stop(&w->background);
}

void writer_fini(struct set *s)
{
    parcels_discard(s);
    transfers_forget(s, NULL);
    flight_free(drain_of(s)->flight);
    free(drain_of(s));
    free(thread_of(s));
    pthread_rwlock_destroy(&writer_of(s)->gate);
}

struct writer_figures writer_figures(struct set *s)
{
    const struct drain *d = drain_of(s);

    return (struct writer_figures){d->drains, d->drained, d->ingests, d->batches, d->hints_pruned};
}
