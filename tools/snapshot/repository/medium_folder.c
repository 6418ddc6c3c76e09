/*
 * medium_folder.c - a repository in a folder: flock for the lock; a file is written in unfinished/, synced and renamed.
 */
#include "base/folder.h"
#include "tools/snapshot/common/destination.h"
#include "tools/snapshot/repository/repository_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static enum err folder_open(struct repository *r)
{
    r->bare = vfs_posix();
    return OK;
}

static const char *const folders[] = {"files", "snapshots", "unfinished"};

/* Accepts what a failed attempt to create the repository may have left, and the lost+found of a new file system. */
static enum err accept_entry(void *context, const char *path, const char *name)
{
    (void)context;
    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++)
        if (strcmp(name, folders[i]) == 0)
            return destination_check_empty(path);
    return strcmp(name, REPOSITORY_MARK ".tmp") == 0 || strcmp(name, "lost+found") == 0 ? OK : ERR_EXISTS;
}

static enum err folder_create(struct repository *r)
{
    char path[VFS_PATH_MAX];
    enum err e;

    TRY(folder_make(r->path, 0700));
    if ((e = folder_list(r->path, NULL, accept_entry)) == ERR_EXISTS)
        return err_set(ERR_INVALID, "%s is not a repository and is not empty: choose a new directory", r->path);
    for (size_t i = 0; i < sizeof folders / sizeof *folders && e == OK; i++) {
        vfs_path(path, r->path, folders[i]);
        e = folder_make(path, 0700);
    }
    return e;
}

/* Nobody else is there: what a backup left that was interrupted goes. */
static void clean_up(struct repository *r)
{
    char path[VFS_PATH_MAX];

    vfs_path(path, r->path, "unfinished");
    folder_empty(path);
}

static enum err folder_lock(struct repository *r)
{
    char path[VFS_PATH_MAX];

    vfs_path(path, r->path, "lock");
    r->lock = open(path, O_CREAT | O_RDWR | O_CLOEXEC, 0600);
    if (r->lock < 0 && r->use == REPOSITORY_READ)
        return OK; /* a medium that nobody can write to */
    if (r->lock < 0)
        return repository_failed(path);
    if (r->use != REPOSITORY_READ && flock(r->lock, LOCK_EX | LOCK_NB) == 0)
        clean_up(r);
    else if (r->use == REPOSITORY_DELETE)
        return err_set(ERR_BUSY, "%s: another cairn-snapshot uses the repository: try again when it has ended", r->path);
    if (r->use != REPOSITORY_DELETE && flock(r->lock, LOCK_SH) != 0) /* waits while somebody deletes */
        return repository_failed(path);
    return OK;
}

static enum err folder_still_locked(struct repository *r)
{
    (void)r;
    return OK;
}

static void index_file(void *repository, const char *name, uint64_t bytes)
{
    const char *slash = strchr(name, '/');

    if (slash != NULL)
        repository_index(repository, slash + 1, bytes);
}

static enum err folder_index(struct repository *r)
{
    return folder_list_files(r->path, "files", FOLDER_SKIP_BROKEN_LINKS, r, index_file);
}

static enum err folder_sizes(const struct repository *r, const char *name, repository_size *each, void *context)
{
    return folder_list_files(r->path, name, FOLDER_SKIP_BROKEN_LINKS, context, each);
}

static enum err folder_read(const struct repository *r, const char *name, int *fd)
{
    char path[VFS_PATH_MAX];

    vfs_path(path, r->path, name);
    *fd = open(path, O_RDONLY | O_CLOEXEC);
    return *fd >= 0 ? OK : repository_failed(path);
}

/* Commands in different containers can have the same process id, so the name is random. */
static enum err folder_draft(struct repository *r, struct repository_draft *out)
{
    vfs_path(out->path, r->path, "unfinished/XXXXXX");
    out->fd = mkostemp(out->path, O_CLOEXEC);
    out->lasts = true;
    return out->fd >= 0 ? OK : repository_failed(out->path);
}

/* Each folder on the way to the name is made and synced. */
static enum err folder_keep(struct repository *r, const struct repository_draft *d, const char *name)
{
    char to[VFS_PATH_MAX];

    if (fsync(d->fd) != 0)
        return repository_failed(d->path);
    vfs_path(to, r->path, name);
    for (char *slash = to + strlen(r->path); (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        TRY(folder_make(to, 0755));
    }
    return rename(d->path, to) == 0 ? folder_sync_name(to) : repository_failed(to);
}

static void folder_close(struct repository *r)
{
    if (r->lock >= 0)
        close(r->lock);
}

const struct medium medium_folder = {
    .claims_folder = "unfinished",
    .open = folder_open,
    .mark_read = repository_mark_read,
    .make = folder_create,
    .lock = folder_lock,
    .still_locked = folder_still_locked,
    .index = folder_index,
    .sizes = folder_sizes,
    .read = folder_read,
    .draft = folder_draft,
    .keep = folder_keep,
    .close = folder_close,
};
