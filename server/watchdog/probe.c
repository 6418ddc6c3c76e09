/*
 * probe.c - the files stay open and are overwritten in place, so a probe allocates nothing. Direct I/O keeps the page cache from answering.
 */
#include "server/watchdog/probe.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/progress.h"
#include "persistence/vfs.h"

enum { BLOCK_BYTES = 4096 };
enum { DISK_LOG, DISK_STORE, DISKS };

struct disk {
    char dir[VFS_PATH_MAX];
    int fd; /* -1: not open */
    uint64_t free_bytes;
};

struct probe {
    struct disk disks[DISKS];
};

/* ---- The steps. Each returns false with errno set if it fails. ---- */

static bool open_file(struct disk *d)
{
    char path[VFS_PATH_MAX];

    if (d->fd >= 0)
        return true;
    d->fd = open(d->dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (d->fd < 0) { /* file systems and sandboxes refuse O_TMPFILE with various errors */
        vfs_path(path, d->dir, "probe.tmp");
        d->fd = open(path, O_CREAT | O_RDWR | O_NOFOLLOW | O_CLOEXEC, 0600);
        if (d->fd >= 0)
            (void)unlink(path);
    }
    if (d->fd >= 0)
        (void)fcntl(d->fd, F_SETFL, O_DIRECT); /* not every file system has it */
    return d->fd >= 0;
}

static bool write_block(struct disk *d)
{
    alignas(BLOCK_BYTES) uint8_t block[BLOCK_BYTES];

    memset(block, 'p', sizeof block); /* some storage does not write zeros */
    if (pwrite(d->fd, block, sizeof block, 0) >= 0)
        return true;
    /* Direct I/O may need larger blocks here. */
    return errno == EINVAL && fcntl(d->fd, F_SETFL, 0) == 0 && pwrite(d->fd, block, sizeof block, 0) >= 0;
}

static bool sync_block(struct disk *d)
{
    return fdatasync(d->fd) == 0;
}

static bool read_block(struct disk *d)
{
    alignas(BLOCK_BYTES) uint8_t block[BLOCK_BYTES];

    (void)posix_fadvise(d->fd, 0, 0, POSIX_FADV_DONTNEED); /* where there is no direct I/O */
    return pread(d->fd, block, sizeof block, 0) >= 0;
}

static bool ask_free_space(struct disk *d)
{
    struct statvfs about;

    if (fstatvfs(d->fd, &about) != 0)
        return false;
    d->free_bytes = (uint64_t)about.f_bavail * about.f_frsize;
    return true;
}

static const struct step {
    bool (*run)(struct disk *d);
    enum progress_kind kind[DISKS];
} steps[] = {
    {.run = open_file, .kind = {PROGRESS_LOG_METADATA, PROGRESS_STORE_METADATA}},
    {.run = write_block, .kind = {PROGRESS_LOG_WRITE, PROGRESS_STORE_WRITE}},
    {.run = sync_block, .kind = {PROGRESS_LOG_SYNC, PROGRESS_STORE_SYNC}},
    {.run = read_block, .kind = {PROGRESS_LOG_READ, PROGRESS_STORE_READ}},
    {.run = ask_free_space, .kind = {PROGRESS_LOG_METADATA, PROGRESS_STORE_METADATA}},
};

/* ---- A probe ---- */

static void close_file(struct disk *d)
{
    if (d->fd >= 0)
        close(d->fd);
    d->fd = -1;
}

/* A lack of space, memory or descriptors is no fault of the disk, and a deleted folder is reported as damage. */
static bool is_disk_fault(int error)
{
    return error != ENOSPC && error != EDQUOT && error != ENOMEM && error != EMFILE && error != ENFILE && error != ENOENT && error != EINTR;
}

static bool run_step(struct probe *p, size_t disk, const struct step *step, struct probe_result *result)
{
    const msec_t began_ms = clock_steady_ms();
    msec_t took_ms;
    bool has_succeeded;

    progress_begin(step->kind[disk], 0);
    has_succeeded = step->run(&p->disks[disk]);
    if (!has_succeeded && is_disk_fault(errno)) {
        result->failed |= 1U << step->kind[disk];
        close_file(&p->disks[disk]); /* one bad block must not condemn the disk */
    }
    progress_end();
    took_ms = clock_steady_ms() - began_ms;
    if (took_ms > result->slowest_ms)
        result->slowest_ms = took_ms;
    result->is_complete &= has_succeeded;
    return has_succeeded;
}

struct probe_result probe_run(struct probe *p)
{
    struct probe_result result = {.began_ms = clock_steady_ms(), .is_complete = true, .free_bytes = UINT64_MAX};

    for (size_t disk = 0; disk < DISKS; disk++) {
        for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++)
            if (!run_step(p, disk, &steps[i], &result))
                break;
        if (p->disks[disk].free_bytes < result.free_bytes)
            result.free_bytes = p->disks[disk].free_bytes;
    }
    return result;
}

struct probe_space probe_space(const char *data_dir)
{
    struct probe_space space = {0};

    for (size_t disk = 0; disk < DISKS; disk++) {
        char dir[VFS_PATH_MAX];
        struct statvfs about;

        vfs_path(dir, data_dir, disk == DISK_LOG ? "log" : "store");
        progress_begin(disk == DISK_LOG ? PROGRESS_LOG_METADATA : PROGRESS_STORE_METADATA, 0);
        if (statvfs(dir, &about) == 0 && (space.total_bytes == 0 || (uint64_t)about.f_bavail * about.f_frsize < space.free_bytes))
            space = (struct probe_space){(uint64_t)about.f_bavail * about.f_frsize, (uint64_t)about.f_blocks * about.f_frsize};
        progress_end();
    }
    return space;
}

struct probe *probe_new(const char *data_dir)
{
    struct probe *p = xcalloc(1, sizeof *p);

    vfs_path(p->disks[DISK_LOG].dir, data_dir, "log");
    vfs_path(p->disks[DISK_STORE].dir, data_dir, "store");
    p->disks[DISK_LOG].fd = p->disks[DISK_STORE].fd = -1;
    return p;
}

void probe_free(struct probe *p)
{
    if (p == NULL)
        return;
    for (size_t disk = 0; disk < DISKS; disk++)
        close_file(&p->disks[disk]);
    free(p);
}
