/*
 * background.h - a thread that waits for work or for a time, and that its owner can stop.
 *
 *     static void run(void *context)
 *     {
 *         struct owner *o = context;
 *
 *         while (background_wait(&o->thread, PERIOD_MS))
 *             do_all_pending_work(o);
 *     }
 *
 * (1) A wake-up is never lost. If the thread is not waiting, or has not started yet, its next wait returns at once. Several wake-ups
 *     count as one, so the thread must look at all of its work after every wait.
 * (2) After a wait, the thread sees everything that was written before the wake-up or the stop that ended the wait.
 * (3) Nothing here takes a lock, so a caller may wake the thread while it holds any lock. The owner guards its own queue.
 *
 * A zeroed struct is a thread that has not started, and there is nothing to free after background_stop.
 */
#ifndef CAIRN_BASE_BACKGROUND_H
#define CAIRN_BASE_BACKGROUND_H

#include "base/err.h"
#include "base/types.h"

#include <pthread.h>
#include <stdatomic.h>

#define BACKGROUND_FOREVER INT64_MAX

struct background {
    atomic_bool stopping; /* code that takes a cancellation flag may read it; the other fields are private */
    atomic_bool running;
    atomic_uint signal;
    bool joinable;
    pthread_t thread;
    void (*run)(void *context);
    void *context;
};

/* ---- For the owner, which makes one of these calls at a time ---- */

/*
 * Starts run(context), unless the thread is running. A thread that has returned or was stopped starts again. The name has at most 15
 * characters. ERR_NO_MEMORY: the system has no thread left.
 */
enum err background_start(struct background *b, const char *name, void (*run)(void *context), void *context) WARN_UNUSED;

/* Asks the thread to stop and waits until it has returned. The thread need not be running. */
void background_stop(struct background *b);

/* ---- For any thread ---- */

void background_wake(struct background *b);

/* Asks the thread to stop without waiting for it. The owner still calls background_stop. */
void background_request_stop(struct background *b);

static inline bool background_is_stopping(const struct background *b)
{
    return atomic_load(&b->stopping);
}

/* Whether the thread has been started and its function has not returned. */
static inline bool background_is_running(const struct background *b)
{
    return atomic_load(&b->running);
}

/* ---- For the thread itself ---- */

/* Waits for a wake-up, a stop or the timeout, which may be BACKGROUND_FOREVER. Returns false if the thread must stop. */
bool background_wait(struct background *b, msec_t timeout_ms);

/* The same, but only a stop ends it early. A wake-up is kept for the next background_wait. */
bool background_sleep(struct background *b, msec_t duration_ms);

/* Lets other threads have the processor first. Returns false if the system refuses. */
bool background_lower_priority(void);

#endif
