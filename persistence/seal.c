/*
 * seal.c - verify, compress, replace atomically. Level 1: a log is written much more often than it is read.
 *
 * A segment passes through in pieces, so sealing needs no more memory than the largest frame.
 */
#include "persistence/seal.h"

#include "base/check.h"
#include "base/hash.h"
#include "persistence/atomic_file.h"
#include "persistence/segment.h"
#include "persistence/vfs.h"

#include <inttypes.h>
#include <stdlib.h>
#include <zstd.h>

enum { LEVEL = 1, WRITE_BYTES = 256 << 10 };

struct sealing {
    struct segment *segment; /* the source, or NULL if that is `raw` */
    struct slice raw;
    struct segment_seal_head head;
    uint64_t file_bytes;

    /* While the file is open */
    struct vfs *vfs;
    int handle;
    ZSTD_CCtx *stream;
    ZSTD_outBuffer out;
    struct hash_run *sum;
};

/* ZSTD_e_end also writes what zstd and `out` still hold. */
static enum err compress(struct sealing *s, struct slice raw, ZSTD_EndDirective mode)
{
    ZSTD_inBuffer in = {raw.data, raw.size, 0};
    size_t left;

    if (s->segment != NULL)
        hash_run_add(s->sum, raw);
    do {
        left = ZSTD_compressStream2(s->stream, &s->out, &in, mode);
        if (ZSTD_isError(left))
            return err_set(ERR_IO, "cannot compress: %s", ZSTD_getErrorName(left));
        if (s->out.pos == s->out.size || mode == ZSTD_e_end) {
            TRY(s->vfs->write_at(s->vfs->context, s->handle, slice_of(s->out.dst, s->out.pos), s->file_bytes));
            s->file_bytes += s->out.pos;
            s->out.pos = 0;
        }
    } while (mode == ZSTD_e_end ? left != 0 : in.pos < in.size);
    return OK;
}

/* For the parts of a segment that are no frames: its header, and zeros at its end. */
static enum err compress_range(struct sealing *s, uint64_t offset, uint64_t end)
{
    while (offset < end) {
        struct slice raw;

        TRY(segment_peek(s->segment, offset, 1, &raw));
        if (raw.size == 0)
            return err_set(ERR_IO, "%s: %" PRIu64 " bytes read of %" PRIu64, s->segment->name, offset, end);
        raw.size = raw.size < end - offset ? raw.size : end - offset;
        TRY(compress(s, raw, ZSTD_e_continue));
        offset += raw.size;
    }
    return OK;
}

/* Sealing is for good, so a damaged file must not become one with a fresh checksum. Each frame is compressed as it was verified. */
static enum err compress_segment(struct sealing *s)
{
    uint64_t offset = SEGMENT_HEADER_BYTES;
    lsn_t position = s->head.first;
    struct frame f;
    enum err e;

    TRY(compress_range(s, 0, offset));
    while ((e = segment_frame(s->segment, offset, position, &f)) == OK) {
        TRY(compress(s, f.bytes, ZSTD_e_continue));
        offset += f.bytes.size;
        position = f.end;
        s->head.time_ms = f.head.time_ms;
    }
    if (e == ERR_NOT_FOUND && position == s->head.end)
        return compress_range(s, offset, s->head.raw_bytes);
    if (e == ERR_NOT_FOUND || e == ERR_AGAIN)
        return err_set(ERR_CORRUPT, "%s: ends at position %" PRIu64 ", not %" PRIu64, s->segment->name, position, s->head.end);
    return err_context(e, "%s, offset %" PRIu64, s->segment->name, offset);
}

static enum err write_header(struct sealing *s)
{
    uint8_t header[SEGMENT_SEALED_HEADER_BYTES];

    segment_seal_head_write(header, &s->head);
    return s->vfs->write_at(s->vfs->context, s->handle, slice_of(header, sizeof header), 0);
}

/* The file is written from front to back, because an encrypted archive allows nothing else. */
static enum err fill_from_bytes(struct sealing *s)
{
    s->head.raw_sum = hash_sum(s->raw);
    TRY(write_header(s));
    return compress(s, s->raw, ZSTD_e_end);
}

/* The header comes last, because its checksum and time are known only after the last frame. */
static enum err fill_from_segment(struct sealing *s)
{
    TRY(compress_segment(s));
    TRY(compress(s, SLICE_LITERAL(""), ZSTD_e_end));
    s->head.raw_sum = hash_run_end(s->sum);
    return write_header(s);
}

static enum err fill(void *context, struct vfs *vfs, int handle)
{
    struct sealing *s = context;

    s->vfs = vfs;
    s->handle = handle;
    s->file_bytes = SEGMENT_SEALED_HEADER_BYTES;
    return s->segment != NULL ? fill_from_segment(s) : fill_from_bytes(s);
}

static enum err seal(struct sealing *s, struct vfs *vfs, const char *dir, const char *name, uint64_t *bytes)
{
    enum err e;

    s->stream = ZSTD_createCCtx();
    s->out = (ZSTD_outBuffer){malloc(WRITE_BYTES), WRITE_BYTES, 0};
    s->sum = hash_run_new();
    check(s->stream != NULL && s->out.dst != NULL);
    check(!ZSTD_isError(ZSTD_CCtx_setParameter(s->stream, ZSTD_c_compressionLevel, LEVEL)));
    check(!ZSTD_isError(ZSTD_CCtx_setPledgedSrcSize(s->stream, s->head.raw_bytes)));
    if ((e = atomic_file_write_by(vfs, dir, name, s, fill)) == OK)
        *bytes = s->file_bytes;
    hash_run_free(s->sum);
    free(s->out.dst);
    ZSTD_freeCCtx(s->stream);
    return e;
}

enum err seal_write(struct vfs *vfs, const char *dir, const char *name, struct slice raw, const struct segment_seal_head *about,
                    uint64_t *bytes)
{
    struct sealing s = {.raw = raw, .head = *about};

    s.head.raw_bytes = raw.size;
    return seal(&s, vfs, dir, name, bytes);
}

static enum err seal_open(struct segment *s, const char *dir, lsn_t end, uint64_t *bytes)
{
    struct sealing sealing = {.segment = s,
                              .head = {.first = s->head.first, .end = end, .time_ms = s->head.time_ms, .raw_bytes = s->file_bytes}};

    if (s->sealed) { /* the last attempt failed behind its rename */
        TRY(s->vfs->sync_dir(s->vfs->context, dir));
        *bytes = s->file_bytes;
        return OK;
    }
    return seal(&sealing, s->vfs, dir, s->name, bytes);
}

enum err seal_segment(struct vfs *vfs, const char *dir, const char *name, lsn_t end, uint64_t *bytes)
{
    struct segment s;
    enum err e;

    TRY(segment_open(vfs, dir, name, &s));
    e = seal_open(&s, dir, end, bytes);
    segment_close(&s);
    return e;
}
