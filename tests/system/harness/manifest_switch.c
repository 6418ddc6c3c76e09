/*
 * manifest_switch.c - preloaded into a server: RocksDB's next switch to a new manifest fails, and the file that asked for that is removed.
 *
 * If the file SWITCH_RENAME_FILE exists, the rename to CURRENT fails. If SWITCH_SYNC_FILE exists, the sync of the folder after it does.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static thread_local bool has_switched;

static bool must_fail(const char *variable)
{
    const char *trigger = getenv(variable);

    if (trigger == NULL || unlink(trigger) != 0)
        return false;
    errno = EIO;
    return true;
}

int rename(const char *old, const char *new)
{
    has_switched = strstr(new, "/store/CURRENT") != NULL;
    return has_switched && must_fail("SWITCH_RENAME_FILE") ? -1 : renameat(AT_FDCWD, old, AT_FDCWD, new);
}

int fsync(int fd)
{
    bool fails = has_switched && must_fail("SWITCH_SYNC_FILE");

    has_switched = false;
    return fails ? -1 : (int)syscall(SYS_fsync, fd);
}
