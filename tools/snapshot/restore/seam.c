/*
 * seam.c - compares the replication stream, and not the frames, because a replica cuts the same stream into other frames than its master.
 */
#include "tools/snapshot/restore/seam.h"

#include "persistence/wal_reader.h"

#include <inttypes.h>

enum { COMPARED_BYTES_MAX = 64 << 10, COMPARED_FRAMES_MAX = 128 }; /* on a quiet server, each frame may cost the download of a segment */

/* The end of a backup's stream. */
struct tail {
    lsn_t start, end;
    struct buf text;
    lsn_t compared_start, compared_end;
    bool differs;
};

static enum err tail_read(const char *dir, struct tail *t)
{
    lsn_t least = t->end > COMPARED_BYTES_MAX ? t->end - COMPARED_BYTES_MAX : 0, starts[COMPARED_FRAMES_MAX] = {t->end};
    struct wal_reader *reader;
    size_t count = 0;
    struct frame f;
    enum err e;

    TRY(wal_reader_open_dir(vfs_posix(), dir, 0, &reader));
    while ((e = wal_reader_next(reader, &f)) == OK) {
        lsn_t from = f.head.start > least ? f.head.start : least;

        if (from >= f.end)
            continue;
        buf_append(&t->text, f.text.data + (from - f.head.start), f.end - from);
        starts[count++ % COMPARED_FRAMES_MAX] = from;
    }
    wal_reader_close(reader);
    t->start = t->end - t->text.size;
    t->compared_start = starts[count < COMPARED_FRAMES_MAX ? 0 : count % COMPARED_FRAMES_MAX];
    return e == ERR_NOT_FOUND ? OK : e;
}

static bool frame_compare(void *tail, const struct frame *f)
{
    struct tail *t = tail;
    lsn_t from = f->head.start > t->start ? f->head.start : t->start, to = f->end < t->compared_end ? f->end : t->compared_end;

    if (from < to && memcmp(f->text.data + (from - f->head.start), t->text.data + (from - t->start), to - from) != 0)
        t->differs = true;
    return !t->differs && f->end < t->compared_end;
}

static enum err runs_compare(const struct source *s, struct tail *t)
{
    const struct catalog *c = s->catalog;

    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count && !t->differs; r++) {
        if (!catalog_descends(c, s->history, r->history, &t->compared_end))
            continue;
        if (t->compared_end > t->end)
            t->compared_end = t->end;
        /* A restore does not need the log before the backup, so damage there must not stop it. */
        if (r->first < t->compared_end && t->compared_start < t->compared_end &&
            catalog_frames(c, r, t->compared_start, frame_compare, t) == ERR_IO)
            return ERR_IO;
    }
    return OK;
}

enum err seam_check(const struct source *s, const char *dir)
{
    struct tail t = {.end = s->node->position};
    enum err e = tail_read(dir, &t);

    if (e == OK)
        e = runs_compare(s, &t);
    buf_free(&t.text);
    if (e != OK || !t.differs)
        return e;
    return err_set(ERR_CORRUPT,
                   "the backup of %s and the archived log have different writes before position %" PRIu64
                   ", as after the "
                   "rollback of a machine: restore this backup without --until, or name another one",
                   s->node->address, t.end);
}
