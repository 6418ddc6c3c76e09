/*
 * medium_bucket.c - a repository in object storage. Files of nodes pass through TMPDIR one at a time, without a name there, so an
 * interrupted command leaves nothing on this machine.
 */
#include "persistence/s3/s3_vfs.h"
#include "tools/scratch.h"
#include "tools/snapshot/common/interrupt.h"
#include "tools/snapshot/repository/bucket_lock.h"
#include "tools/snapshot/repository/repository_priv.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static struct s3 *service(const struct repository *r)
{
    return s3_vfs_service(r->bare);
}

static enum err bucket_open(struct repository *r)
{
    repository_s3.url = r->path;
    if (r->use != REPOSITORY_READ)
        interrupt_watch(&repository_s3);
    return s3_vfs_open(&repository_s3, &r->bare);
}

static void note_any(void *any, const char *name, uint64_t bytes)
{
    (void)name, (void)bytes;
    *(bool *)any = true;
}

/* `push` sends no mark for a repository without a key. The first backup into it adds one, which servers look for. */
static enum err bucket_mark_read(struct repository *r)
{
    enum err e = repository_mark_read(r);
    bool pushed = false;

    if (e != ERR_NOT_FOUND)
        return e;
    TRY(s3_list(service(r), "files/", true, note_any, &pushed));
    if (!pushed)
        return err_set(e, "%s holds no repository", r->path);
    mark_format(NULL, &r->mark);
    return r->use == REPOSITORY_ADD ? s3_put_bytes(service(r), REPOSITORY_MARK, buf_slice(&r->mark)) : OK;
}

static enum err bucket_make(struct repository *r)
{
    (void)r;
    return OK;
}

/* A reader takes no lock: it may lack the right to write. */
static enum err bucket_lock(struct repository *r)
{
    return r->use == REPOSITORY_READ ? OK : bucket_lock_take(&repository_s3, r->use == REPOSITORY_DELETE, &r->bucket_lock);
}

static enum err bucket_still_locked(struct repository *r)
{
    return bucket_lock_check(r->bucket_lock);
}

static enum err bucket_index(struct repository *r)
{
    return s3_list(service(r), "files/", true, repository_index, r);
}

static enum err bucket_draft(struct repository *r, struct repository_draft *out)
{
    (void)r;
    snprintf(out->path, sizeof out->path, "%s/cairn-object-XXXXXX", scratch_folder());
    out->fd = mkostemp(out->path, O_CLOEXEC);
    out->lasts = false;
    if (out->fd < 0)
        return repository_failed(out->path);
    (void)unlink(out->path);
    return OK;
}

static enum err bucket_sizes(const struct repository *r, const char *name, repository_size *each, void *context)
{
    char folder[VFS_PATH_MAX];

    vfs_path(folder, name, "");
    return s3_list(service(r), folder, true, each, context);
}

static enum err bucket_read(const struct repository *r, const char *name, int *fd)
{
    struct repository_draft d;
    uint64_t sum;
    enum err e;

    TRY(bucket_draft(NULL, &d));
    e = s3_get(service(r), name, d.fd, &sum);
    if (e == OK && lseek(d.fd, 0, SEEK_SET) != 0)
        e = repository_failed(d.path);
    if (e == OK)
        *fd = d.fd;
    else
        repository_draft_end(&d);
    return e;
}

static enum err bucket_keep(struct repository *r, const struct repository_draft *d, const char *name)
{
    return s3_put(service(r), name, d->fd);
}

static void bucket_close(struct repository *r)
{
    bucket_lock_release(r->bucket_lock);
    if (r->bare != NULL)
        s3_vfs_close(r->bare);
}

const struct medium medium_bucket = {
    .claims_folder = "locks",
    .open = bucket_open,
    .mark_read = bucket_mark_read,
    .make = bucket_make,
    .lock = bucket_lock,
    .still_locked = bucket_still_locked,
    .index = bucket_index,
    .sizes = bucket_sizes,
    .read = bucket_read,
    .draft = bucket_draft,
    .keep = bucket_keep,
    .close = bucket_close,
};
