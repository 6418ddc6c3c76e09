/*
 * until.c - which runs of the archive lead from a backup to a moment, and their frames as one more segment of the restored log.
 *
 * After a failover the log goes on in another run, of a history that names the first one as its ancestor up to a position. The way ends
 * in the newest history that had begun by the wanted time and comes from the backup's. What an old master wrote beyond that position is
 * not on it: those writes were lost.
 */
#include "tools/snapshot/until.h"

#include "base/check.h"
#include "base/num.h"
#include "persistence/archive.h"
#include "persistence/segment.h"
#include "persistence/wal_reader.h"
#include "tools/snapshot/progress.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

struct way {
    const struct until *until;
    struct vfs *vfs;
    char dir[VFS_PATH_MAX]; /* the repository's log folder */
    struct archive_run *runs;
    size_t count;
    struct archive_run last; /* the run at the end of the way */
    struct history history;  /* its own */
    lsn_t at;
    bool over;               /* the next frame would be too late */
    FILE *out;
};

/* ---- The moment ---- */

enum err until_parse(const char *text, struct until *out)
{
    static const char *const formats[] = {"%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M"};
    struct until u = {.wanted = true, .latest = strcmp(text, "latest") == 0, .time_ms = INT64_MAX, .position = UINT64_MAX};

    *out = u;
    if (u.latest || strcmp(text, "all") == 0 || num_parse_u64(slice_str(text), &out->position))
        return OK;
    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++) {
        struct tm utc = {0};
        const char *end = strptime(text, formats[i], &utc);
        double fraction = 0;

        if (end == NULL)
            continue;
        if (*end == '.')
            fraction = strtod(end, (char **)&end);
        if (*end != '\0' && strcmp(end, "Z") != 0 && strcmp(end, " UTC") != 0)
            continue;
        u.time_ms = (msec_t)timegm(&utc) * 1000 + (msec_t)(fraction * 1000 + 0.5);
        *out = u;
        return OK;
    }
    return err_set(ERR_INVALID, "--until takes a time in UTC, as '2026-12-31 23:59:59', a position, latest or all; not '%s'", text);
}

static bool is_before(const struct manifest *m, const struct until *u, size_t node)
{
    return m->time_ms <= u->time_ms && (node >= m->count || m->nodes[node].position <= u->position);
}

static enum err newest_before(const struct repository *r, const struct until *u, size_t node, struct manifest *out)
{
    struct repository_names names;
    bool found = false;
    enum err e = OK;

    TRY(repository_names(r, &names));
    for (size_t i = names.count; i-- > 0 && !found && e == OK;) {
        e = repository_load(r, names.names[i], out);
        found = e == OK && is_before(out, u, node);
        if (e == OK && !found)
            manifest_free(out);
    }
    repository_names_free(&names);
    return e != OK || found ? e : err_set(ERR_NOT_FOUND, "%s holds no backup from before that moment", repository_path(r));
}

enum err until_load(const struct repository *r, const struct until_options *o, struct until *u, struct manifest *out)
{
    *u = (struct until){.wanted = false};
    if (o->text == NULL)
        return repository_load(r, o->name, out);
    TRY(until_parse(o->text, u));
    if (strcmp(o->name, "latest") == 0)
        return newest_before(r, u, o->node, out);
    TRY(repository_load(r, o->name, out));
    if (is_before(out, u, o->node))
        return OK;
    manifest_free(out);
    return err_set(ERR_INVALID, "backup %s is later than that moment", o->name);
}

/* ---- The way ---- */

static enum err history_of(const struct way *w, const struct archive_run *r, struct history *out)
{
    char path[VFS_PATH_MAX];

    archive_path(r, w->dir, path);
    return history_load(w->vfs, path, out);
}

static bool is_ancestor(const char *replid, const struct history *of)
{
    for (uint32_t i = 0; i < of->ancestors_count; i++)
        if (strcmp(replid, of->ancestors[i].replid) == 0)
            return true;
    return false;
}

/* Whether the way should end there instead. Of two histories that left the same one, the younger. */
static bool leads_further(const struct way *w, const struct archive_run *r, const struct history *h)
{
    if (strcmp(r->replid, w->last.replid) == 0)
        return r->reached > w->last.reached;
    return is_ancestor(w->last.replid, h) || (!is_ancestor(r->replid, &w->history) && r->begun_ms > w->last.begun_ms);
}

static enum err way_end(struct way *w, const struct history *backup)
{
    bool found = false;

    for (size_t i = 0; i < w->count; i++) { /* the oldest first */
        struct history h;

        if (w->runs[i].begun_ms > w->until->time_ms)
            break;
        TRY(history_of(w, &w->runs[i], &h));
        if (!history_holds(&h, backup->replid, w->at, UINT64_MAX) || (found && !leads_further(w, &w->runs[i], &h)))
            continue;
        w->last = w->runs[i];
        w->history = h;
        found = true;
    }
    return found ? OK : err_set(ERR_NOT_FOUND, "no log of this node was archived then (archive-repository)");
}

/* How far the way follows a run: not at all if its history is no part of it. */
static lsn_t limit_of(const struct way *w, const struct archive_run *r)
{
    if (strcmp(r->replid, w->history.replid) == 0)
        return r->reached;
    for (uint32_t i = 0; i < w->history.ancestors_count; i++)
        if (strcmp(r->replid, w->history.ancestors[i].replid) == 0)
            return r->reached < w->history.ancestors[i].end ? r->reached : w->history.ancestors[i].end;
    return 0;
}

/* The run that has what comes next, and leads furthest. */
static bool next_run(const struct way *w, struct archive_run *out, lsn_t *limit)
{
    *limit = w->at;
    for (size_t i = 0; i < w->count; i++)
        if (w->runs[i].begun <= w->at && limit_of(w, &w->runs[i]) > *limit) {
            *limit = limit_of(w, &w->runs[i]);
            *out = w->runs[i];
        }
    return *limit > w->at;
}

static enum err note_slots(const struct until *u, const struct frame *f)
{
    char time[PROGRESS_TEXT_MAX];

    for (uint32_t i = 0; u->slots != NULL && i < f->effects; i++) {
        struct journal_effect effect = frame_effect(f, i);

        if (effect.slot >= SLOTS || effect.keys <= 0 || u->slots[effect.slot])
            continue;
        if (!u->takes_slots)
            return err_set(ERR_INVALID, "slot %u moved to this node at %s UTC, after the backup: name an earlier moment, or restore "
                                        "with --keys '*' into an empty cluster", effect.slot, progress_time(f->head.time_ms, time));
        u->slots[effect.slot] = true;
    }
    return OK;
}

static enum err take_frame(struct way *w, const struct frame *f)
{
    w->over = f->head.time_ms > w->until->time_ms || f->end > w->until->position;
    if (w->over)
        return OK;
    TRY(note_slots(w->until, f));
    w->at = f->end;
    return fwrite(f->bytes.data, f->bytes.size, 1, w->out) == 1 ? OK : repository_failed("the restored log");
}

static enum err follow(struct way *w, const struct archive_run *r, lsn_t limit)
{
    char path[VFS_PATH_MAX];
    struct wal_reader *reader;
    enum err e = OK;

    archive_path(r, w->dir, path);
    TRY(wal_reader_open_dir(w->vfs, path, w->at, &reader));
    while (w->at < limit && !w->over && e == OK) {
        struct frame f;

        e = wal_reader_next(reader, &f);
        if (e == OK)
            e = take_frame(w, &f);
    }
    wal_reader_close(reader);
    return e == ERR_NOT_FOUND ? err_set(ERR_CORRUPT, "%s ends at position %" PRIu64, path, w->at) : e;
}

static enum err way_go(struct way *w)
{
    struct archive_run r = {.begun = 0};
    char reached[PROGRESS_TEXT_MAX];
    lsn_t limit;

    while (!w->over && w->at < w->until->position && next_run(w, &r, &limit)) {
        TRY(follow(w, &r, limit));
        w->over = w->over || (limit == r.reached && r.reached_ms >= w->until->time_ms);
    }
    if (w->over || w->at == w->until->position)
        return OK;
    if (w->at < w->last.reached)
        return err_set(ERR_NOT_FOUND, "the archived log has a gap at position %" PRIu64 ": restore from a backup behind it", w->at);
    if (w->until->position != UINT64_MAX || (w->until->time_ms != INT64_MAX && w->until->time_ms > w->last.reached_ms))
        return err_set(ERR_NOT_FOUND, "the log is archived until %s UTC, position %" PRIu64 " only: name that, or latest",
                       progress_time(w->last.reached_ms, reached), w->last.reached);
    printf("the log was archived until %s UTC\n", progress_time(w->last.reached_ms, reached));
    return OK;
}

/* ---- The restored log ---- */

static enum err segment_begin(struct way *w, const char *dir, const struct history *backup)
{
    const struct segment_head head = {
        .first = w->at, .history = history_number(backup->replid), .time_ms = w->last.begun_ms, .db = SEGMENT_DB_NONE};
    uint8_t bytes[SEGMENT_HEADER_BYTES];
    char name[SEGMENT_NAME_MAX], path[VFS_PATH_MAX];

    segment_name(name, backup->generation, w->at);
    vfs_path(path, dir, name);
    w->out = fopen(path, "wxe");
    if (w->out == NULL && errno == EEXIST) /* nothing had happened before the backup: its only segment is empty */
        w->out = fopen(path, "we");
    if (w->out == NULL)
        return repository_failed(path);
    segment_head_write(bytes, &head);
    return fwrite(bytes, sizeof bytes, 1, w->out) == 1 ? OK : repository_failed(path);
}

static enum err continue_log(struct way *w, const char *dir)
{
    struct history backup, h;
    enum err e;

    TRY(history_load(vfs_posix(), dir, &backup));
    TRY(way_end(w, &backup));
    e = segment_begin(w, dir, &backup);
    if (e == OK)
        e = way_go(w);
    if (w->out != NULL && fclose(w->out) != 0 && e == OK)
        e = repository_failed(dir);
    TRY(e);
    h = w->history;
    h.generation = backup.generation;
    h.first = backup.first;
    return history_save(vfs_posix(), dir, &h);
}

/* The caller frees w->runs. */
static enum err way_open(struct way *w, const struct repository *r, const struct until *u, uint64_t cut)
{
    *w = (struct way){.until = u, .vfs = repository_vfs(r), .at = cut};
    vfs_path(w->dir, repository_path(r), ARCHIVE_FOLDER);
    return archive_runs(w->vfs, w->dir, &w->runs, &w->count);
}

enum err until_continue(const struct repository *r, const struct until *u, const char *dir, uint64_t cut)
{
    struct way w;
    enum err e;

    TRY(way_open(&w, r, u, cut));
    e = continue_log(&w, dir);
    free(w.runs);
    return e;
}

enum err until_reach(const struct repository *r, const struct history *backup, uint64_t cut, msec_t *out)
{
    const struct until all = {.time_ms = INT64_MAX};
    struct way w;
    enum err e;

    TRY(way_open(&w, r, &all, cut));
    if ((e = way_end(&w, backup)) == OK)
        *out = w.last.reached_ms;
    free(w.runs);
    return e;
}
