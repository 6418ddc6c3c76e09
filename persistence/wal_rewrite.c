/*
 * wal_rewrite.c - after an unclean stop: what is not known to be on disk is written again, so that the next sync is about it.
 *
 * Once a sync has failed, Linux may call the pages clean that it could not write: they read well from memory, a later sync has
 * nothing to do for them and returns 0, and a power cut takes them. Only bytes that are written again are dirty again. Frames go
 * through their sums on the way, so a page that has left the memory meanwhile and came back from the disk is not believed.
 */
#include "base/buf.h"
#include "base/log.h"
#include "persistence/wal_priv.h"

#include <inttypes.h>

enum { CHUNK_BYTES = 1 << 20 };

/* Collects consecutive frames, so that one system call writes many. */
struct output {
    struct vfs *vfs;
    int handle;
    struct buf chunk;
    uint64_t offset; /* of the chunk */
    uint64_t bytes;  /* of all frames */
};

static enum err output_flush(struct output *o)
{
    if (o->chunk.size > 0)
        TRY(o->vfs->write_at(o->vfs->context, o->handle, buf_slice(&o->chunk), o->offset));
    buf_clear(&o->chunk);
    return OK;
}

static enum err output_add(struct output *o, struct slice frame, uint64_t offset)
{
    o->bytes += frame.size;
    if (o->chunk.size + frame.size > CHUNK_BYTES)
        TRY(output_flush(o));
    if (frame.size > CHUNK_BYTES)
        return o->vfs->write_at(o->vfs->context, o->handle, frame, offset);
    if (o->chunk.size == 0)
        o->offset = offset;
    buf_append_slice(&o->chunk, frame);
    return OK;
}

static enum err rewrite(struct output *o, struct segment *from, const struct wal_segment *segment, lsn_t synced)
{
    uint8_t head[SEGMENT_HEADER_BYTES];
    uint64_t offset = SEGMENT_HEADER_BYTES;
    lsn_t position = segment->first;

    segment_head_write(head, &from->head);
    TRY(o->vfs->write_at(o->vfs->context, o->handle, slice_of(head, sizeof head), 0));
    while (position < segment->end) {
        struct frame f;
        enum err e = segment_frame(from, offset, position, &f);

        if (e != OK)
            return err_set(ERR_CORRUPT,
                           "log position %" PRIu64 " was readable a moment ago and is damaged now: the disk is probably failing", position);
        if (f.end > synced)
            TRY(output_add(o, f.bytes, offset));
        offset += f.bytes.size;
        position = f.end;
    }
    return output_flush(o);
}

enum err wal_rewrite(struct wal *wal, const char *name, const struct wal_segment *segment, int handle, lsn_t synced)
{
    struct segment from;
    struct output o = {.vfs = wal->vfs, .handle = handle};
    enum err e;

    if (segment->end < synced)
        return OK;
    TRY(segment_open(wal->vfs, wal->dir, name, &from));
    e = rewrite(&o, &from, segment, synced);
    buf_free(&o.chunk);
    segment_close(&from);
    if (e == OK && o.bytes > 0)
        log_event(LOG_VERBOSE, "log_tail_written_again file=%s bytes=%" PRIu64, name, o.bytes);
    return e;
}
