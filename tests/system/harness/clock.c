/*
 * clock.c - moves the wall clock of one process, as an operator or NTP would: preloaded, it adds to CLOCK_REALTIME the seconds
 * that the file $CLOCK_FILE holds (8 bytes).
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum {
    UNIX_TIME_MIN = 1000000000, /* no machine is up for 30 years: a deadline beyond it is one of the wall clock */
    SECOND_NS = 1000000000,
    LOOK_NS = 10000000,
};

static const volatile int64_t *ahead_s;

__attribute__((constructor)) static void map_offset(void)
{
    const char *path = getenv("CLOCK_FILE");
    int fd = path != NULL ? open(path, O_RDONLY) : -1;
    void *page = fd >= 0 ? mmap(NULL, sizeof *ahead_s, PROT_READ, MAP_SHARED, fd, 0) : MAP_FAILED;

    if (page == MAP_FAILED)
        abort();
    ahead_s = page;
    close(fd);
}

int clock_gettime(clockid_t id, struct timespec *out)
{
    int status = (int)syscall(SYS_clock_gettime, id, out);

    if (status == 0 && ahead_s != NULL && (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE))
        out->tv_sec += *ahead_s;
    return status;
}

int gettimeofday(struct timeval *restrict out, void *restrict zone)
{
    struct timespec now;

    (void)zone;
    clock_gettime(CLOCK_REALTIME, &now);
    *out = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
    return 0;
}

time_t time(time_t *out)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    if (out != NULL)
        *out = now.tv_sec;
    return now.tv_sec;
}

/* As the kernel does it: who waits for a moment of the wall clock waits an hour longer when the clock is set back by an hour. */
int pthread_cond_timedwait(pthread_cond_t *restrict cond, pthread_mutex_t *restrict lock, const struct timespec *restrict until)
{
    static int (*real)(pthread_cond_t *, pthread_mutex_t *, const struct timespec *);
    int status;

    if (real == NULL)
        *(void **)&real = dlvsym(RTLD_NEXT, "pthread_cond_timedwait", "GLIBC_2.3.2");
    if (until->tv_sec < UNIX_TIME_MIN)
        return real(cond, lock, until);
    do {
        struct timespec now, next;
        int64_t left_ns;

        clock_gettime(CLOCK_REALTIME, &now);
        left_ns = (until->tv_sec - now.tv_sec) * SECOND_NS + until->tv_nsec - now.tv_nsec;
        if (left_ns <= 0)
            return ETIMEDOUT;
        syscall(SYS_clock_gettime, CLOCK_REALTIME, &next);
        left_ns = next.tv_nsec + (left_ns < LOOK_NS ? left_ns : LOOK_NS);
        next.tv_sec += left_ns / SECOND_NS;
        next.tv_nsec = left_ns % SECOND_NS;
        status = real(cond, lock, &next);
    } while (status == ETIMEDOUT);
    return status;
}
