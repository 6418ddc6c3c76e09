/*
 * bad_sector.c - preloaded into a server: the N-th block that commands read becomes unreadable, until the test says otherwise.
 *
 * Only the threads that execute commands are affected, so the node's own check finds the file whole. The state is in the file that
 * BAD_SECTOR_FILE names; all zeros is a healthy disk.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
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
} * state;

__attribute__((constructor)) static void map_state(void)
{
    const char *path = getenv("BAD_SECTOR_FILE");
    int fd = path != NULL ? open(path, O_RDWR) : -1;

    if (fd < 0 || (state = mmap(NULL, sizeof *state, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED)
        abort();
    close(fd);
}

static bool executes_commands(void)
{
    char name[16] = "";

    (void)prctl(PR_GET_NAME, name);
    return strncmp(name, "worker", strlen("worker")) == 0 || strcmp(name, "pool") == 0 || strcmp(name, "long") == 0;
}

ssize_t pread(int fd, void *to, size_t size, off_t offset)
{
    int64_t block = (int64_t)fd << 40 | offset;

    if (executes_commands()) {
        if (--state->reads_left == 0)
            state->bad_block = block;
        if (state->bad_block == block) {
            errno = EIO;
            return -1;
        }
    }
    return syscall(SYS_pread64, fd, to, size, offset);
}

ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    if (count != 1 || flags != RWF_NOWAIT)
        abort();
    return pread(fd, parts->iov_base, parts->iov_len, offset);
}
