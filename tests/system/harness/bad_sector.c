/*
 * bad_sector.c - preloaded into a server, whose reads then fail as the test says.
 *
 * Either the N-th block that commands read becomes unreadable for them, or every N-th read of a sorted file fails once, on any thread.
 * The scrub is never affected, so the node's own check finds the file whole. The state is in the file that BAD_SECTOR_FILE names; all zeros
 * is a healthy disk.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static struct {
    _Atomic int64_t reads_left; /* the read that counts it down to 0 chooses the block */
    _Atomic int64_t bad_block;  /* its descriptor and offset; 0: none */
    _Atomic int64_t period;     /* one of so many reads fails; 0: none */
    _Atomic int64_t reads;      /* that were counted for the period */
} *state;

__attribute__((constructor)) static void map_state(void)
{
    const char *path = getenv("BAD_SECTOR_FILE");
    int fd = path != NULL ? open(path, O_RDWR) : -1;

    if (fd < 0 || (state = mmap(NULL, sizeof *state, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED)
        abort();
    close(fd);
}

static bool is_thread(const char *prefix)
{
    char name[16] = "";

    (void)prctl(PR_GET_NAME, name);
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

static bool is_sorted_file(int fd)
{
    char link[32], path[PATH_MAX] = "";

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && strstr(path, ".sst") != NULL;
}

static bool fails(int fd, off_t offset)
{
    int64_t block = (int64_t)fd << 40 | offset, period = state->period;

    if (period > 0)
        return !is_thread("scrub") && is_sorted_file(fd) && ++state->reads % period == 0;
    if (!is_thread("worker") && !is_thread("pool") && !is_thread("long"))
        return false;
    if (!is_sorted_file(fd)) /* these threads also read the log, whenever a replica connects */
        return false;
    if (--state->reads_left == 0)
        state->bad_block = block;
    return state->bad_block == block;
}

ssize_t pread(int fd, void *to, size_t size, off_t offset)
{
    if (!fails(fd, offset))
        return syscall(SYS_pread64, fd, to, size, offset);
    errno = EIO;
    return -1;
}

ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    if (count != 1 || flags != RWF_NOWAIT)
        abort();
    return pread(fd, parts->iov_base, parts->iov_len, offset);
}
