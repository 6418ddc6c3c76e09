/*
 * spool.h - large buffers move from memory to unlinked files.
 *
 * All buffers (buf.h) of SPOOL_LARGE_BYTES or more share one budget of memory. A buffer that would exceed it is spooled: its bytes are
 * then a shared mapping of an unlinked file, which the kernel can write to disk and evict. The buffer's users notice nothing, so every
 * reply, request, frame of the log and intermediate result is bounded by this one mechanism. See docs/internals/memory.md.
 *
 * Like the allocator, the spool belongs to the process. Until spool_open, all buffers stay in memory. Any thread may call anything.
 */
#ifndef CAIRN_BASE_SPOOL_H
#define CAIRN_BASE_SPOOL_H

#include "base/buf.h"
#include "base/err.h"

enum { SPOOL_LARGE_BYTES = 1 << 20 };

/* Files are created in `dir` from now on. Calls may nest; the last spool_close ends the spool's threads. ERR_IO: no such directory. */
enum err spool_open(const char *dir) WARN_UNUSED;
void spool_close(void);

/* The memory that all large buffers may take together. */
void spool_set_budget(uint64_t bytes);

/* The disk space to leave free. A buffer that needs part of it is marked as starved (buf.h). */
void spool_set_reserve(uint64_t bytes);

/* Whether so many more bytes fit on the disk beside the reserve. True if the spool is not open. */
bool spool_disk_has(uint64_t bytes);

/*
 * Without disk space, large buffers may take `bytes` of memory in all. Whoever fills a buffer that can be given up calls spool_check after
 * reserving room in it, or now and then. ERR_INVALID, with a text for a client: it is starved, and that memory does not suffice.
 */
void spool_set_spare(uint64_t bytes);
enum err spool_check(const struct buf *b) WARN_UNUSED;

/*
 * A system call that reads into a spooled buffer fails with EFAULT if the disk refuses the write. Call this with the errno of a failed
 * read. It returns true if that was the cause. The buffer then continues in memory, and the caller repeats the read.
 */
bool spool_can_retry(const void *to, size_t size);

/* Starts reading a part of a spooled buffer from disk, without waiting for it. */
void spool_prefetch(const struct buf *b, size_t at, size_t size);

struct spool_figures {
    uint64_t memory_bytes; /* of large buffers that are in memory */
    uint64_t file_bytes;   /* of those that are spooled, and of the slabs of medium ones (spool_medium.h) */
    uint64_t spooled;      /* buffers that were moved to a file since the start */
};
struct spool_figures spool_figures(void);

/* Makes an empty buffer that is a file of exactly this capacity. Returns false if the spool is not open or the disk has no room. */
bool spool_make_file(struct buf *out, size_t capacity) WARN_UNUSED;

/* Frees such a buffer on this thread, which may wait for the disk. Unlike buf_free, it lets no released files pile up. */
void spool_free_file(struct buf *b);

/* The descriptor of an empty, unlinked file in the spool's directory, for the caller to close. -1 if that cannot be made. */
int spool_descriptor(void);

/* For buf.c: gives a large buffer a capacity of at least `need`, or `wanted` if it stays in memory; releases one. */
void spool_grow(struct buf *b, size_t need, size_t wanted);
void spool_release(struct buf *b);

#endif
