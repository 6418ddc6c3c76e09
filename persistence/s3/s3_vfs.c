/*
 * s3_vfs.c - handles are descriptors of temporary files, so the system's vfs does nearly everything that takes a handle.
 */
#include "persistence/s3/s3_vfs.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* Objects of this size pass through memory if the disk is full, so that archiving goes on. */
enum { ORDINARY_BYTES = 40 << 20 };

struct s3_vfs {
    struct vfs vfs;
    struct s3 *s3;
    size_t url_size;
    int created; /* the file that waits for its name; -1: none */
    char created_path[VFS_PATH_MAX];
};

static const char *name_of(const struct s3_vfs *v, const char *path)
{
    check(strlen(path) > v->url_size && path[v->url_size] == '/');
    return path + v->url_size + 1;
}

static bool is_created(const struct s3_vfs *v, const char *path)
{
    return v->created >= 0 && strcmp(path, v->created_path) == 0;
}

static void drop_created(struct s3_vfs *v)
{
    if (v->created >= 0)
        close(v->created);
    v->created = -1;
}

static enum err keep_created(struct s3_vfs *v, const char *path, int file)
{
    drop_created(v);
    snprintf(v->created_path, sizeof v->created_path, "%s", path);
    v->created = fcntl(file, F_DUPFD_CLOEXEC, 0);
    return v->created >= 0 ? OK : err_set(ERR_IO, "%s: %s", path, strerror(errno));
}

static enum err object_open(void *context, const char *path, enum vfs_mode mode, int *handle)
{
    struct s3_vfs *v = context;
    uint64_t sum;
    enum err e;
    int file;

    if (mode == VFS_WRITE)
        return err_set(ERR_INVALID, "%s is an S3 object and can only be written as a whole", path);
    file = spool_disk_has(ORDINARY_BYTES) ? spool_descriptor() : -1;
    if (file < 0)
        file = memfd_create("object", MFD_CLOEXEC);
    if (file < 0)
        return err_set(ERR_IO, "%s: %s", path, strerror(errno));
    e = mode == VFS_READ ? s3_get(v->s3, name_of(v, path), file, &sum) : keep_created(v, path, file);
    if (e == OK)
        *handle = file;
    else
        close(file);
    return e;
}

static enum err object_write(void *context, int handle, struct slice bytes, uint64_t offset)
{
    const struct s3_vfs *v = context;

    if (offset + bytes.size > ORDINARY_BYTES && !spool_disk_has(bytes.size))
        return err_set(ERR_IO, "the local disk has no room for a temporary copy of %s", v->created_path);
    return vfs_posix()->write_at(vfs_posix()->context, handle, bytes, offset);
}

/* An object becomes durable by its upload. */
static enum err object_sync(void *context, int handle)
{
    (void)context, (void)handle;
    return OK;
}

static enum err object_rename(void *context, const char *from, const char *to)
{
    struct s3_vfs *v = context;

    if (!is_created(v, from))
        return err_set(ERR_INVALID, "%s is an S3 object and cannot be renamed", from);
    TRY(s3_put(v->s3, name_of(v, to), v->created));
    drop_created(v);
    return OK;
}

static enum err object_unlink(void *context, const char *path)
{
    struct s3_vfs *v = context;

    if (!is_created(v, path))
        return s3_delete(v->s3, name_of(v, path));
    drop_created(v);
    return OK;
}

struct listing {
    vfs_each *each;
    void *context;
};

static void listed(void *listing, const char *name, uint64_t bytes)
{
    const struct listing *l = listing;

    (void)bytes;
    l->each(l->context, name);
}

static enum err folder_list(void *context, const char *dir, vfs_each *each, void *each_context)
{
    struct s3_vfs *v = context;
    char folder[VFS_PATH_MAX];

    vfs_path(folder, name_of(v, dir), "");
    return s3_list(v->s3, folder, false, listed, &(struct listing){each, each_context});
}

static enum err folder_is_there(void *context, const char *dir)
{
    (void)context, (void)dir;
    return OK;
}

static enum err unlimited_space(void *context, const char *dir, uint64_t *bytes)
{
    (void)context, (void)dir;
    *bytes = INT64_MAX;
    return OK;
}

enum err s3_vfs_open(const struct s3_options *o, struct vfs **out)
{
    struct s3_vfs *v;
    struct s3 *s3;

    TRY(s3_open(o, &s3));
    v = xmalloc(sizeof *v);
    *v = (struct s3_vfs){.vfs = *vfs_posix(), .s3 = s3, .url_size = strlen(o->url), .created = -1};
    v->vfs.context = v;
    v->vfs.open = object_open;
    v->vfs.write_at = object_write;
    v->vfs.sync = object_sync;
    v->vfs.rename = object_rename;
    v->vfs.unlink = object_unlink;
    v->vfs.list = folder_list;
    v->vfs.make_dir = v->vfs.sync_dir = folder_is_there;
    v->vfs.free_space = unlimited_space;
    *out = &v->vfs;
    return OK;
}

void s3_vfs_close(struct vfs *vfs)
{
    struct s3_vfs *v = vfs->context;

    drop_created(v);
    s3_close(v->s3);
    free(v);
}

struct s3 *s3_vfs_service(const struct vfs *vfs)
{
    return ((const struct s3_vfs *)vfs->context)->s3;
}
