/*
 * manifest_sync.c - preloaded into a server: when the file MANIFEST_SYNC_FILE has N bytes, the N-th sync of RocksDB's manifest from then
 * on fails, and the file is removed. As with a real disk, the bytes that were written can still be read.
 */
#include <errno.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int fildes)
{
    static atomic_long syncs;
    const char *trigger = getenv("MANIFEST_SYNC_FILE");
    char link[32], path[PATH_MAX] = "";
    struct stat file;

    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fildes);
    if (trigger == NULL || stat(trigger, &file) != 0 || readlink(link, path, sizeof path - 1) < 0 || strstr(path, "/MANIFEST-") == NULL ||
        atomic_fetch_add(&syncs, 1) + 1 < file.st_size)
        return (int)syscall(SYS_fdatasync, fildes);
    unlink(trigger);
    errno = EIO;
    return -1;
}
