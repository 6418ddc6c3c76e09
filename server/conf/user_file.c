/*
 * user_file.c - these files hold passwords, so the temporary file is never readable for more users than the file that it replaces.
 */
#include "server/conf/user_file.h"

#include "base/check.h"
#include "base/log.h"
#include "persistence/atomic_file.h"
#include "persistence/vfs.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns the file's name, which borrows from `path`. The caller frees *dir. */
static const char *path_split(const char *path, char **dir)
{
    const char *slash = strrchr(path, '/');

    *dir = slash == NULL ? strdup(".") : slash == path ? strdup("/") : strndup(path, (size_t)(slash - path));
    check(*dir != NULL);
    return slash == NULL ? path : slash + 1;
}

enum err user_file_read(const char *path, size_t size_max, struct buf *out)
{
    char *dir;
    const char *name = path_split(path, &dir);
    enum err e = atomic_file_read(vfs_posix(), dir, name, size_max, out);

    free(dir);
    return e;
}

struct replacement {
    const char *path;
    struct slice content;
    struct stat old;
};

/* Creates the temporary file of atomic_file_write_by, which reports the error if that is not possible. */
static void create_private(const char *path)
{
    char *aside;
    int fd;

    check(asprintf(&aside, "%s.tmp", path) >= 0);
    (void)unlink(aside);
    fd = open(aside, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0)
        close(fd);
    free(aside);
}

/* The mode is set on the open file, because it may not allow writing. */
static enum err fill(void *context, struct vfs *vfs, int fd)
{
    const struct replacement *r = context;

    if (fchown(fd, r->old.st_uid, r->old.st_gid) != 0 && fchown(fd, (uid_t)-1, r->old.st_gid) != 0)
        log_event(LOG_VERBOSE, "cannot preserve the owner of %s: %s", r->path, strerror(errno));
    if (fchmod(fd, r->old.st_mode & 07777) != 0)
        log_event(LOG_WARNING, "cannot preserve the permissions of %s: %s", r->path, strerror(errno));
    return vfs->write_at(vfs->context, fd, r->content, 0);
}

enum err user_file_replace(const char *path, struct slice content)
{
    char *dir, *target = realpath(path, NULL);
    struct replacement r = {.path = target != NULL ? target : path, .content = content};
    const char *name = path_split(r.path, &dir);
    enum err e;

    if (stat(r.path, &r.old) == 0) {
        create_private(r.path);
        e = atomic_file_write_by(vfs_posix(), dir, name, &r, fill);
    } else {
        e = atomic_file_write(vfs_posix(), dir, name, content);
    }
    free(dir);
    free(target);
    return e;
}
