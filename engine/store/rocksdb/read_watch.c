/* read_watch.c - see read_watch.h. */
#include "engine/store/rocksdb/read_watch.h"

#include "base/check.h"
#include "base/log.h"
#include "engine/store/rocksdb/block_trailer.h"
#include "engine/store/rocksdb/point_reads.h"
#include "engine/store/rocksdb/scan_buffers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LONG_BLOCK_BYTES = 256 << 10 };

static thread_local struct read_watch *watch; /* NULL: no watched read is under way */

struct read_watch *read_watch_set(struct read_watch *w)
{
    struct read_watch *previous = watch;

    watch = w;
    return previous;
}

void store_announce_long_reads(void *context, void (*announce)(void *context, size_t bytes))
{
    static thread_local struct read_watch point_reads;

    point_reads = (struct read_watch){.is_for_point_reads = true, .announce = announce, .context = context};
    watch = announce != NULL ? &point_reads : NULL;
}

void read_watch_fini(struct read_watch *w)
{
    scan_buffers_free(w->buffers);
    free(w->failure);
}

bool read_watch_refuses(void)
{
    return watch != NULL && watch->refuses;
}

ssize_t read_watch_read(struct table_file *f, uint64_t offset, size_t size, void *to)
{
    if (read_watch_refuses())
        return TABLE_FILE_COLD;
    if (watch != NULL && watch->announce != NULL && size >= LONG_BLOCK_BYTES)
        watch->announce(watch->context, size);
    if (watch != NULL && watch->buffers != NULL)
        return scan_buffers_read(watch->buffers, f, offset, size, to);
    return table_file_read(f, offset, size, to);
}

static bool checksum_matches(const uint8_t *block, size_t size)
{
    uint32_t stored;

    memcpy(&stored, block + size + 1, sizeof stored);
    return stored == block_trailer_checksum(slice_of(block, size), block[size]);
}

/* RocksDB before 7.8 wrote CRC32C. A file's footer begins with the type of its checksums and ends with a magic number. */
static bool has_other_checksums(struct table_file *f)
{
    enum { FOOTER_BYTES = 53, TYPE_XXH3 = 4 };
    const uint64_t magic = UINT64_C(0x88e241b785f4cff7), size = table_file_size(f);
    uint8_t footer[FOOTER_BYTES];

    return size >= FOOTER_BYTES && table_file_read(f, size - FOOTER_BYTES, FOOTER_BYTES, footer) == FOOTER_BYTES &&
           memcmp(footer + FOOTER_BYTES - sizeof magic, &magic, sizeof magic) == 0 && footer[0] < TYPE_XXH3;
}

/* NULL: the block is intact. */
static const char *damage_of(const struct block_read *r)
{
    if (r->got != r->wanted || r->got < BLOCK_TRAILER_BYTES)
        return "truncated block";
    return checksum_matches(r->bytes, r->got - BLOCK_TRAILER_BYTES) || has_other_checksums(r->file) ? NULL : "block checksum mismatch";
}

void read_watch_verify(const struct block_read *r)
{
    const char *damage = read_watch_wants_failure() ? damage_of(r) : NULL;

    if (damage != NULL)
        check(asprintf(&watch->failure, "Corruption: %s in %s offset %" PRIu64, damage, r->path, r->offset) >= 0);
}

void read_watch_require(const struct block_read *r, int error)
{
    const char *cause;

    if (watch == NULL || !watch->is_for_new_files || (cause = error != 0 ? strerror(error) : damage_of(r)) == NULL)
        return;
    log_event(LOG_WARNING, "store_new_file_unreadable file=%s offset=%" PRIu64 " error=\"%s\"", r->path, r->offset, cause);
    abort();
}

bool read_watch_has_failed(void)
{
    return watch != NULL && watch->failure != NULL;
}

bool read_watch_wants_failure(void)
{
    return watch != NULL && watch->failure == NULL && !watch->is_for_point_reads && !watch->is_for_new_files;
}

void read_watch_note_failure(char *take_text)
{
    watch->failure = take_text;
}
