/*
 * replay.c - copies whole frames where it can, and cuts those that straddle a backup or a fork.
 */
#include "tools/snapshot/timeline/replay.h"

#include "persistence/segment.h"
#include "persistence/timeline/way.h"
#include "tools/snapshot/common/progress.h"
#include "tools/snapshot/repository/repository.h"

#include <inttypes.h>
#include <stdio.h>

struct replay {
    struct way way;
    bool over; /* the next frame would be too late */
    bool *slots;
    FILE *out;
    enum err failure;
};

/* ---- Frames ---- */

static enum err note_slots(const struct replay *w, const struct frame *f)
{
    const struct source *s = w->way.source;
    char time[PROGRESS_TEXT_MAX];

    for (uint32_t i = 0; s->cluster && !s->slots_known && i < f->effects; i++) {
        struct journal_effect effect = frame_effect(f, i);

        if (effect.slot >= SLOTS || effect.keys <= 0 || s->slots[effect.slot])
            continue;
        if (w->slots == NULL)
            return err_set(ERR_INVALID,
                           "slot %u moved to this node at %s UTC, after the backup: name an earlier moment, or restore "
                           "with --keys '*' into an empty cluster",
                           effect.slot, progress_time(f->head.time_ms, time));
        w->slots[effect.slot] = true;
    }
    return OK;
}

static enum err put(struct replay *w, struct slice bytes)
{
    return fwrite(bytes.data, bytes.size, 1, w->out) == 1 ? OK : repository_failed("the restored log");
}

/*
 * A master and its replica have the same stream but cut it into frames differently, so a frame of the one may begin before the end of
 * the other's log, or end after its fork. This writes the effects between two positions as a frame of their own.
 */
static enum err put_part(struct replay *w, const struct frame *f, lsn_t end)
{
    struct frame_head head = f->head;
    struct buf part = {0};
    lsn_t at = f->head.start;
    uint32_t i = 0, first;
    enum err e;

    for (; i < f->effects && at < w->way.at; i++)
        at += frame_effect(f, i).bytes;
    head.start = at;
    for (first = i; i < f->effects && at < end; i++)
        at += frame_effect(f, i).bytes;
    if (f->local.size > 0 || head.start != w->way.at || at != end)
        return err_set(ERR_CORRUPT, "the archived log does not match the backup at position %" PRIu64 ": restore from a later backup",
                       w->way.at);
    (void)buf_reserve(&part, FRAME_HEADER_BYTES);
    part.size = FRAME_HEADER_BYTES;
    buf_append(&part, f->table + (size_t)first * FRAME_EFFECT_BYTES, (size_t)(i - first) * FRAME_EFFECT_BYTES);
    buf_append(&part, f->text.data + (w->way.at - f->head.start), end - w->way.at);
    frame_seal(part.data, &head, i - first, (uint32_t)(end - w->way.at), (struct slice){0});
    e = put(w, buf_slice(&part));
    buf_free(&part);
    return e;
}

static bool take_frame(void *context, const struct frame *f)
{
    struct replay *w = context;
    lsn_t end = f->end < w->way.limit ? f->end : w->way.limit;

    w->over = until_excludes(&w->way.source->until, f, end);
    if (w->over)
        return false;
    w->failure = note_slots(w, f);
    if (w->failure == OK)
        w->failure = f->head.start == w->way.at && f->end == end ? put(w, f->bytes) : put_part(w, f, end);
    w->way.at = end;
    return w->failure == OK && w->way.at < w->way.limit;
}

static enum err take_runs(struct replay *w)
{
    while (!w->over) {
        const struct catalog_run *r;

        TRY(way_next(&w->way, &r));
        if (r == NULL)
            break;
        TRY(catalog_frames(w->way.source->catalog, r, w->way.at, take_frame, w));
        TRY(w->failure);
    }
    return OK;
}

/* ---- The restored log ---- */

static enum err segment_begin(struct replay *w, const char *dir, const struct history *h)
{
    const struct catalog_history *last = &w->way.source->catalog->histories[w->way.source->history];
    const struct segment_head head = {
        .first = w->way.at, .history = history_number(h->replid), .time_ms = last->started_ms, .db = SEGMENT_DB_NONE};
    uint8_t bytes[SEGMENT_HEADER_BYTES];
    char name[SEGMENT_NAME_MAX], path[VFS_PATH_MAX];

    segment_name(name, h->generation, w->way.at);
    vfs_path(path, dir, name);
    w->out = fopen(path, "we"); /* a segment of the backup that begins at its end is empty */
    if (w->out == NULL)
        return repository_failed(path);
    segment_head_write(bytes, &head);
    return put(w, slice_of(bytes, sizeof bytes));
}

/* The history that a position of the way belongs to, with its ancestors. */
static void history_at(const struct source *s, lsn_t position, struct history *h)
{
    const struct catalog_history *all = s->catalog->histories, *at = &all[s->history];

    while (at->parent != CATALOG_NONE && position < at->fork)
        at = &all[at->parent];
    memcpy(h->replid, at->replid, sizeof h->replid);
    for (h->ancestors_count = 0; at->parent != CATALOG_NONE && h->ancestors_count < HISTORY_ANCESTORS_MAX; at = &all[at->parent]) {
        h->ancestors[h->ancestors_count].end = at->fork;
        memcpy(h->ancestors[h->ancestors_count++].replid, all[at->parent].replid, sizeof h->replid);
    }
}

enum err replay_write(const struct source *s, const char *dir, bool *slots)
{
    struct history h = {.generation = 1, .boot = "none"};
    struct replay w = {.way = way_begin(s)};
    enum err e;

    w.slots = slots;
    if (s->node != NULL)
        TRY(history_load(vfs_posix(), dir, &h));
    else
        history_at(s, 0, &h);
    e = segment_begin(&w, dir, &h);
    if (e == OK)
        e = take_runs(&w);
    if (w.out != NULL && fclose(w.out) != 0 && e == OK)
        e = repository_failed(dir);
    TRY(e);
    history_at(s, w.way.at, &h);
    return history_save(vfs_posix(), dir, &h);
}
