/*
 * interrupt.c - the handler only wakes a thread. That thread waits for the clean-up, which the owners of the upload and of the lock do.
 */
#include "tools/snapshot/common/interrupt.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"

#include <errno.h>
#include <semaphore.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

enum { CLEANUP_MS_MAX = 10000, LOOK_MS = 10 };

static atomic_bool cancelled;
static atomic_int caught, writing, deferred;
static sem_t arrived;

static void end_by(int number)
{
    signal(number, SIG_DFL);
    (void)kill(getpid(), number);
}

static void on_signal(int number)
{
    int saved = errno;

    if (atomic_exchange(&caught, number) != 0)
        end_by(number);
    atomic_store(&cancelled, true);
    (void)sem_post(&arrived);
    errno = saved;
}

/* Also at exit: the main thread may finish first, and the parent must still see that the command was interrupted. */
static void end_if_caught(void)
{
    if (atomic_load(&caught) != 0)
        end_by(atomic_load(&caught));
}

static void *await_signal(void *unused)
{
    msec_t until_ms;

    while (sem_wait(&arrived) != 0)
        ;
    until_ms = clock_steady_ms() + CLEANUP_MS_MAX;
    while ((atomic_load(&writing) > 0 || atomic_load(&deferred) > 0) && clock_steady_ms() < until_ms)
        clock_nap_ms(LOOK_MS);
    end_if_caught();
    return unused;
}

void interrupt_watch(struct s3_options *o)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
    static bool watching;
    pthread_t thread;

    o->cancelled = &cancelled;
    o->writing = &writing;
    if (watching)
        return;
    watching = true;
    check(sem_init(&arrived, 0, 0) == 0 && atexit(end_if_caught) == 0);
    check(thread_start(&thread, "interrupt", await_signal, NULL) == OK && pthread_detach(thread) == 0);
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++) {
        struct sigaction before, action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};

        check(sigaction(signals[i], NULL, &before) == 0);
        if (before.sa_handler != SIG_IGN) /* as under nohup */
            check(sigaction(signals[i], &action, NULL) == 0);
    }
}

bool interrupt_has_stopped_writes(void)
{
    return atomic_load(&cancelled) && atomic_load(&writing) == 0;
}

void interrupt_defer(void)
{
    atomic_fetch_add(&deferred, 1);
}

void interrupt_allow(void)
{
    atomic_fetch_sub(&deferred, 1);
}
