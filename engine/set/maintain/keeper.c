/*
 * keeper.c - the background thread: keys whose time has come (expiry.c), the average time to live, the reaper (reaper.c),
 * rank counts of older sorted sets (rank_build.c), eviction after the budget fell (sweep.c).
 *
 * A cycle uses a fifth of the thread's time. While more expires than that is enough for, expiry takes three quarters: keys that come
 * faster than they go would fill the disk. The same holds for the reaper. Eviction adds up to SWEEP_US to a cycle.
 */
#include "base/clock.h"
#include "engine/set/maintain/maintain_priv.h"
#include "engine/set/writer/quiet.h"
#include "engine/store/files.h"

enum {
    CYCLE_MS = 20,
    IDLE_CYCLE_US = 1000, /* a shorter cycle had no work left over */
    EXPIRE_US = 5000,
    EXPIRE_BEHIND_US = 60000,
    SWEEP_US = 10000,
    RANK_BUILD_US = 10000,
    TTL_CYCLES = 5,        /* so often are the time to live and the store looked at */
    TTL_SLOTS = 32,        /* looked at in a cycle */
    TTL_CELLS_MAX = 256,
    TTL_SAMPLES = 20,
    BACKLOG_MS = 1000,
    BACKLOG_DELAY_US_MIN = 50,
    BACKLOG_DELAY_US_MAX = 800,
};

/* ---- The average time to live ---- */

/* Some keys of a slot; false if it is in use. */
static bool ttl_sample(struct set *s, struct space *space, slot_t number, msec_t now_ms, msec_t *sum, unsigned *count)
{
    struct table *table = &space->slots[number].table;

    if (!lock_table_try(&s->locks, number))
        return false;
    for (uint32_t i = 0; i < table->capacity && i < TTL_CELLS_MAX && *count < TTL_SAMPLES; i++) {
        const struct obj *o = table_at(table, i);

        if (o != NULL && (o->state & STATE_TOMB) == 0 && o->expire_ms > now_ms) {
            *sum += o->expire_ms - now_ms;
            ++*count;
        }
    }
    lock_table_unlock(&s->locks, number);
    return true;
}

/* As in Redis a running average, to which each cycle's sample adds a fiftieth. */
static void ttl_cycle(struct set *s)
{
    msec_t now_ms = clock_ms(CLOCK_REALTIME);
    struct space *space;

    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;) {
        unsigned count = 0, slots = 0, number = (unsigned)(rng_next(txn_rng(s->maintenance->keeper_txn)) % SLOTS);
        msec_t sum = 0, before;

        if (atomic_load_explicit(&space->expires, memory_order_relaxed) == 0)
            continue;
        for (; slots < TTL_SLOTS && count < TTL_SAMPLES && (number = slot_bits_next(&space->loaded, number)) < SLOTS; slots++)
            (void)ttl_sample(s, space, (slot_t)number++, now_ms, &sum, &count);
        for (number = 0; count == 0 && (number = slot_bits_next(&space->loaded, number)) < SLOTS; number++) /* few keys: look for one */
            (void)ttl_sample(s, space, (slot_t)number, now_ms, &sum, &count);
        before = atomic_load(&space->average_ttl_ms);
        if (count > 0)
            atomic_store(&space->average_ttl_ms, before == 0 ? sum / count : before / 50 * 49 + sum / count / 50);
    }
}

/* ---- Keys that come faster than they expire ---- */

struct backlog {
    msec_t since_ms;
    uint64_t expires; /* keys with an expiry, then */
    bool caught_up;   /* at some time since then */
    unsigned delay_us;
};

/* Writers are slowed down while expiry stays behind and the keys with an expiry still get more. A mass expiry alone delays nobody. */
static void backlog_look(struct set *s, struct backlog *b, bool caught_up)
{
    struct backlog next = {.since_ms = clock_steady_ms()};
    struct space *space;

    b->caught_up |= caught_up;
    if (next.since_ms - b->since_ms < BACKLOG_MS)
        return;
    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;)
        next.expires += atomic_load(&space->expires);
    if (!b->caught_up && b->since_ms != 0 && next.expires > b->expires)
        next.delay_us = b->delay_us == 0 ? BACKLOG_DELAY_US_MIN : b->delay_us < BACKLOG_DELAY_US_MAX ? 2 * b->delay_us : b->delay_us;
    else if (!b->caught_up) /* a small delay stays until the backlog is gone */
        next.delay_us = b->delay_us > 2 * BACKLOG_DELAY_US_MIN ? b->delay_us / 2 : b->delay_us;
    *b = next;
}

void keeper_run(void *set)
{
    struct set *s = set;
    struct reaper reaper = {.caught_up_ms = clock_steady_ms()};
    struct expiry expiry = {0};
    struct backlog backlog = {0};
    struct quiet quiet = {0};
    int64_t expire_us = EXPIRE_US;
    bool idle = false;

    reaper_find(s);
    for (unsigned cycle = 0; !s->stopping; cycle++) {
        int64_t began_us = clock_us(CLOCK_MONOTONIC);

        if (atomic_load(&s->maintenance->expire_enabled) && set_may_remove_keys(s))
            expire_us = expiry_cycle(s, &expiry, clock_us(CLOCK_MONOTONIC) + expire_us) ? EXPIRE_US : EXPIRE_BEHIND_US;
        else
            expire_us = EXPIRE_US;
        backlog_look(s, &backlog, expire_us == EXPIRE_US);
        if (cycle % TTL_CYCLES == 0 || (idle && atomic_load(&writer_of(s)->pressure.delay_us) != 0)) {
            pressure_measure(s, backlog.delay_us);
            ttl_cycle(s);
        }
        if (atomic_exchange(&s->databases.garbage_wanted, false))
            reaper_find(s);
        reaper_cycle(s, &reaper);
        store_files_tidy(s->store);
        rank_build_cycle(s, clock_us(CLOCK_MONOTONIC) + RANK_BUILD_US);
        if (!sweep_cycle(txn_account_of(s->maintenance->keeper_txn), clock_us(CLOCK_MONOTONIC) + SWEEP_US))
            set_wake_writer(s);
        idle =
            quiet_look(&quiet, s) && atomic_load(&cache_of(s)->sweep.cycles) == 0 && clock_us(CLOCK_MONOTONIC) - began_us < IDLE_CYCLE_US;
        (void)background_sleep(&s->maintenance->keeper, idle ? QUIET_NAP_MS : CYCLE_MS);
    }
    buf_free(&reaper.behind);
}
