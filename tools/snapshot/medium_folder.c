/*
 * medium_folder.c - a repository in a folder: flock for the lock; a file is written in unfinished/, synced and renamed.
 */
#include "tools/snapshot/folder.h"
#include "tools/snapshot/repository_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static enum err folder_open(struct repository *r)
{
    r->bare = vfs_posix();
    return OK;
}

static enum err folder_make(struct repository *r)
{
    static const char *const folders[] = {"files", "snapshots", "unfinished"};
    char path[VFS_PATH_MAX];

    if (mkdir(r->path, 0700) != 0 && errno != EEXIST)
        return repository_failed(r->path);
    if (!folder_is_empty(r->path))
        return err_set(ERR_INVALID, "%s is not a repository and is not empty: choose a new directory", r->path);
    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
        vfs_path(path, r->path, folders[i]);
        if (mkdir(path, 0700) != 0)
            return repository_failed(path);
    }
    return OK;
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

static enum err folder_index(struct repository *r)
{
    char files[VFS_PATH_MAX], *paths[] = {files, NULL};
    enum err e = OK;
    FTS *walk;

    vfs_path(files, r->path, "files");
    walk = fts_open(paths, FTS_LOGICAL, NULL);
    if (walk == NULL)
        return repository_failed(files);
    for (FTSENT *entry; e == OK && (entry = fts_read(walk)) != NULL;) {
        if (entry->fts_info == FTS_F && entry->fts_level > 0)
            repository_index(r, entry->fts_path + strlen(files) + 1, (uint64_t)entry->fts_statp->st_size);
        else if (entry->fts_errno != 0 && entry->fts_errno != ENOENT)
            e = err_set(ERR_IO, "%s: %s", entry->fts_path, strerror(entry->fts_errno));
    }
    fts_close(walk);
    return e;
}

static enum err folder_read(const struct repository *r, const char *name, int *fd)
{
    char path[VFS_PATH_MAX];

    vfs_path(path, r->path, name);
    *fd = open(path, O_RDONLY | O_CLOEXEC);
    return *fd >= 0 ? OK : repository_failed(path);
}

static enum err folder_draft(struct repository *r, struct repository_draft *out)
{
    char name[64];

    snprintf(name, sizeof name, "unfinished/%ld-%u", (long)getpid(), r->unfinished++);
    vfs_path(out->path, r->path, name);
    out->fd = open(out->path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    out->lasts = true;
    return out->fd >= 0 ? OK : repository_failed(out->path);
}

/* Each folder on the way to the name is made and synced. */
static enum err folder_keep(struct repository *r, const struct repository_draft *d, const char *name)
{
    char to[VFS_PATH_MAX], folder[VFS_PATH_MAX];

    if (fsync(d->fd) != 0)
        return repository_failed(d->path);
    memcpy(folder, r->path, sizeof folder);
    vfs_path(to, r->path, name);
    for (char *slash = to + strlen(r->path); (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        if (mkdir(to, 0755) == 0)
            TRY(r->bare->sync_dir(r->bare->context, folder));
        else if (errno != EEXIST)
            return repository_failed(to);
        memcpy(folder, to, sizeof folder);
    }
    if (rename(d->path, to) != 0)
        return repository_failed(to);
    return r->bare->sync_dir(r->bare->context, folder);
}

static void folder_close(struct repository *r)
{
    if (r->lock >= 0)
        close(r->lock);
}

const struct medium medium_folder = {
    .open = folder_open,
    .mark_read = repository_mark_read,
    .make = folder_make,
    .lock = folder_lock,
    .still_locked = folder_still_locked,
    .index = folder_index,
    .read = folder_read,
    .draft = folder_draft,
    .keep = folder_keep,
    .close = folder_close,
};
