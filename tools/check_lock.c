/*
 * check_lock.c - see check_lock.h. The server takes its locks in server/node_open.c.
 */
#include "tools/check_lock.h"

#include "base/folder.h"
#include "persistence/vfs.h"

#include <fcntl.h>
#include <sys/file.h>

enum err check_lock_directory(const char *dir)
{
    char path[VFS_PATH_MAX];
    int fd;

    vfs_path(path, dir, "cairn.lock");
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return OK; /* a copy may be without it */
    return flock(fd, LOCK_SH | LOCK_NB) == 0 ? OK : err_set(ERR_IO, "a server uses the directory %s: stop it first", dir);
}

enum err check_lock_log(const char *log_dir)
{
    char parent[VFS_PATH_MAX];
    int fd;

    TRY(folder_try_lock(log_dir, &fd));
    vfs_path(parent, log_dir, "..");
    return check_lock_directory(parent); /* servers before 0.6.13 lock only that */
}
