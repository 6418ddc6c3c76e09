/*
 * page_cache.c - preloaded into a server: a page cache that a test can empty, over a disk that takes a millisecond for a read.
 *
 * A read that must not wait starts the disk and fails. The block arrives only when somebody waits for it. The state is in the file
 * that PAGE_CACHE_FILE names; all zeros is an empty cache.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { BLOCK_BITS = 22, READ_US = 1000 };
enum { ABSENT, STARTED, PRESENT };

static struct {
    atomic_int under_way, most_under_way;
    atomic_int not_started; /* reads that were waited for from their beginning */
    atomic_uchar blocks[1 << BLOCK_BITS];
} *cache;

__attribute__((constructor)) static void map_state(void)
{
    const char *path = getenv("PAGE_CACHE_FILE");
    int fd = path != NULL ? open(path, O_RDWR) : -1;

    if (fd < 0 || (cache = mmap(NULL, sizeof *cache, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED)
        abort();
    close(fd);
}

static atomic_uchar *block_of(int fd, off_t offset)
{
    return &cache->blocks[((uint64_t)fd << 40 | (uint64_t)offset) * UINT64_C(0x9E3779B97F4A7C15) >> (64 - BLOCK_BITS)];
}

ssize_t pread(int fd, void *to, size_t size, off_t offset)
{
    unsigned char state = atomic_exchange(block_of(fd, offset), PRESENT);

    cache->under_way -= state == STARTED;
    cache->not_started += state == ABSENT;
    if (state != PRESENT)
        usleep(READ_US);
    return syscall(SYS_pread64, fd, to, size, offset);
}

ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    unsigned char state = ABSENT;

    if (count != 1 || flags != RWF_NOWAIT)
        abort();
    if (atomic_compare_exchange_strong(block_of(fd, offset), &state, STARTED)) {
        int now = ++cache->under_way, most = cache->most_under_way;

        while (now > most && !atomic_compare_exchange_weak(&cache->most_under_way, &most, now))
            continue;
    }
    if (state == PRESENT)
        return syscall(SYS_pread64, fd, parts->iov_base, parts->iov_len, offset);
    errno = EAGAIN;
    return -1;
}
