/*
 * pressure.c - writers wait when the disk cannot follow, readers never.
 *
 * (1) Two things may be behind: the writer, with what is dirty in memory or waits in the memtables, and RocksDB's compaction. RocksDB
 *     itself would stop every write to it, with slots locked; its own limits are off (engine/store/store.c).
 * (2) Only a thread that may wait does so, and with no slot locked. A worker serves readers too: its next commands that write go to a
 *     thread of the pool (set_pressed).
 * (3) The delay begins small, long before there is trouble, and doubles with each half of the files that begin a compaction.
 * (4) Expiry (keeper.c) and the reaper (reaper.c) add delays of their own when they cannot keep up.
 */
#include "engine/set/writer/writer_priv.h"

#include "base/clock.h"
#include "engine/set/writer/flight.h"
#include "engine/set/writer/write_delay.h"

enum {
    BEHIND_FROM = 300, /* percent of the files that begin a compaction */
    BEHIND_STEP = 50,
    DELAY_US = 100,
    DELAY_US_MAX = 100000,
    NAP_US_MIN = 2000, /* delays are added up: a nap for each change would take the processor time that compaction needs */
    FOLLOW_PART = 16,  /* one thread applies what all clients of a primary wrote */
    STALL_MS = 200,
    STALL_BYTES_PER_MS = 128,
    STALL_MS_MAX = 5000,
    EVICTOR_EXTRA_BYTES = 512 << 10,
};

void pressure_measure(struct set *s, unsigned least_us)
{
    unsigned behind = store_behind(s->store), delay = 0;

    if (behind >= BEHIND_FROM)
        for (delay = DELAY_US; behind >= BEHIND_FROM + BEHIND_STEP && delay < DELAY_US_MAX; behind -= BEHIND_STEP)
            delay *= 2;
    if (delay > DELAY_US_MAX)
        delay = DELAY_US_MAX;
    if (delay < least_us) /* expiry is behind (keeper.c) */
        delay = least_us;
    if (delay != 0)
        atomic_store(&writer_of(s)->pressure.exempt_bytes, WRITE_DELAY_EXEMPT_BYTES);
    if (delay != atomic_load_explicit(&writer_of(s)->pressure.delay_us, memory_order_relaxed))
        atomic_store(&writer_of(s)->pressure.delay_us, delay);
}

/* What may be dirty before writers wait. */
static int64_t dirty_most(struct set *s)
{
    int64_t wanted = dirty_limit(s), limit = wanted + atomic_load_explicit(&writer_of(s)->pressure.dirty_grace, memory_order_relaxed);
    int64_t rest = (int64_t)atomic_load_explicit(&cache_of(s)->budget_bytes, memory_order_relaxed) - wanted;

    if (limit < wanted + (wanted < rest / 2 ? wanted : rest / 2)) /* what is clean must keep room too */
        limit = wanted + (wanted < rest / 2 ? wanted : rest / 2);
    return limit;
}

/* A flush is due a little earlier, so that writers need not wait for each one to begin. */
static bool awaits_flush(struct set *s)
{
    uint64_t bytes = atomic_load_explicit(&writer_of(s)->unflushed_bytes, memory_order_relaxed);

    return bytes > 0 && bytes > flight_memtable_bytes_max(s) / 4 * 5;
}

static bool is_full(struct set *s)
{
    return atomic_load_explicit(&cache_of(s)->dirty_bytes, memory_order_relaxed) > dirty_most(s) || awaits_flush(s);
}

/* The evictor may go a little further. If it stopped together with the clients, they would wait for the writer and then for it. */
static bool must_stall(const struct account *a)
{
    int64_t extra = a->role == ACCOUNT_EVICTOR ? EVICTOR_EXTRA_BYTES : 0;

    return atomic_load_explicit(&cache_of(a->set)->dirty_bytes, memory_order_relaxed) > dirty_most(a->set) + extra || awaits_flush(a->set);
}

/* The wait is limited, because a long script may hold up the writer. A large change waits longer, or a slow disk would fill the memory. */
static size_t stall_ms_max(const struct finished_write *w)
{
    size_t ms = STALL_MS + w->bytes / STALL_BYTES_PER_MS;

    return ms < STALL_MS_MAX ? ms : STALL_MS_MAX;
}

bool set_pressed(struct set *s)
{
    if (__builtin_expect(!atomic_load_explicit(&writer_of(s)->pressure.pressed, memory_order_relaxed), 1))
        return false;
    if (atomic_load(&writer_of(s)->pressure.delay_us) != 0 || atomic_load(&writer_of(s)->pressure.element_delay_us) != 0 || is_full(s))
        return true;
    atomic_store(&writer_of(s)->pressure.pressed, false);
    return false;
}

static unsigned elements_delay_us(struct set *s, const struct finished_write *w)
{
    uint64_t us = w->elements * atomic_load_explicit(&writer_of(s)->pressure.element_delay_us, memory_order_relaxed);

    return us / 1000 < STALL_MS_MAX ? (unsigned)us : STALL_MS_MAX * 1000;
}

static void delay_write(struct account *a, const struct finished_write *w, unsigned unit_us)
{
    struct set *s = a->set;
    unsigned delay = write_delay_us(unit_us, (struct write_size){w->bytes, w->elements}, &writer_of(s)->pressure.exempt_bytes);

    delay = (delay + elements_delay_us(s, w)) / (w->follows ? FOLLOW_PART : 1);
    if (delay == 0)
        return;
    atomic_fetch_add_explicit(&writer_of(s)->pressure.delayed, 1, memory_order_relaxed);
    a->owed_us += delay;
    if (a->owed_us >= NAP_US_MIN) {
        clock_nap_us(a->owed_us);
        a->owed_us = 0;
    }
}

void pressure_wait(struct account *a, const struct finished_write *w)
{
    struct set *s = a->set;
    unsigned unit_us = atomic_load_explicit(&writer_of(s)->pressure.delay_us, memory_order_relaxed);
    bool full = is_full(s);

    if (w->elements > 0 && atomic_load_explicit(&writer_of(s)->pressure.elements_changed, memory_order_relaxed) > 0)
        atomic_fetch_add_explicit(&writer_of(s)->pressure.elements_changed, w->elements, memory_order_relaxed);
    if (__builtin_expect(unit_us == 0 && elements_delay_us(s, w) == 0 && !full, 1))
        return;
    if (full)
        set_wake_writer(s);
    if (!atomic_load_explicit(&writer_of(s)->pressure.pressed, memory_order_relaxed))
        atomic_store(&writer_of(s)->pressure.pressed, true);
    if (!w->may_wait)
        return;
    if (a->role == ACCOUNT_CLIENT) /* the keeper and the evictor make room */
        delay_write(a, w, unit_us);
    for (size_t i = 0; i < stall_ms_max(w) && must_stall(a); i++) {
        atomic_fetch_add_explicit(&writer_of(s)->pressure.stalls, 1, memory_order_relaxed);
        clock_nap_ms(1);
    }
}
