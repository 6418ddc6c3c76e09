/*
 * background.c - the wait is a futex on one word, so waking a thread that is busy costs one atomic exchange and no system call.
 *
 * Every change of that word is an exchange. The thread therefore synchronizes with each waker whose wake-up it consumes.
 */
#include "base/background.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"

#include <linux/futex.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { BUSY, WAITING, WOKEN }; /* the values of `signal` */
enum { LOW_PRIORITY = 10 };    /* a nice value */

static void *run_to_end(void *background)
{
    struct background *b = background;

    b->run(b->context);
    atomic_store(&b->running, false);
    return NULL;
}

static void join(struct background *b)
{
    if (b->joinable)
        check(pthread_join(b->thread, NULL) == 0);
    b->joinable = false;
}

enum err background_start(struct background *b, const char *name, void (*run)(void *context), void *context)
{
    enum err e;

    if (background_is_running(b))
        return OK;
    join(b);
    b->run = run;
    b->context = context;
    atomic_store(&b->stopping, false);
    atomic_store(&b->running, true);
    e = thread_start(&b->thread, name, run_to_end, b);
    b->joinable = e == OK;
    if (e != OK)
        atomic_store(&b->running, false);
    return e;
}

void background_stop(struct background *b)
{
    background_request_stop(b);
    join(b);
}

void background_wake(struct background *b)
{
    if (atomic_exchange(&b->signal, WOKEN) == WAITING)
        (void)syscall(SYS_futex, &b->signal, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
}

void background_request_stop(struct background *b)
{
    atomic_store(&b->stopping, true);
    background_wake(b);
}

/* Returns whether it has consumed a wake-up. */
static bool block(struct background *b, msec_t timeout_ms, bool until_woken)
{
    const bool timed = timeout_ms < BACKGROUND_FOREVER / 2000; /* a longer time would overflow in microseconds */
    const int64_t until_us = timed ? clock_us(CLOCK_MONOTONIC) + timeout_ms * 1000 : 0;
    bool woken = false;

    for (;;) {
        const int64_t left_us = timed ? until_us - clock_us(CLOCK_MONOTONIC) : 1;
        const struct timespec left = {.tv_sec = left_us / 1000000, .tv_nsec = left_us % 1000000 * 1000};

        woken |= atomic_exchange(&b->signal, WAITING) == WOKEN;
        if ((woken && until_woken) || left_us <= 0 || background_is_stopping(b))
            return atomic_exchange(&b->signal, BUSY) == WOKEN || woken;
        (void)syscall(SYS_futex, &b->signal, FUTEX_WAIT_PRIVATE, WAITING, timed ? &left : NULL, NULL, 0);
    }
}

bool background_wait(struct background *b, msec_t timeout_ms)
{
    (void)block(b, timeout_ms, true);
    return !background_is_stopping(b);
}

bool background_sleep(struct background *b, msec_t duration_ms)
{
    if (block(b, duration_ms, false))
        background_wake(b);
    return !background_is_stopping(b);
}

bool background_lower_priority(void)
{
    return setpriority(PRIO_PROCESS, (id_t)gettid(), LOW_PRIORITY) == 0;
}
