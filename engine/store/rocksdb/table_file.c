/*
 * table_file.c - reads of sorted files: waiting for the disk, from the page cache only, or gathered and made together.
 *
 * Gathered reads reach the disk one right after the other, with no look-up between them, so the disk takes them in batches and the thread
 * sleeps once for all.
 *
 * (1) A sorted file never changes, so a gathered block is right for as long as it is kept.
 * (2) A gathered block holds its file: RocksDB may close that meanwhile, and the next file would get its descriptor or its address.
 * (3) A gathered read reports no error. Its look-up returns ERR_COLD, and the blocking read that follows reports the error.
 * (4) While the files are larger than the memory, most gathered blocks that are not cached are read directly (direct_read.h). Some still
 *     go through the page cache, so a block that is read again and again ends up there.
 */
#include "engine/store/rocksdb/table_file.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/progress.h"
#include "base/spool.h"
#include "engine/store/rocksdb/direct_read.h"
#include "engine/store/rocksdb/point_reads.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

enum { GATHER_BLOCKS_MAX = 256, GATHER_BYTES_MAX = 1 << 20 }; /* further blocks are read as without gathering */
enum { BUFFERED_PART = 32 };                                  /* one in so many rounds of gathered reads is not direct */
enum { DIRECT_NOT_OPENED = -2 };

struct table_file {
    atomic_uint references;
    uint64_t id;
    int fd;
    atomic_int direct_fd;         /* -1: it cannot be opened */
    atomic_uint direct_alignment; /* set before direct_fd is */
};

struct block {
    struct table_file *file;
    uint64_t offset;
    size_t size;
    uint8_t *bytes;
    bool whole; /* all its bytes have been read */
};

struct gather {
    size_t count, bytes;
    size_t tried; /* the first so many blocks have been read, or have failed */
    bool wanted;  /* store_gather_wanted */
    struct block blocks[GATHER_BLOCKS_MAX];
};

static thread_local bool near_only;
static thread_local struct gather *gathering; /* NULL: this thread does not */
static thread_local unsigned rounds;          /* of gathered reads */
static atomic_uint direct_files, direct_files_max;
static atomic_uint_fast64_t next_id;

struct table_file *table_file_new(int take_fd)
{
    struct table_file *f = xmalloc(sizeof *f);

    atomic_init(&f->references, 1);
    f->id = atomic_fetch_add(&next_id, 1);
    f->fd = take_fd;
    atomic_init(&f->direct_fd, DIRECT_NOT_OPENED);
    atomic_init(&f->direct_alignment, 0);
    return f;
}

void table_file_unref(struct table_file *f)
{
    if (atomic_fetch_sub(&f->references, 1) > 1)
        return;
    close(f->fd);
    if (atomic_load(&f->direct_fd) >= 0) {
        close(atomic_load(&f->direct_fd));
        atomic_fetch_sub(&direct_files, 1);
    }
    free(f);
}

uint64_t table_file_id(const struct table_file *f)
{
    return f->id;
}

uint64_t table_file_size(const struct table_file *f)
{
    struct stat about;

    return fstat(f->fd, &about) == 0 ? (uint64_t)about.st_size : 0;
}

void table_file_set_near(bool near)
{
    near_only = near;
}

bool table_file_is_near(void)
{
    return near_only;
}

static ssize_t read_waiting(int fd, struct iovec to, uint64_t offset)
{
    ssize_t n;

    progress_begin(PROGRESS_STORE_READ, to.iov_len);
    n = pread(fd, to.iov_base, to.iov_len, (off_t)offset);
    progress_end();
    return n;
}

/* A read that may not wait and finds the page cache lacking starts the disk (Linux 5.9 and later). */
static ssize_t read_now(const struct table_file *f, uint64_t offset, size_t size, uint8_t *to, bool may_wait)
{
    size_t got = 0;

    while (got < size) {
        struct iovec rest = {to + got, size - got};
        ssize_t n = may_wait ? read_waiting(f->fd, rest, offset + got) : preadv2(f->fd, &rest, 1, (off_t)(offset + got), RWF_NOWAIT);

        if (n == 0 && !may_wait) { /* Linux 5.9 and 5.10 may return 0 for bytes that are not cached: see BUGS in readv(2) */
            errno = EAGAIN;
            return TABLE_FILE_COLD;
        }
        if (n == 0)
            break;
        if (n > 0)
            got += (size_t)n;
        else if (errno != EINTR && !spool_can_retry(rest.iov_base, rest.iov_len))
            return !may_wait && (errno == EAGAIN || errno == EOPNOTSUPP) ? TABLE_FILE_COLD : TABLE_FILE_FAILED;
    }
    return (ssize_t)got;
}

/* ---- Direct reads ---- */

void table_file_allow_direct(unsigned files_max)
{
    atomic_store(&direct_files_max, files_max);
}

/* Opens the second descriptor when it is first needed. Negative: there is none. */
static int direct_fd_of(struct table_file *f)
{
    int fd = atomic_load(&f->direct_fd), expected = DIRECT_NOT_OPENED;

    if (fd != DIRECT_NOT_OPENED)
        return fd;
    if (atomic_fetch_add(&direct_files, 1) < atomic_load(&direct_files_max)) {
        atomic_store(&f->direct_alignment, direct_read_alignment(f->fd));
        fd = direct_read_open(f->fd);
        if (atomic_compare_exchange_strong(&f->direct_fd, &expected, fd) && fd >= 0)
            return fd;
        if (fd >= 0) /* another thread was faster */
            close(fd);
    }
    atomic_fetch_sub(&direct_files, 1);
    return atomic_load(&f->direct_fd);
}

/* Reads the new blocks that the page cache lacks, as far as that works. Returns how many are whole now. */
static size_t read_directly(struct gather *g)
{
    struct direct_read reads[DIRECT_READS_MAX];
    struct block *blocks[DIRECT_READS_MAX];
    size_t whole = 0;

    for (size_t at = g->tried; at < g->count;) {
        size_t count = 0;

        for (; at < g->count && count < DIRECT_READS_MAX; at++) {
            struct block *b = &g->blocks[at];
            int fd = direct_read_is_uncached(b->file->fd, b->offset, b->size) ? direct_fd_of(b->file) : -1;

            if (fd < 0)
                continue;
            blocks[count] = b;
            reads[count++] = (struct direct_read){
                .fd = fd, .alignment = atomic_load(&b->file->direct_alignment), .offset = b->offset, .size = b->size, .to = b->bytes};
        }
        progress_begin(PROGRESS_STORE_READ, g->bytes);
        direct_read_all(reads, count);
        progress_end();
        for (size_t i = 0; i < count; i++) {
            blocks[i]->whole = reads[i].done;
            whole += reads[i].done;
        }
    }
    return whole;
}

/* ---- Gathering ---- */

/* Finds the block, or adds it; NULL: there is no room. */
static struct block *block_of(struct gather *g, struct table_file *f, uint64_t offset, size_t size)
{
    struct block *b;

    for (b = g->blocks; b < g->blocks + g->count; b++)
        if (b->offset == offset && b->file == f && b->size == size)
            return b;
    if (g->count == GATHER_BLOCKS_MAX || size > GATHER_BYTES_MAX - g->bytes)
        return NULL;
    atomic_fetch_add(&f->references, 1);
    *b = (struct block){.file = f, .offset = offset, .size = size, .bytes = xmalloc(size)};
    g->count++;
    g->bytes += size;
    return b;
}

ssize_t table_file_read(struct table_file *f, uint64_t offset, size_t size, void *to)
{
    const struct block *b = near_only && gathering != NULL && size > 0 ? block_of(gathering, f, offset, size) : NULL;

    if (b == NULL)
        return read_now(f, offset, size, to, !near_only);
    if (!b->whole) {
        gathering->wanted |= b >= gathering->blocks + gathering->tried;
        return TABLE_FILE_COLD;
    }
    memcpy(to, b->bytes, size);
    return (ssize_t)size;
}

void store_gather_begin(void)
{
    check(gathering == NULL);
    gathering = xmalloc(sizeof *gathering);
    gathering->count = gathering->bytes = gathering->tried = 0;
    gathering->wanted = false;
}

bool store_gather_wanted(void)
{
    bool wanted = gathering->wanted;

    gathering->wanted = false;
    return wanted;
}

static void block_start(struct block *b)
{
    ssize_t got = read_now(b->file, b->offset, b->size, b->bytes, false);

    b->whole = got == (ssize_t)b->size;
    if (got == TABLE_FILE_COLD && errno == EOPNOTSUPP) /* a file system without RWF_NOWAIT */
        (void)posix_fadvise(b->file->fd, (off_t)b->offset, (off_t)b->size, POSIX_FADV_WILLNEED);
}

size_t store_gather_read(void)
{
    struct gather *g = gathering;
    size_t cold = 0;

    if (g->tried < g->count && atomic_load_explicit(&direct_files_max, memory_order_relaxed) > 0 && ++rounds % BUFFERED_PART != 0)
        cold = read_directly(g);
    for (size_t i = g->tried; i < g->count; i++) {
        if (g->blocks[i].whole)
            continue;
        block_start(&g->blocks[i]);
        cold += !g->blocks[i].whole;
    }
    for (size_t i = g->count; i-- > g->tried;) { /* when the last has come, the others usually have too */
        struct block *b = &g->blocks[i];

        b->whole = b->whole || read_now(b->file, b->offset, b->size, b->bytes, true) == (ssize_t)b->size;
    }
    g->tried = g->count;
    return cold;
}

void store_gather_end(void)
{
    for (size_t i = 0; i < gathering->count; i++) {
        table_file_unref(gathering->blocks[i].file);
        free(gathering->blocks[i].bytes);
    }
    free(gathering);
    gathering = NULL;
}

bool store_is_gathering(void)
{
    return gathering != NULL;
}
