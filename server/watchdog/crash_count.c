/*
 * crash_count.c - see crash_count.h.
 */
#include "server/watchdog/crash_count.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"

enum { CRASHES_MAX = 1000 };

static void save(int lock_fd, unsigned count)
{
    if (ftruncate(lock_fd, count) != 0)
        log_event(LOG_WARNING, "cannot record the number of restarts in cairn.lock: %s", strerror(errno));
}

unsigned crash_count_begin(int lock_fd)
{
    struct stat file;
    unsigned count = 0;

    if (fstat(lock_fd, &file) == 0)
        count = file.st_size < CRASHES_MAX ? (unsigned)file.st_size : CRASHES_MAX;
    save(lock_fd, count + 1);
    return count;
}

void crash_count_clear(int lock_fd)
{
    save(lock_fd, 0);
}
