/*
 * empty_reads.c - preloaded: every other preadv2 with RWF_NOWAIT returns 0, as it may on Linux 5.9 and 5.10 (BUGS in readv(2)).
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <stdatomic.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    static atomic_uint calls;

    if ((flags & RWF_NOWAIT) != 0 && atomic_fetch_add(&calls, 1) % 2 == 0)
        return 0;
    return syscall(SYS_preadv2, fd, parts, count, offset, 0L, flags);
}
