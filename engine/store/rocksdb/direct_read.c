/*
 * direct_read.c - reads that bypass the page cache.
 *
 * A buffered read of a block that is not cached allocates a page, reclaims another one and notifies the disk. That takes more than twice
 * the processor time of a direct read in a batch. Linux AIO is used because many container runtimes forbid io_uring.
 *
 * (1) When direct_read_all returns, the kernel has let go of every buffer.
 * (2) An AIO context serves one call at a time. Contexts are kept until the process ends, because destroying one takes milliseconds.
 * Threads: any.
 */
#include "engine/store/rocksdb/direct_read.h"

#include "base/check.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef SYS_cachestat
#define SYS_cachestat 451 /* the same on x86-64 and arm64 */
#endif

enum {
    ALIGNMENT_MAX = 4096, /* of offsets, sizes and buffers; a disk with larger sectors refuses the reads */
    CONTEXTS_MAX = 32,
};

static struct context {
    atomic_bool busy;
    aio_context_t id; /* 0: not set up yet */
} contexts[CONTEXTS_MAX];

static atomic_bool unavailable; /* the kernel lacks or forbids one of the calls */

bool direct_read_is_uncached(int fd, uint64_t offset, size_t size)
{
    const uint64_t range[2] = {offset, size};
    struct {
        uint64_t cached, dirty, writeback, evicted, recently_evicted;
    } pages = {0};

    if (atomic_load_explicit(&unavailable, memory_order_relaxed))
        return false;
    if (syscall(SYS_cachestat, fd, range, &pages, 0) == 0)
        return pages.cached == 0;
    atomic_store(&unavailable, true);
    return false;
}

int direct_read_open(int fd)
{
    char path[32];

    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd); /* the file's own name may be gone */
    return open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);
}

unsigned direct_read_alignment(int fd)
{
#ifdef STATX_DIOALIGN /* Linux 6.1; not every file system answers */
    struct statx about;

    if (statx(fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &about) == 0 && (about.stx_mask & STATX_DIOALIGN) != 0 &&
        about.stx_dio_offset_align > 0 && ALIGNMENT_MAX % about.stx_dio_offset_align == 0)
        return about.stx_dio_offset_align;
#else
    (void)fd;
#endif
    return ALIGNMENT_MAX;
}

static size_t round_up(size_t bytes, size_t unit)
{
    return (bytes + unit - 1) / unit * unit;
}

/* Returns NULL if none can be had. */
static struct context *context_take(void)
{
    for (struct context *c = contexts; c < contexts + CONTEXTS_MAX; c++) {
        if (atomic_exchange(&c->busy, true))
            continue;
        if (c->id != 0 || syscall(SYS_io_setup, DIRECT_READS_MAX, &c->id) == 0)
            return c;
        if (c == contexts) /* otherwise fs.aio-max-nr is used up, and the earlier contexts still work */
            atomic_store(&unavailable, true);
        return NULL; /* it stays busy, so that it is not tried again */
    }
    return NULL;
}

/* Fills in the aligned requests. Returns the one buffer that they read into, which the caller frees. */
static uint8_t *requests_make(const struct direct_read *reads, size_t count, struct iocb *requests)
{
    size_t bytes = 0;
    uint8_t *buffer;

    for (size_t i = 0; i < count; i++) {
        uint64_t before = reads[i].offset % reads[i].alignment;

        requests[i] = (struct iocb){.aio_data = i,
                                    .aio_lio_opcode = IOCB_CMD_PREAD,
                                    .aio_fildes = (uint32_t)reads[i].fd,
                                    .aio_buf = bytes,
                                    .aio_nbytes = round_up(before + reads[i].size, reads[i].alignment),
                                    .aio_offset = (int64_t)(reads[i].offset - before)};
        bytes += round_up(requests[i].aio_nbytes, ALIGNMENT_MAX);
    }
    buffer = aligned_alloc(ALIGNMENT_MAX, bytes);
    check(buffer != NULL);
    for (size_t i = 0; i < count; i++)
        requests[i].aio_buf += (uintptr_t)buffer;
    return buffer;
}

/* Returns how many events there are, one for each request that the kernel has accepted. */
static size_t requests_run(aio_context_t context, struct iocb *requests, size_t count, struct io_event *events)
{
    struct iocb *list[DIRECT_READS_MAX];
    long started, ended = 0;

    for (size_t i = 0; i < count; i++)
        list[i] = &requests[i];
    started = syscall(SYS_io_submit, context, (long)count, list);
    while (ended < started) {
        long more = syscall(SYS_io_getevents, context, started - ended, started - ended, events + ended, NULL);

        check(more >= 0 || errno == EINTR);
        ended += more > 0 ? more : 0;
    }
    return (size_t)ended;
}

void direct_read_all(struct direct_read *reads, size_t count)
{
    struct iocb requests[DIRECT_READS_MAX];
    struct io_event events[DIRECT_READS_MAX];
    struct context *context = count > 0 ? context_take() : NULL;
    uint8_t *buffer;
    size_t ended;

    check(count <= DIRECT_READS_MAX);
    if (context == NULL)
        return;
    buffer = requests_make(reads, count, requests);
    ended = requests_run(context->id, requests, count, events);
    atomic_store(&context->busy, false);
    for (const struct io_event *event = events; event < events + ended; event++) {
        struct direct_read *r = &reads[event->data];
        uint64_t before = r->offset % r->alignment;

        r->done = event->res >= (int64_t)(before + r->size); /* the last block of a file is short */
        if (r->done)
            memcpy(r->to, buffer + (requests[event->data].aio_buf - (uintptr_t)buffer) + before, r->size);
    }
    free(buffer);
}
