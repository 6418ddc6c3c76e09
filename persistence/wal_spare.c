/*
 * wal_spare.c - the file of the next segment, created by a thread of its own.
 *
 * To create a file the system may have to read the folder and the inode table, which takes tens of milliseconds on a busy disk. So when
 * the current segment is full, writers ask for a spare file and keep appending until it is there. It is not made earlier, because its
 * rename should find those blocks in memory.
 *
 * (1) The spare is empty until it has a segment's name. A start removes one that was left behind.
 * (2) The next spare is asked for only after this one was renamed: both happen under write_lock.
 * (3) Without a spare the writer creates the file itself, at the latest when the segment has twice its size.
 */
#include "persistence/wal_priv.h"

enum { ALLOCATED_BYTES_MAX = 64 << 20 };

static void spare_path(const struct wal *wal, char out[VFS_PATH_MAX])
{
    vfs_path(out, wal->dir, "next.tmp");
}

/* A sync that has to find blocks for a file holds up writes to it meanwhile (ext4). So they are found here, if the disk has plenty. */
static enum err spare_create(struct wal *wal, int *handle)
{
    uint64_t bytes = wal->options.segment_bytes < ALLOCATED_BYTES_MAX ? wal->options.segment_bytes : ALLOCATED_BYTES_MAX;
    char path[VFS_PATH_MAX];

    spare_path(wal, path);
    TRY(wal->vfs->open(wal->vfs->context, path, VFS_CREATE, handle));
    if (wal->vfs->allocate != NULL && atomic_load(&wal->space_left) > (int64_t)(4 * bytes))
        wal->vfs->allocate(wal->vfs->context, *handle, bytes);
    return OK;
}

/* Each wake-up asks for one file. The next cannot come before the state has left SPARE_WANTED. */
static void spare_run(void *context)
{
    struct wal *wal = context;

    while (background_wait(&wal->spare.thread, BACKGROUND_FOREVER)) {
        int handle = -1;
        enum err e = spare_create(wal, &handle);

        pthread_mutex_lock(&wal->files_lock);
        wal->spare.handle = handle;
        wal->spare.state = e == OK ? SPARE_READY : SPARE_FAILED;
        pthread_mutex_unlock(&wal->files_lock);
    }
}

enum err wal_spare_start(struct wal *wal)
{
    return background_start(&wal->spare.thread, "log-spare", spare_run, wal);
}

void wal_spare_stop(struct wal *wal)
{
    char path[VFS_PATH_MAX];

    background_stop(&wal->spare.thread);
    if (wal->spare.state != SPARE_READY)
        return;
    wal->vfs->close(wal->vfs->context, wal->spare.handle);
    spare_path(wal, path);
    if (wal->vfs->unlink(wal->vfs->context, path) != OK)
        err_clear();
}

bool wal_spare_awaited(struct wal *wal, uint64_t bytes)
{
    bool awaited;

    if (!background_is_running(&wal->spare.thread) || bytes / 2 >= wal->options.segment_bytes)
        return false;
    pthread_mutex_lock(&wal->files_lock);
    if (wal->spare.state == SPARE_NONE) {
        wal->spare.state = SPARE_WANTED;
        background_wake(&wal->spare.thread);
    }
    awaited = wal->spare.state == SPARE_WANTED;
    pthread_mutex_unlock(&wal->files_lock);
    return awaited;
}

enum err wal_spare_take(struct wal *wal, const char *path, int *handle)
{
    char from[VFS_PATH_MAX];
    bool ready;

    pthread_mutex_lock(&wal->files_lock);
    ready = wal->spare.state == SPARE_READY;
    *handle = wal->spare.handle;
    if (wal->spare.state != SPARE_WANTED)
        wal->spare.state = SPARE_NONE;
    pthread_mutex_unlock(&wal->files_lock);
    if (ready) {
        spare_path(wal, from);
        if (wal->vfs->rename(wal->vfs->context, from, path) == OK)
            return OK;
        err_clear();
        wal->vfs->close(wal->vfs->context, *handle);
    }
    return wal->vfs->open(wal->vfs->context, path, VFS_CREATE, handle);
}
