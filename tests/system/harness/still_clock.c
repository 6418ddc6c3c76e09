/*
 * still_clock.c - preloaded, it stops CLOCK_REALTIME at the Unix time in $STILL_CLOCK_S, so that several processes read the same time.
 */
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t id, struct timespec *out)
{
    const char *seconds = getenv("STILL_CLOCK_S");

    if (id != CLOCK_REALTIME || seconds == NULL)
        return (int)syscall(SYS_clock_gettime, id, out);
    *out = (struct timespec){.tv_sec = strtoll(seconds, NULL, 10)};
    return 0;
}
