/*
 * repl_apply_threads.c - the threads of a wave, and how link thread and lanes wait for each other.
 *
 *   link thread                                  lane
 *   begin     slots locked, given = wave   --->
 *             (parses ahead)                     loads its keys; the last lane: loaded = wave
 *                                                runs its commands, executed = wave
 *   finish    all executed; frames appended <---
 *             appended = wave              --->
 *                                                lands them, landed = wave
 *             all landed; slots unlocked   <---  leaves: frees, evicts
 *
 * (1) What a lane reads of a wave is written before `given`; what the link thread reads of a lane, before `executed`.
 * (2) Who waits looks a while, then sleeps: with fewer cores than threads looking only takes time from those who are waited for.
 * (3) A wave holds all values that it changes, and a command that has run cannot be taken back. So no command runs before all lanes have
 *     loaded their keys. A lane stops loading when it has its share of the memory, and the wave ends before its next command.
 * (4) The elements that commands read and change are not known beforehand. When one lane has too many, all stop. The wave then ends after
 *     the last command that any of them has run, and the link thread runs the ones before it that were left out.
 */
#include "server/replication/replica/repl_apply_threads.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/machine.h"
#include "base/spin.h"
#include "base/thread.h"
#include "engine/set/set.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/txn.h"
#include "server/replication/replica/repl_apply.h"
#include "server/replication/replica/replica_priv.h"
#include "server/run/access.h"

enum { LOOKS = 400, SLOT_WORDS = SLOTS / 64 };

/* ---- A number that grows, and who waits for it ---- */

struct progress {
    _Atomic uint64_t value;
    atomic_uint sleepers;
    pthread_mutex_t lock;
    pthread_cond_t moved;
};

static void progress_init(struct progress *p)
{
    pthread_mutex_init(&p->lock, NULL);
    pthread_cond_init(&p->moved, NULL);
}

static void progress_fini(struct progress *p)
{
    pthread_mutex_destroy(&p->lock);
    pthread_cond_destroy(&p->moved);
}

/* Value, then sleepers; who waits writes the sleepers, then looks at the value: one of the two sees the other. */
static void progress_set(struct progress *p, uint64_t value)
{
    atomic_store(&p->value, value);
    if (atomic_load(&p->sleepers) == 0)
        return;
    pthread_mutex_lock(&p->lock);
    pthread_cond_broadcast(&p->moved);
    pthread_mutex_unlock(&p->lock);
}

static void progress_await(struct progress *p, uint64_t least, int looks)
{
    for (int i = 0; i < looks; i++) {
        if (atomic_load_explicit(&p->value, memory_order_acquire) >= least)
            return;
        spin_pause();
    }
    pthread_mutex_lock(&p->lock);
    atomic_fetch_add(&p->sleepers, 1);
    while (atomic_load(&p->value) < least)
        pthread_cond_wait(&p->moved, &p->lock);
    atomic_fetch_sub(&p->sleepers, 1);
    pthread_mutex_unlock(&p->lock);
}

/* ---- Lanes ---- */

struct lane {
    struct repl_lanes *lanes;
    struct applier applier;
    pthread_t thread;
    uint64_t waves; /* Lane only: those it has done, in the numbers of `given` */

    /* The wave's part of it: the link thread writes them before `given` */
    const struct resp_request *requests[WAVE_COMMANDS_MAX];
    struct plan plans[WAVE_COMMANDS_MAX];
    size_t count;
    size_t ready;    /* of `count`, whose keys are in memory: the lane writes it before `loaded` */
    size_t done;     /* of `count`: the lane's until `executed`, then the link thread's */
    size_t appended; /* Link thread only */

    alignas(64) struct progress given; /* link thread to lane */
    alignas(64) struct progress executed, landed; /* lane to link thread */
};

struct repl_lanes {
    struct repl *repl;
    struct executor *x;
    size_t count;
    int looks;
    uint64_t waves;
    bool stopping; /* written before `given` */
    atomic_bool is_full;
    struct wave wave;
    struct txn_options options;
    uint64_t slot_bits[SLOT_WORDS]; /* zero between waves */
    slot_t slots[WAVE_COMMANDS_MAX];
    alignas(64) atomic_size_t loading;    /* lanes that are not ready yet */
    size_t ready;                          /* of the wave's commands: the last of those lanes writes it before `loaded` */
    struct progress loaded;                /* that lane to the others */
    alignas(64) struct progress appended; /* link thread to all lanes */
    struct lane lanes[];
};

static void lane_run_next(struct lane *lane)
{
    struct applier *a = &lane->applier;
    const struct wave *wave = &lane->lanes->wave;
    const struct resp_request *q = lane->requests[lane->done];
    const struct plan *plan = &lane->plans[lane->done++];
    const struct slice *argv = wave->words + q->first;

    txn_lane_slot(a->x.txn, plan->slot);
    (void)applier_run(a, plan->command, argv, q->argc, wave->db, true);
    txn_command_end(a->x.txn, q->raw, argv, q->argc);
    txn_lane_frame(a->x.txn, q->raw, wave->db);
}

/* Rule (3). A request that overwrites its key does not keep the old value, and mostly does not read it. */
static void lane_load(struct lane *lane)
{
    struct txn *t = lane->applier.x.txn;
    size_t bytes = 0, share = txn_work_bytes(t) / lane->lanes->count, i;

    for (i = 0; i < lane->count && bytes <= share; i++) {
        const struct plan *plan = &lane->plans[i];
        const struct slice *argv = lane->lanes->wave.words + lane->requests[i]->first;
        struct slice key = argv[plan->command->single_key];

        if (txn_lane_lacks(t, plan->slot, plan->hash, key) &&
            !access_overwrites(&(struct invocation){plan->command, argv, lane->requests[i]->argc}))
            bytes += txn_lane_load(t, plan->slot, key);
    }
    lane->ready = i;
}

/* How many of the wave's first commands are ready. That is at least one, because each lane loads its first key in any case. */
static size_t count_ready(const struct repl_lanes *l)
{
    const struct resp_request *end = l->wave.requests + l->wave.count;

    for (const struct lane *lane = l->lanes; lane < l->lanes + l->count; lane++)
        if (lane->ready < lane->count && lane->requests[lane->ready] < end)
            end = lane->requests[lane->ready];
    return (size_t)(end - l->wave.requests);
}

/* Waits until all lanes have loaded their keys. Returns the first request that is no longer part of the wave. */
static const struct resp_request *lane_await_others(struct lane *lane)
{
    struct repl_lanes *l = lane->lanes;

    if (atomic_fetch_sub(&l->loading, 1) == 1) {
        l->ready = count_ready(l);
        progress_set(&l->loaded, lane->waves);
    }
    progress_await(&l->loaded, lane->waves, l->looks);
    return l->wave.requests + l->ready;
}

static void lane_run_wave(struct lane *lane)
{
    struct repl_lanes *l = lane->lanes;
    struct applier *a = &lane->applier;
    const struct wave *wave = &l->wave;
    const struct resp_request *end;

    if (lane->count > 1)
        execute_prefetch(&a->x, wave->db, lane->plans, lane->count, true);
    a->x.now_ms = l->options.now_ms;
    txn_lane_begin(a->x.txn, &l->options);
    lane_load(lane);
    end = lane_await_others(lane);
    while (lane->done < lane->count && lane->requests[lane->done] < end && !atomic_load_explicit(&l->is_full, memory_order_relaxed)) {
        lane_run_next(lane);
        if (txn_lane_is_full(a->x.txn, l->count))
            atomic_store_explicit(&l->is_full, true, memory_order_relaxed);
    }
}

static void *lane_thread(void *context)
{
    struct lane *lane = context;
    struct repl_lanes *l = lane->lanes;

    for (;;) {
        progress_await(&lane->given, lane->waves + 1, l->looks);
        lane->waves = atomic_load(&lane->given.value);
        if (l->stopping)
            return NULL;
        lane_run_wave(lane);
        progress_set(&lane->executed, lane->waves);
        progress_await(&l->appended, lane->waves, l->looks);
        txn_lane_land(lane->applier.x.txn);
        progress_set(&lane->landed, lane->waves);
        txn_lane_end(lane->applier.x.txn);
    }
}

struct repl_lanes *repl_lanes_new(struct repl *repl, struct executor *x, size_t count)
{
    size_t size = (sizeof(struct repl_lanes) + count * sizeof(struct lane) + 63) & ~(size_t)63;
    struct repl_lanes *l = aligned_alloc(64, size);

    check(l != NULL && count >= 2 && count <= LANES_MAX);
    memset(l, 0, size);
    l->repl = repl;
    l->x = x;
    l->count = count;
    l->looks = machine_here().cores > count ? LOOKS : 1;
    progress_init(&l->loaded);
    progress_init(&l->appended);
    for (size_t i = 0; i < count; i++) {
        struct lane *lane = &l->lanes[i];
        char name[16];

        lane->lanes = l;
        applier_init(&lane->applier, repl, 3 + i);
        progress_init(&lane->given);
        progress_init(&lane->executed);
        progress_init(&lane->landed);
        snprintf(name, sizeof name, "repl-lane-%zu", i % LANES_MAX);
        check(thread_start(&lane->thread, name, lane_thread, lane) == OK);
    }
    return l;
}

int64_t repl_lanes_cpu_us(const struct repl_lanes *l)
{
    int64_t sum_us = 0;
    clockid_t clock;

    for (size_t i = 0; i < l->count; i++)
        if (pthread_getcpuclockid(l->lanes[i].thread, &clock) == 0)
            sum_us += clock_us(clock);
    return sum_us;
}

void repl_lanes_free(struct repl_lanes *l)
{
    if (l == NULL)
        return;
    l->stopping = true;
    for (size_t i = 0; i < l->count; i++) {
        struct lane *lane = &l->lanes[i];

        progress_set(&lane->given, l->waves + 1);
        pthread_join(lane->thread, NULL);
        applier_fini(&lane->applier);
        progress_fini(&lane->given);
        progress_fini(&lane->executed);
        progress_fini(&lane->landed);
    }
    progress_fini(&l->loaded);
    progress_fini(&l->appended);
    free(l);
}

size_t repl_lanes_count(const struct repl_lanes *l)
{
    return l->count;
}

size_t repl_lanes_by_cores(size_t cores)
{
    return cores <= 3 ? 1 : cores / 2 < 8 ? cores / 2 : 8;
}

/* ---- Waves ---- */

bool repl_lanes_want(const struct repl_lanes *l, const struct wave *wave)
{
    uint16_t per_lane[LANES_MAX] = {0};

    if (wave->count < WAVE_COMMANDS_MIN)
        return false;
    for (size_t i = 0; i < wave->count; i++)
        if (++per_lane[wave->plans[i].slot % l->count] > wave->count * 3 / 4)
            return false;
    return true;
}

/* The wave's slots, ascending; returns how many. */
static size_t slots_of(struct repl_lanes *l, const struct wave *wave)
{
    struct set *set = node_set(l->repl->node);
    size_t count = 0;

    for (size_t i = 0; i < wave->count; i++) {
        slot_t slot = wave->plans[i].slot;

        set_prefetch_lock(set, slot);
        l->slot_bits[slot / 64] |= UINT64_C(1) << slot % 64;
    }
    for (size_t i = 0; i < SLOT_WORDS; i++) {
        for (uint64_t bits = l->slot_bits[i]; bits != 0; bits &= bits - 1)
            l->slots[count++] = (slot_t)(i * 64 + (unsigned)__builtin_ctzll(bits));
        l->slot_bits[i] = 0;
    }
    return count;
}

void repl_lanes_begin(struct repl_lanes *l, const struct wave *wave)
{
    size_t slots = slots_of(l, wave), busy = 0;

    check(wave->count <= WAVE_COMMANDS_MAX);
    l->wave = *wave;
    l->options = (struct txn_options){.now_ms = node_now(l->repl->node), .db = wave->db, .may_wait = true, .follow = true};
    l->waves++;
    atomic_store_explicit(&l->is_full, false, memory_order_relaxed);
    for (size_t i = 0; i < l->count; i++)
        l->lanes[i].count = l->lanes[i].ready = l->lanes[i].done = l->lanes[i].appended = 0;
    for (size_t i = 0; i < wave->count; i++) {
        struct lane *lane = &l->lanes[wave->plans[i].slot % l->count];

        busy += lane->count == 0;
        lane->requests[lane->count] = &wave->requests[i];
        lane->plans[lane->count++] = wave->plans[i];
    }
    atomic_store(&l->loading, busy);
    check(txn_begin(l->x->txn, l->slots, slots, &l->options) == OK); /* it may wait */
    txn_wave_begin(l->x->txn);
    for (size_t i = 0; i < l->count; i++)
        if (l->lanes[i].count > 0)
            progress_set(&l->lanes[i].given, l->waves);
}

/* Rule (4). The lanes wait meanwhile. */
static void cut_wave(struct repl_lanes *l)
{
    const struct resp_request *last = l->wave.requests;

    for (const struct lane *lane = l->lanes; lane < l->lanes + l->count; lane++)
        if (lane->done > 0 && lane->requests[lane->done - 1] > last)
            last = lane->requests[lane->done - 1];
    for (struct lane *lane = l->lanes; lane < l->lanes + l->count; lane++)
        while (lane->done < lane->count && lane->requests[lane->done] < last)
            lane_run_next(lane);
    l->wave.count = (size_t)(last - l->wave.requests) + 1;
}

size_t repl_lanes_finish(struct repl_lanes *l)
{
    const struct wave *wave = &l->wave;
    struct txn *owner = l->x->txn;

    for (size_t i = 0; i < l->count; i++)
        if (l->lanes[i].count > 0)
            progress_await(&l->lanes[i].executed, l->waves, l->looks);
    l->wave.count = l->ready;
    if (atomic_load_explicit(&l->is_full, memory_order_relaxed))
        cut_wave(l);
    for (size_t i = 0; i < wave->count; i++) {
        struct lane *lane = &l->lanes[wave->plans[i].slot % l->count];

        (void)txn_wave_append(owner, lane->applier.x.txn, lane->appended++);
        if (wave->times_after[i] != 0)
            wal_set_origin_time(l->repl->wal, wave->times_after[i]);
    }
    progress_set(&l->appended, l->waves);
    for (size_t i = 0; i < l->count; i++)
        if (l->lanes[i].count > 0)
            progress_await(&l->lanes[i].landed, l->waves, l->looks);
    txn_wave_end(owner);
    txn_end(owner);
    atomic_fetch_add_explicit(&l->repl->replica->waves, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&l->repl->replica->wave_commands, wave->count, memory_order_relaxed);
    return wave->count;
}
