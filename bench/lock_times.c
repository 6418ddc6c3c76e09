/*
 * lock_times.c - a preloaded library that measures how long each thread holds each mutex (bench/locks).
 *
 * When a thread ends, it writes one line for each mutex to the standard error:
 *
 *   lock_times THREAD MUTEX CALLER COUNT NANOSECONDS
 *
 * CALLER is the offset, in its program or library, of the code that first locked the mutex. The time to read the clock is left out.
 * A wait on a condition variable counts as holding its mutex, so the figures are meaningful only for threads that do not wait in that way.
 */
#include <dlfcn.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <time.h>

enum { MUTEXES_MAX = 509, CALIBRATION_READS = 100000, THREAD_NAME_BYTES = 16 }; /* a thread's further mutexes are not measured */

struct usage {
    pthread_mutex_t *mutex;
    void *caller;
    int64_t count, held_ns, since_ns;
};

typedef int mutex_call(pthread_mutex_t *mutex);

static mutex_call *real_lock, *real_trylock, *real_unlock;
static pthread_key_t thread_end;
static int64_t clock_read_ns; /* 0 until the library is set up */
static thread_local struct usage usages[MUTEXES_MAX] __attribute__((tls_model("initial-exec")));
static thread_local bool is_registered; /* the report itself locks mutexes, and must not ask for another report */

static int64_t now_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000000 + now.tv_nsec;
}

static struct usage *usage_of(const pthread_mutex_t *mutex)
{
    for (size_t i = 0; i < MUTEXES_MAX; i++) {
        struct usage *u = &usages[((uintptr_t)mutex + i) % MUTEXES_MAX];

        if (u->mutex == mutex || u->mutex == NULL)
            return u;
    }
    return NULL;
}

static void report(void *table)
{
    char name[THREAD_NAME_BYTES] = "";
    Dl_info program;

    prctl(PR_GET_NAME, name);
    for (const struct usage *u = table; u < (struct usage *)table + MUTEXES_MAX; u++)
        if (u->count > 0 && dladdr(u->caller, &program) != 0)
            dprintf(2, "lock_times %s %p %#tx %" PRId64 " %" PRId64 "\n", name, (void *)u->mutex,
                    (char *)u->caller - (char *)program.dli_fbase, u->count, u->held_ns);
}

__attribute__((constructor)) static void set_up(void)
{
    int64_t begun_ns = now_ns(), ended_ns = begun_ns;

    for (int i = 0; i < CALIBRATION_READS; i++)
        ended_ns = now_ns();
    if (pthread_key_create(&thread_end, report) == 0)
        clock_read_ns = (ended_ns - begun_ns) / CALIBRATION_READS;
}

/* Other libraries lock mutexes before the constructor has run. */
static int call_real(mutex_call **real, const char *name, pthread_mutex_t *mutex)
{
    if (*real == NULL)
        *(void **)real = dlsym(RTLD_NEXT, name);
    return (*real)(mutex);
}

static int note_locked(int error, pthread_mutex_t *mutex, void *caller)
{
    struct usage *u = error == 0 && clock_read_ns > 0 ? usage_of(mutex) : NULL;

    if (u == NULL)
        return error;
    if (u->mutex == NULL)
        *u = (struct usage){.mutex = mutex, .caller = caller};
    if (!is_registered) {
        is_registered = true;
        pthread_setspecific(thread_end, usages);
    }
    u->since_ns = now_ns();
    return 0;
}

int pthread_mutex_lock(pthread_mutex_t *mutex)
{
    return note_locked(call_real(&real_lock, "pthread_mutex_lock", mutex), mutex, __builtin_return_address(0));
}

int pthread_mutex_trylock(pthread_mutex_t *mutex)
{
    return note_locked(call_real(&real_trylock, "pthread_mutex_trylock", mutex), mutex, __builtin_return_address(0));
}

int pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    int64_t until_ns = now_ns();
    struct usage *u = usage_of(mutex);

    if (u != NULL && u->since_ns != 0) {
        u->held_ns += until_ns - u->since_ns - clock_read_ns;
        u->count++;
        u->since_ns = 0;
    }
    return call_real(&real_unlock, "pthread_mutex_unlock", mutex);
}
