/*
 * file_writer.c - full buffers go out with O_DIRECT through POSIX AIO, one at a time; the rest is an ordinary write.
 *
 * A direct write that fails or falls short is repeated as an ordinary one, and that one's error is reported.
 */
#include "tools/snapshot/repository/file_writer.h"

#include "base/alloc.h"
#include "base/check.h"
#include "tools/snapshot/repository/repository.h"

#include <aio.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

enum { BUFFER_BYTES = 2 << 20 }; /* also their alignment: each may be one huge page */

struct file_writer {
    int fd;
    const char *path;
    bool direct;
    uint8_t *buffers, *filling; /* two; one of them */
    size_t filled;
    off_t offset;        /* of `filling` in the file */
    struct aiocb flying; /* the other buffer; aio_nbytes 0: it is free */
};

static bool direct_set(int fd, bool on)
{
    int flags = fcntl(fd, F_GETFL);

    return flags >= 0 && fcntl(fd, F_SETFL, on ? flags | O_DIRECT : flags & ~O_DIRECT) == 0;
}

struct file_writer *file_writer_new(int fd, const char *path, bool cached)
{
    struct file_writer *w = xcalloc(1, sizeof *w);

    w->fd = fd;
    w->path = path;
    w->direct = !cached && direct_set(fd, true);
    w->filling = w->buffers = aligned_alloc(BUFFER_BYTES, 2 * (size_t)BUFFER_BYTES);
    check(w->buffers != NULL);
    (void)madvise(w->buffers, 2 * (size_t)BUFFER_BYTES, MADV_HUGEPAGE);
    return w;
}

/* From here on no write is direct. */
static enum err write_cached(struct file_writer *w, struct slice bytes, off_t offset)
{
    if (w->direct && !direct_set(w->fd, false))
        return repository_failed(w->path);
    w->direct = false;
    for (size_t at = 0; at < bytes.size;) {
        ssize_t put = pwrite(w->fd, bytes.data + at, bytes.size - at, offset + (off_t)at);

        if (put < 0 && errno != EINTR)
            return repository_failed(w->path);
        at += put > 0 ? (size_t)put : 0;
    }
    return OK;
}

/* Waits for the direct write, if there is one. False: it fell short. */
static bool land(struct file_writer *w)
{
    const struct aiocb *list[] = {&w->flying};

    if (w->flying.aio_nbytes == 0)
        return true;
    while (aio_error(&w->flying) == EINPROGRESS)
        (void)aio_suspend(list, 1, NULL);
    w->flying.aio_nbytes = 0;
    return aio_return(&w->flying) == BUFFER_BYTES;
}

static enum err write_buffer(struct file_writer *w)
{
    uint8_t *full = w->filling, *other = full == w->buffers ? full + BUFFER_BYTES : w->buffers;
    struct slice bytes = slice_of(full, w->filled);
    off_t offset = w->offset;

    if (!land(w))
        TRY(write_cached(w, slice_of(other, BUFFER_BYTES), offset - BUFFER_BYTES));
    w->filling = other;
    w->filled = 0;
    w->offset += (off_t)bytes.size;
    if (w->direct && bytes.size == BUFFER_BYTES) {
        w->flying = (struct aiocb){.aio_fildes = w->fd, .aio_offset = offset, .aio_buf = full, .aio_nbytes = BUFFER_BYTES};
        w->flying.aio_sigevent.sigev_notify = SIGEV_NONE;
        if (aio_write(&w->flying) == 0)
            return OK;
        w->flying.aio_nbytes = 0;
    }
    return write_cached(w, bytes, offset);
}

enum err file_writer_add(struct file_writer *w, struct slice bytes)
{
    while (bytes.size > 0) {
        size_t size = bytes.size < BUFFER_BYTES - w->filled ? bytes.size : BUFFER_BYTES - w->filled;

        memcpy(w->filling + w->filled, bytes.data, size);
        w->filled += size;
        bytes = slice_of(bytes.data + size, bytes.size - size);
        if (w->filled == BUFFER_BYTES)
            TRY(write_buffer(w));
    }
    return OK;
}

enum err file_writer_end(struct file_writer *w)
{
    return write_buffer(w);
}

void file_writer_free(struct file_writer *w)
{
    if (w == NULL)
        return;
    (void)land(w);
    free(w->buffers);
    free(w);
}
