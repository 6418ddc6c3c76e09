/*
 * encrypted_vfs.c - a table of open files, each a buffer.
 */
#include "persistence/encrypted/encrypted_vfs.h"

#include "base/alloc.h"
#include "persistence/encrypted/encrypted_file.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { READ_BYTES = 1 << 20 };

struct open_file {
    struct buf plain;
    int below; /* of a file that is written; -1 */
    char name[VFS_PATH_MAX];
};

struct encrypted_vfs {
    struct vfs vfs;
    struct vfs *below;
    const struct key *key;
    pthread_mutex_t lock;
    /* Under lock */
    struct open_file **files; /* by handle; NULL: free */
    int count;
};

static const char *name_of(const char *path)
{
    const char *name = strrchr(path, '/');

    while (name != NULL && name > path && name[-1] != '/')
        name--;
    return name != NULL ? name : path;
}

static struct open_file *file_new(const char *path)
{
    struct open_file *f = xcalloc(1, sizeof *f);
    size_t size;

    f->below = -1;
    snprintf(f->name, sizeof f->name, "%s", name_of(path));
    size = strlen(f->name);
    if (size > 4 && strcmp(f->name + size - 4, ".tmp") == 0)
        f->name[size - 4] = '\0';
    return f;
}

static void file_free(struct open_file *f)
{
    buf_free(&f->plain);
    free(f);
}

static int handle_take(struct encrypted_vfs *v, struct open_file *f)
{
    int i = 0;

    pthread_mutex_lock(&v->lock);
    while (i < v->count && v->files[i] != NULL)
        i++;
    if (i == v->count)
        v->files = xrealloc(v->files, (size_t)++v->count * sizeof *v->files);
    v->files[i] = f;
    pthread_mutex_unlock(&v->lock);
    return i;
}

static struct open_file *file_at(struct encrypted_vfs *v, int handle)
{
    struct open_file *f;

    pthread_mutex_lock(&v->lock);
    f = v->files[handle];
    pthread_mutex_unlock(&v->lock);
    return f;
}

/* ---- Reading ---- */

static enum err decrypt(struct encrypted_vfs *v, int handle, uint64_t size, struct open_file *f)
{
    struct encrypted_run *run = encrypted_begin(v->key, f->name, DECRYPT);
    struct buf piece = {0};
    enum err e = OK;

    for (uint64_t at = 0; at < size && e == OK; at += piece.size) {
        buf_clear(&piece);
        e = v->below->read_at(v->below->context, handle, buf_reserve(&piece, READ_BYTES), READ_BYTES, at, &piece.size);
        if (e == OK && piece.size == 0)
            e = err_set(ERR_IO, "%s was truncated while it was being read", f->name);
        if (e == OK)
            e = encrypted_add(run, buf_slice(&piece), &f->plain);
    }
    if (e == OK)
        e = encrypted_end(run, &f->plain);
    encrypted_free(run);
    buf_free(&piece);
    return e;
}

static enum err load(struct encrypted_vfs *v, const char *path, struct open_file *f)
{
    uint64_t size;
    int handle;
    enum err e;

    TRY(v->below->open(v->below->context, path, VFS_READ, &handle));
    e = v->below->size(v->below->context, handle, &size);
    if (e == OK && size > ENCRYPTED_VFS_BYTES_MAX)
        e = err_set(ERR_TOO_BIG, "%s is too large for a file of this kind", path);
    if (e == OK)
        e = decrypt(v, handle, size, f);
    v->below->close(v->below->context, handle);
    return e;
}

static enum err vfs_open(void *context, const char *path, enum vfs_mode mode, int *handle)
{
    struct encrypted_vfs *v = context;
    struct open_file *f;
    enum err e;

    if (mode == VFS_WRITE)
        return err_set(ERR_INVALID, "%s is encrypted and can only be written as a whole", path);
    f = file_new(path);
    e = mode == VFS_READ ? load(v, path, f) : v->below->open(v->below->context, path, VFS_CREATE, &f->below);
    if (e == OK)
        *handle = handle_take(v, f);
    else
        file_free(f);
    return e;
}

static void vfs_close(void *context, int handle)
{
    struct encrypted_vfs *v = context;
    struct open_file *f;

    pthread_mutex_lock(&v->lock);
    f = v->files[handle];
    v->files[handle] = NULL;
    pthread_mutex_unlock(&v->lock);
    if (f->below >= 0)
        v->below->close(v->below->context, f->below);
    file_free(f);
}

static enum err vfs_read_at(void *context, int handle, void *buffer, size_t size, uint64_t offset, size_t *got)
{
    const struct open_file *f = file_at(context, handle);
    size_t left = offset < f->plain.size ? f->plain.size - (size_t)offset : 0;

    *got = size < left ? size : left;
    if (*got > 0)
        memcpy(buffer, f->plain.data + offset, *got);
    return OK;
}

static enum err vfs_size(void *context, int handle, uint64_t *size)
{
    *size = file_at(context, handle)->plain.size;
    return OK;
}

/* ---- Writing ---- */

static enum err vfs_write_at(void *context, int handle, struct slice bytes, uint64_t offset)
{
    struct open_file *f = file_at(context, handle);

    if (f->below < 0 || offset != f->plain.size)
        return err_set(ERR_INVALID, "%s is encrypted and can only be written sequentially", f->name);
    buf_append_slice(&f->plain, bytes);
    return OK;
}

static enum err vfs_sync(void *context, int handle)
{
    struct encrypted_vfs *v = context;
    struct open_file *f = file_at(v, handle);
    struct encrypted_run *run = encrypted_begin(v->key, f->name, ENCRYPT);
    struct buf out = {0};
    enum err e;

    e = encrypted_add(run, buf_slice(&f->plain), &out);
    if (e == OK)
        e = encrypted_end(run, &out);
    if (e == OK)
        e = v->below->write_at(v->below->context, f->below, buf_slice(&out), 0);
    if (e == OK)
        e = v->below->sync(v->below->context, f->below);
    encrypted_free(run);
    buf_free(&out);
    return e;
}

static enum err vfs_truncate(void *context, int handle, uint64_t size)
{
    (void)size;
    return err_set(ERR_INVALID, "%s is encrypted and cannot be truncated", file_at(context, handle)->name);
}

/* ---- As below ---- */

static enum err vfs_rename(void *context, const char *from, const char *to)
{
    struct encrypted_vfs *v = context;

    return v->below->rename(v->below->context, from, to);
}

static enum err vfs_unlink(void *context, const char *path)
{
    struct encrypted_vfs *v = context;

    return v->below->unlink(v->below->context, path);
}

static enum err vfs_make_dir(void *context, const char *path)
{
    struct encrypted_vfs *v = context;

    return v->below->make_dir(v->below->context, path);
}

static enum err vfs_list(void *context, const char *dir, vfs_each *each, void *each_context)
{
    struct encrypted_vfs *v = context;

    return v->below->list(v->below->context, dir, each, each_context);
}

static enum err vfs_sync_dir(void *context, const char *dir)
{
    struct encrypted_vfs *v = context;

    return v->below->sync_dir(v->below->context, dir);
}

static enum err vfs_free_space(void *context, const char *dir, uint64_t *bytes)
{
    struct encrypted_vfs *v = context;

    return v->below->free_space(v->below->context, dir, bytes);
}

static msec_t vfs_now_ms(void *context)
{
    struct encrypted_vfs *v = context;

    return v->below->now_ms(v->below->context);
}

static uint64_t vfs_monotonic_us(void *context)
{
    struct encrypted_vfs *v = context;

    return v->below->monotonic_us(v->below->context);
}

static void vfs_boot(void *context, char out[VFS_BOOT_MAX])
{
    struct encrypted_vfs *v = context;

    v->below->boot(v->below->context, out);
}

/* ---- Life ---- */

struct vfs *encrypted_vfs_new(struct vfs *below, const struct key *key)
{
    struct encrypted_vfs *v = xcalloc(1, sizeof *v);

    v->below = below;
    v->key = key;
    pthread_mutex_init(&v->lock, NULL);
    v->vfs = (struct vfs){
        .context = v,
        .open = vfs_open,
        .close = vfs_close,
        .read_at = vfs_read_at,
        .write_at = vfs_write_at,
        .sync = vfs_sync,
        .truncate = vfs_truncate,
        .size = vfs_size,
        .rename = vfs_rename,
        .unlink = vfs_unlink,
        .make_dir = vfs_make_dir,
        .list = vfs_list,
        .sync_dir = vfs_sync_dir,
        .free_space = vfs_free_space,
        .now_ms = vfs_now_ms,
        .monotonic_us = vfs_monotonic_us,
        .boot = vfs_boot,
    };
    return &v->vfs;
}

void encrypted_vfs_free(struct vfs *vfs)
{
    struct encrypted_vfs *v;

    if (vfs == NULL)
        return;
    v = vfs->context;
    pthread_mutex_destroy(&v->lock);
    free(v->files);
    free(v);
}
