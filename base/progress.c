/*
 * progress.c - a table with one slot for each thread that has made a mark.
 *
 * An operation is one word, so the observer never sees half of it:
 *
 *   bits 32-63  serial number     bits 8-31  allowance in milliseconds     bits 0-7  kind + 1
 */
#include "base/progress.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"

enum { KIND_MASK = 0xff, ALLOWANCE_SHIFT = 8, ALLOWANCE_MAX = 0xffffff, SERIAL_SHIFT = 32, CACHE_LINE_BYTES = 64 };
enum { LOOP_QUIET_MS = 200 }; /* an idle loop sleeps between two timers, and that is not worth a look at /proc */

struct slot {
    alignas(CACHE_LINE_BYTES) atomic_int thread_id; /* 0: the slot is free */
    _Atomic uint64_t operation, turn;               /* 0: there is none */
    uint64_t serial;                                /* of the owner; the next owner continues it */
};

static struct slot slots[PROGRESS_THREADS_MAX];
static atomic_size_t slots_used;
static pthread_once_t key_once = PTHREAD_ONCE_INIT;
static pthread_key_t key;
static thread_local struct slot *own, unobserved;

/* ---- Marking ---- */

static void release_slot(void *slot)
{
    struct slot *s = slot;

    own = &unobserved;
    atomic_store(&s->operation, 0);
    atomic_store(&s->turn, 0);
    atomic_store(&s->thread_id, 0);
}

static void create_key(void)
{
    check(pthread_key_create(&key, release_slot) == 0);
}

static struct slot *claim_slot(void)
{
    const int thread_id = gettid();

    pthread_once(&key_once, create_key);
    for (size_t i = 0; i < PROGRESS_THREADS_MAX; i++) {
        int nobody = 0;
        size_t used;

        if (!atomic_compare_exchange_strong(&slots[i].thread_id, &nobody, thread_id))
            continue;
        while ((used = atomic_load(&slots_used)) <= i)
            (void)atomic_compare_exchange_weak(&slots_used, &used, i + 1);
        check(pthread_setspecific(key, &slots[i]) == 0);
        return &slots[i];
    }
    return &unobserved;
}

static struct slot *own_slot(void)
{
    if (own == NULL) {
        const int error = errno;

        own = claim_slot();
        errno = error;
    }
    return own;
}

void progress_begin(enum progress_kind kind, uint64_t bytes)
{
    const uint64_t allowance_ms = bytes / PROGRESS_BYTES_PER_MS < ALLOWANCE_MAX ? bytes / PROGRESS_BYTES_PER_MS : ALLOWANCE_MAX;
    struct slot *s = own_slot();

    s->serial++;
    atomic_store_explicit(&s->operation, s->serial << SERIAL_SHIFT | allowance_ms << ALLOWANCE_SHIFT | (kind + 1U), memory_order_relaxed);
}

void progress_end(void)
{
    atomic_store_explicit(&own_slot()->operation, 0, memory_order_relaxed);
}

void progress_loop_turn(void)
{
    struct slot *s = own_slot();

    s->serial++;
    atomic_store_explicit(&s->turn, s->serial, memory_order_relaxed);
}

void progress_loop_end(void)
{
    atomic_store_explicit(&own_slot()->turn, 0, memory_order_relaxed);
}

const char *progress_kind_name(enum progress_kind kind)
{
    static const char *const names[PROGRESS_KINDS] = {"log-write",  "log-sync",   "log-read",       "log-metadata", "store-write",
                                                      "store-sync", "store-read", "store-metadata", "nodes-conf",   "event-loop"};

    return names[kind];
}

/* ---- Observing ---- */

struct sighting {
    uint64_t mark;
    msec_t waited_ms;
};

struct progress_observer {
    struct {
        struct sighting operation, turn;
    } threads[PROGRESS_THREADS_MAX];
};

struct progress_observer *progress_observer_new(void)
{
    return xcalloc(1, sizeof(struct progress_observer));
}

void progress_observer_free(struct progress_observer *o)
{
    free(o);
}

/* Whether the thread has a processor or waits for one. Without /proc, every thread counts as asleep. */
static bool is_runnable(const struct slot *s)
{
    char path[64], text[64] = "";
    const char *name_end;
    int fd;

    (void)snprintf(path, sizeof path, "/proc/self/task/%d/stat", atomic_load(&s->thread_id));
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    name_end = read(fd, text, sizeof text - 1) > 0 ? strrchr(text, ')') : NULL;
    close(fd);
    return name_end != NULL && strncmp(name_end, ") R", 3) == 0;
}

static bool is_unchanged(struct sighting *last, uint64_t mark)
{
    if (mark != 0 && mark == last->mark)
        return true;
    *last = (struct sighting){.mark = mark};
    return false;
}

static void raise_to(msec_t *longest_ms, msec_t ms)
{
    if (ms > *longest_ms)
        *longest_ms = ms;
}

void progress_observe(struct progress_observer *o, msec_t elapsed_ms, msec_t waits_ms[PROGRESS_KINDS])
{
    const size_t count = atomic_load(&slots_used);
    bool log_is_busy = false; /* loops take turns at writing the log, and each of those writes is judged by itself */

    memset(waits_ms, 0, PROGRESS_KINDS * sizeof *waits_ms);
    for (size_t i = 0; i < count; i++) {
        const uint64_t mark = atomic_load_explicit(&slots[i].operation, memory_order_relaxed);
        struct sighting *last = &o->threads[i].operation;

        log_is_busy |= (mark & KIND_MASK) == PROGRESS_LOG_WRITE + 1;
        if (!is_unchanged(last, mark))
            continue;
        if (!is_runnable(&slots[i]))
            last->waited_ms += elapsed_ms;
        raise_to(&waits_ms[(mark & KIND_MASK) - 1], last->waited_ms - (msec_t)(mark >> ALLOWANCE_SHIFT & ALLOWANCE_MAX));
    }
    for (size_t i = 0; i < count; i++) {
        struct sighting *last = &o->threads[i].turn;

        if (!is_unchanged(last, atomic_load_explicit(&slots[i].turn, memory_order_relaxed)))
            continue;
        if (last->waited_ms >= LOOP_QUIET_MS && is_runnable(&slots[i]))
            last->waited_ms = 0;
        else if (!log_is_busy && o->threads[i].operation.mark == 0)
            last->waited_ms += elapsed_ms;
        raise_to(&waits_ms[PROGRESS_EVENT_LOOP], last->waited_ms - LOOP_QUIET_MS);
    }
}
