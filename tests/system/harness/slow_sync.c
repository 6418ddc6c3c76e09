/*
 * slow_sync.c - preloaded into a server: fdatasync and fsync wait as long as the file SLOW_SYNC_FILE exists and is empty. If it has N
 * bytes instead, the N-th sync from then on kills the process.
 */
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The server tests its disk at times of its own, which must not change the count. */
static int is_probe(void)
{
    char name[16] = "";

    return prctl(PR_GET_NAME, name) == 0 && strcmp(name, "disk-probe") == 0;
}

static void wait_for_permission(void)
{
    static atomic_long syncs;
    const char *path = getenv("SLOW_SYNC_FILE");
    struct stat file;

    while (path != NULL && stat(path, &file) == 0) {
        if (file.st_size > 0) {
            if (!is_probe() && atomic_fetch_add(&syncs, 1) + 1 >= file.st_size)
                kill(getpid(), SIGKILL);
            return;
        }
        usleep(1000);
    }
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
