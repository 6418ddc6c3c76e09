/*
 * thread.h - threads that `top -H`, perf and a debugger show by name, and condition variables that keep to their time.
 */
#ifndef CAIRN_BASE_THREAD_H
#define CAIRN_BASE_THREAD_H

#include "base/err.h"
#include "base/types.h"

#include <pthread.h>

/* Starts run(context). name: at most 15 characters, copied. ERR_NO_MEMORY: the system has no thread left; *out is undefined. */
enum err thread_start(pthread_t *out, const char *name, void *(*run)(void *), void *context) WARN_UNUSED;

/* For every condition variable that thread_wait_until is used with: it goes by CLOCK_MONOTONIC. */
void thread_cond_init(pthread_cond_t *cond);

/* Waits for a signal until a time of clock_steady_ms(); false: the time is over. True may also be a spurious wake-up. */
bool thread_wait_until(pthread_cond_t *cond, pthread_mutex_t *lock, msec_t until_ms);

#endif
