/*
 * vfs_watched.c - each operation is that of vfs_posix() between two marks of base/progress.h.
 */
#include "persistence/vfs_watched.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/progress.h"

enum { HANDLE_BUCKETS = 1024 };

static struct vfs watched;
static const struct vfs *plain;

/* A sync may take longer the more it has to write. Handles that share a bucket only blur that allowance. */
static _Atomic uint64_t *unsynced_bytes(int handle)
{
    static _Atomic uint64_t buckets[HANDLE_BUCKETS];

    return &buckets[(unsigned)handle % HANDLE_BUCKETS];
}

static enum err ended(enum err e)
{
    progress_end();
    return e;
}

static enum err watched_open(void *context, const char *path, enum vfs_mode mode, int *handle)
{
    progress_begin(PROGRESS_LOG_METADATA, 0);
    return ended(plain->open(context, path, mode, handle));
}

static void watched_close(void *context, int handle)
{
    progress_begin(PROGRESS_LOG_METADATA, atomic_exchange(unsynced_bytes(handle), 0));
    plain->close(context, handle);
    progress_end();
}

static enum err watched_read_at(void *context, int handle, void *buffer, size_t size, uint64_t offset, size_t *got)
{
    progress_begin(PROGRESS_LOG_READ, size);
    return ended(plain->read_at(context, handle, buffer, size, offset, got));
}

static enum err watched_write_at(void *context, int handle, struct slice bytes, uint64_t offset)
{
    atomic_fetch_add_explicit(unsynced_bytes(handle), bytes.size, memory_order_relaxed);
    progress_begin(PROGRESS_LOG_WRITE, bytes.size);
    return ended(plain->write_at(context, handle, bytes, offset));
}

static enum err watched_sync(void *context, int handle)
{
    progress_begin(PROGRESS_LOG_SYNC, atomic_exchange(unsynced_bytes(handle), 0));
    return ended(plain->sync(context, handle));
}

static enum err watched_truncate(void *context, int handle, uint64_t size)
{
    progress_begin(PROGRESS_LOG_METADATA, 0);
    return ended(plain->truncate(context, handle, size));
}

static enum err watched_rename(void *context, const char *from, const char *to)
{
    progress_begin(PROGRESS_LOG_METADATA, 0);
    return ended(plain->rename(context, from, to));
}

static enum err watched_sync_dir(void *context, const char *dir)
{
    progress_begin(PROGRESS_LOG_SYNC, 0);
    return ended(plain->sync_dir(context, dir));
}

static enum err watched_free_space(void *context, const char *dir, uint64_t *bytes)
{
    progress_begin(PROGRESS_LOG_METADATA, 0);
    return ended(plain->free_space(context, dir, bytes));
}

/* Deleting and preallocating are left out: they can take long on a healthy disk, and no client waits for them. */
static void fill_in(void)
{
    plain = vfs_posix();
    watched = *plain;
    watched.open = watched_open;
    watched.close = watched_close;
    watched.read_at = watched_read_at;
    watched.write_at = watched_write_at;
    watched.sync = watched_sync;
    watched.truncate = watched_truncate;
    watched.rename = watched_rename;
    watched.sync_dir = watched_sync_dir;
    watched.free_space = watched_free_space;
}

struct vfs *vfs_watched(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, fill_in);
    return &watched;
}
