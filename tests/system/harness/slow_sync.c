/*
 * slow_sync.c - preloaded into a server: fdatasync and fsync wait as long as the file SLOW_SYNC_FILE exists.
 */
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static void wait_for_permission(void)
{
    const char *path = getenv("SLOW_SYNC_FILE");

    while (path != NULL && access(path, F_OK) == 0)
        usleep(1000);
}

int fdatasync(int fildes)
{
    wait_for_permission();
    return (int)syscall(SYS_fdatasync, fildes);
}

int fsync(int fd)
{
    wait_for_permission();
    return (int)syscall(SYS_fsync, fd);
}
