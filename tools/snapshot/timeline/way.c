/*
 * way.c - follows the runs of a history and of its ancestors from a position on.
 *
 * After a failover the log goes on in a run of another history, which names the first one as its ancestor up to a position. What the old
 * master wrote beyond that position is not on the way: those writes were lost.
 */
#include "tools/snapshot/timeline/way.h"

#include "persistence/segment.h"
#include "tools/snapshot/common/progress.h"

#include <inttypes.h>
#include <stdio.h>

struct way {
    const struct source *source;
    lsn_t at, limit; /* limit: how far the present run is followed */
    msec_t at_ms;    /* the archive is complete until this time; 0: not known */
    /* While writing */
    bool over; /* the next frame would be too late */
    bool *slots;
    FILE *out;
    enum err failure;
};

static struct way way_begin(const struct source *s)
{
    return (struct way){.source = s, .at = s->node != NULL ? s->node->position : 0};
}

/* ---- Runs ---- */

/* The run that has the next frame. An old master's run comes first: its frames have the times of the writes, not of their replication. */
static const struct catalog_run *next_run(struct way *w)
{
    const struct catalog *c = w->source->catalog;
    const struct catalog_run *best = NULL;

    for (size_t i = 0; i < c->run_count; i++) {
        const struct catalog_run *r = &c->runs[i];
        lsn_t limit;

        if (r->first > w->at || !catalog_descends(c, w->source->history, r->history, &limit))
            continue;
        if (r->run.reached < limit)
            limit = r->run.reached;
        if (limit == r->run.reached && limit == w->at && r->run.reached_ms > w->at_ms)
            w->at_ms = r->run.reached_ms;
        if (limit > w->at && (best == NULL || limit < w->limit)) {
            best = r;
            w->limit = limit;
        }
    }
    return best;
}

/* Whether the way has come to the end of a run that has everything that is wanted. */
static bool has_arrived(const struct way *w)
{
    const struct catalog *c = w->source->catalog;
    const struct until *u = &w->source->until;
    struct way ahead = *w;

    if (u->position != UINT64_MAX)
        return w->at >= u->position;
    if (u->time_ms == INT64_MAX) /* a former master may have archived more than its successor */
        return w->at >= c->histories[w->source->history].last_run->run.reached && next_run(&ahead) == NULL;
    for (size_t i = 0; i < c->run_count; i++)
        if (c->runs[i].history == w->source->history && c->runs[i].run.reached <= w->at && c->runs[i].run.reached_ms >= u->time_ms)
            return true;
    return false;
}

static enum err way_ends(const struct way *w, bool *gap)
{
    const struct catalog_run *last = w->source->catalog->histories[w->source->history].last_run;
    const char *who = w->source->node != NULL ? w->source->node->address : "a master that is in no backup";
    char time[PROGRESS_TEXT_MAX];

    *gap = last != NULL && w->at < last->run.reached;
    if (*gap && w->at_ms > 0)
        return err_set(ERR_NOT_FOUND, "the archived log of %s has a gap after %s UTC (position %" PRIu64 ")", who,
                       progress_moment(w->at_ms, time), w->at);
    if (*gap || last == NULL)
        return err_set(ERR_NOT_FOUND, "the archived log of %s has a gap at position %" PRIu64, who, w->at);
    return err_set(ERR_NOT_FOUND, "the log of %s is archived until %s UTC, position %" PRIu64 " only", who,
                   progress_moment(last->run.reached_ms, time), last->run.reached);
}

enum err way_check(const struct source *s, bool *gap)
{
    struct way w = way_begin(s);

    if (s->catalog->histories[s->history].last_run == NULL)
        return way_ends(&w, gap);
    for (; !has_arrived(&w); w.at = w.limit)
        if (next_run(&w) == NULL)
            return way_ends(&w, gap);
    return OK;
}

/* ---- Frames ---- */

static enum err note_slots(const struct way *w, const struct frame *f)
{
    const struct source *s = w->source;
    char time[PROGRESS_TEXT_MAX];

    for (uint32_t i = 0; s->cluster && !s->slots_known && i < f->effects; i++) {
        struct journal_effect effect = frame_effect(f, i);

        if (effect.slot >= SLOTS || effect.keys <= 0 || s->slots[effect.slot])
            continue;
        if (w->slots == NULL)
            return err_set(ERR_INVALID, "slot %u moved to this node at %s UTC, after the backup: name an earlier moment, or restore "
                                        "with --keys '*' into an empty cluster", effect.slot, progress_time(f->head.time_ms, time));
        w->slots[effect.slot] = true;
    }
    return OK;
}

static enum err put(struct way *w, struct slice bytes)
{
    return fwrite(bytes.data, bytes.size, 1, w->out) == 1 ? OK : repository_failed("the restored log");
}

/*
 * A master and its replica have the same stream but cut it into frames differently, so a frame of the one may begin before the end of
 * the other's log, or end after its fork. This writes the effects between two positions as a frame of their own.
 */
static enum err put_part(struct way *w, const struct frame *f, lsn_t end)
{
    struct frame_head head = f->head;
    struct buf part = {0};
    lsn_t at = f->head.start;
    uint32_t i = 0, first;
    enum err e;

    for (; i < f->effects && at < w->at; i++)
        at += frame_effect(f, i).bytes;
    head.start = at;
    for (first = i; i < f->effects && at < end; i++)
        at += frame_effect(f, i).bytes;
    if (f->local.size > 0 || head.start != w->at || at != end)
        return err_set(ERR_CORRUPT, "the archived log does not match the backup at position %" PRIu64 ": restore from a later backup",
                       w->at);
    (void)buf_reserve(&part, FRAME_HEADER_BYTES);
    part.size = FRAME_HEADER_BYTES;
    buf_append(&part, f->table + (size_t)first * FRAME_EFFECT_BYTES, (size_t)(i - first) * FRAME_EFFECT_BYTES);
    buf_append(&part, f->text.data + (w->at - f->head.start), end - w->at);
    frame_seal(part.data, &head, i - first, (uint32_t)(end - w->at), (struct slice){0});
    e = put(w, buf_slice(&part));
    buf_free(&part);
    return e;
}

static bool take_frame(void *context, const struct frame *f)
{
    struct way *w = context;
    lsn_t end = f->end < w->limit ? f->end : w->limit;

    w->over = until_excludes(&w->source->until, f, end);
    if (w->over)
        return false;
    w->failure = note_slots(w, f);
    if (w->failure == OK)
        w->failure = f->head.start == w->at && f->end == end ? put(w, f->bytes) : put_part(w, f, end);
    w->at = end;
    return w->failure == OK && w->at < w->limit;
}

static enum err way_go(struct way *w)
{
    bool gap;

    while (!w->over && !has_arrived(w)) {
        const struct catalog_run *r = next_run(w);

        if (r == NULL)
            return way_ends(w, &gap);
        TRY(catalog_frames(w->source->catalog, r, w->at, take_frame, w));
        TRY(w->failure);
    }
    return OK;
}

/* ---- The restored log ---- */

static enum err segment_begin(struct way *w, const char *dir, const struct history *h)
{
    const struct catalog_history *last = &w->source->catalog->histories[w->source->history];
    const struct segment_head head = {
        .first = w->at, .history = history_number(h->replid), .time_ms = last->started_ms, .db = SEGMENT_DB_NONE};
    uint8_t bytes[SEGMENT_HEADER_BYTES];
    char name[SEGMENT_NAME_MAX], path[VFS_PATH_MAX];

    segment_name(name, h->generation, w->at);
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

enum err way_write(const struct source *s, const char *dir, bool *slots)
{
    struct history h = {.generation = 1, .boot = "none"};
    struct way w = way_begin(s);
    enum err e;

    w.slots = slots;
    if (s->node != NULL)
        TRY(history_load(vfs_posix(), dir, &h));
    else
        history_at(s, 0, &h);
    e = segment_begin(&w, dir, &h);
    if (e == OK)
        e = way_go(&w);
    if (w.out != NULL && fclose(w.out) != 0 && e == OK)
        e = repository_failed(dir);
    TRY(e);
    history_at(s, w.at, &h);
    return history_save(vfs_posix(), dir, &h);
}
