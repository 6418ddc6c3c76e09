/*
 * sick_disk.c - preloaded into a server: calls about the files below one path are delayed, hang or fail, as sick_disk.py directs.
 *
 * The state is in the file that SICK_DISK_FILE names. Standard output and standard error are never affected.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum kind { KIND_SYNC, KIND_WRITE, KIND_READ, KIND_METADATA, KINDS };
enum { POLL_MS = 50 };

static struct state {
    _Atomic int32_t delay_ms[KINDS]; /* a negative number is an errno */
    _Atomic int32_t free_mb;         /* negative: what the file system says */
    char prefix[512];
} *state;
static bool is_steady;

__attribute__((constructor)) static void map_state(void)
{
    const char *path = getenv("SICK_DISK_FILE");
    const int fd = path != NULL ? open(path, O_RDONLY) : -1;

    if (fd < 0 || (state = mmap(NULL, sizeof *state, PROT_READ, MAP_SHARED, fd, 0)) == MAP_FAILED)
        abort();
    close(fd);
    is_steady = getenv("SICK_DISK_STEADY") != NULL;
}

static int64_t now_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static bool affects_path(enum kind kind, const char *path)
{
    return state != NULL && state->delay_ms[kind] != 0 && strncmp(path, state->prefix, strlen(state->prefix)) == 0;
}

static bool affects_fd(enum kind kind, int fd)
{
    char name[32], path[PATH_MAX];
    ssize_t size;

    if (state == NULL || state->delay_ms[kind] == 0 || fd <= STDERR_FILENO)
        return false;
    (void)snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    size = readlink(name, path, sizeof path - 1);
    path[size > 0 ? size : 0] = '\0';
    return affects_path(kind, path);
}

/* Waits for the delay, which may change meanwhile. Returns false, with errno set, if the call must fail. */
static bool endure(enum kind kind)
{
    const int64_t began_ms = now_ms();

    for (;;) {
        const int32_t delay_ms = state->delay_ms[kind];
        const int64_t left_ms = began_ms + delay_ms - now_ms();

        if (delay_ms < 0)
            errno = -delay_ms;
        if (left_ms <= 0)
            return delay_ms >= 0;
        usleep((useconds_t)(left_ms < POLL_MS ? left_ms : POLL_MS) * 1000);
    }
}

static void *next(void *_Atomic *known, const char *name)
{
    if (*known == NULL)
        *known = dlsym(RTLD_NEXT, name);
    return *known;
}

#define FORWARD(name, kind, affects, file, ...)                                                                                            \
    static void *_Atomic original;                                                                                                         \
    const ssize_t result = affects(kind, file) && !endure(kind) ? -1 : ((typeof(name) *)next(&original, #name))(__VA_ARGS__)

static int pretend_sync(int fd)
{
    return affects_fd(KIND_SYNC, fd) && !endure(KIND_SYNC) ? -1 : 0;
}

int fsync(int fd)
{
    if (is_steady)
        return pretend_sync(fd);
    FORWARD(fsync, KIND_SYNC, affects_fd, fd, fd);
    return (int)result;
}

int fdatasync(int fildes)
{
    if (is_steady)
        return pretend_sync(fildes);
    FORWARD(fdatasync, KIND_SYNC, affects_fd, fildes, fildes);
    return (int)result;
}

ssize_t write(int fd, const void *buf, size_t n)
{
    FORWARD(write, KIND_WRITE, affects_fd, fd, fd, buf, n);
    return result;
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    const int flags = is_steady ? fcntl(fd, F_GETFL) : 0;

    if (flags > 0 && (flags & O_DIRECT) != 0) /* the server's probe would wait for the real disk */
        (void)fcntl(fd, F_SETFL, flags & ~O_DIRECT);
    FORWARD(pwrite, KIND_WRITE, affects_fd, fd, fd, buf, n, offset);
    return result;
}

/* The files of a steady disk stay in the page cache. */
int posix_fadvise(int fd, off_t offset, off_t len, int advise)
{
    static void *_Atomic original;

    return is_steady ? 0 : ((typeof(posix_fadvise) *)next(&original, "posix_fadvise"))(fd, offset, len, advise);
}

int fflush(FILE *stream)
{
    FORWARD(fflush, KIND_WRITE, affects_fd, stream != NULL ? fileno(stream) : -1, stream);
    return (int)result;
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
    FORWARD(pread, KIND_READ, affects_fd, fd, fd, buf, nbytes, offset);
    return result;
}

int rename(const char *old, const char *new)
{
    FORWARD(rename, KIND_METADATA, affects_path, old, old, new);
    return (int)result;
}

int unlink(const char *name)
{
    FORWARD(unlink, KIND_METADATA, affects_path, name, name);
    return (int)result;
}

int ftruncate(int fd, off_t length)
{
    FORWARD(ftruncate, KIND_METADATA, affects_fd, fd, fd, length);
    return (int)result;
}

/* Nothing of a disk with sick reads is in the page cache. */
ssize_t preadv2(int fp, const struct iovec *iovec, int count, off_t offset, int flags)
{
    static void *_Atomic original;

    if (affects_fd(KIND_READ, fp)) {
        errno = EAGAIN;
        if ((flags & RWF_NOWAIT) != 0 || !endure(KIND_READ))
            return -1;
    }
    return ((typeof(preadv2) *)next(&original, "preadv2"))(fp, iovec, count, offset, flags);
}

static int with_free_space(ssize_t result, struct statvfs *disk)
{
    const int32_t free_mb = state != NULL ? state->free_mb : -1;

    if (result == 0 && free_mb >= 0)
        disk->f_bfree = disk->f_bavail = (uint64_t)free_mb * 1024 * 1024 / disk->f_frsize;
    return (int)result;
}

int statvfs(const char *file, struct statvfs *buf)
{
    FORWARD(statvfs, KIND_METADATA, affects_path, file, file, buf);
    return with_free_space(result, buf);
}

int fstatvfs(int fildes, struct statvfs *buf)
{
    FORWARD(fstatvfs, KIND_METADATA, affects_fd, fildes, fildes, buf);
    return with_free_space(result, buf);
}
