/*
 * archived.c - whole runs, and the segments of one. A server may be adding to them: it only ever adds behind.
 */
#include "tools/snapshot/archived.h"

#include "persistence/archive.h"
#include "persistence/segment_dir.h"
#include "persistence/wal_reader.h"
#include "tools/snapshot/folder.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Clocks of nodes and of whoever takes backups may differ by so much. */
enum { MARGIN_MS = 3600 * 1000 };

struct runs {
    struct vfs *vfs;
    char dir[VFS_PATH_MAX];
    struct archive_run *runs;
    size_t count;
};

static enum err runs_read(const struct repository *r, struct runs *out)
{
    out->vfs = repository_vfs(r);
    vfs_path(out->dir, repository_path(r), ARCHIVE_FOLDER);
    return archive_runs(out->vfs, out->dir, &out->runs, &out->count);
}

enum err archived_print(const struct repository *r)
{
    struct runs all;

    TRY(runs_read(r, &all));
    if (all.count > 0)
        printf("\n%-22s%-22s%s\n", "LOG FROM (UTC)", "TO", "HISTORY");
    for (size_t i = 0; i < all.count; i++) {
        const struct archive_run *run = &all.runs[i];
        char from[PROGRESS_TEXT_MAX], to[PROGRESS_TEXT_MAX];

        printf("%-22s%-22s%.8s\n", progress_time(run->begun_ms, from), progress_time(run->reached_ms, to), run->replid);
    }
    free(all.runs);
    return OK;
}

/* ---- Verifying ---- */

static enum err run_verify(const struct runs *all, const struct archive_run *run, struct progress *progress)
{
    char path[VFS_PATH_MAX];
    struct wal_reader *reader;
    struct history h;
    lsn_t at = 0;
    enum err e;

    archive_path(run, all->dir, path);
    TRY(history_load(all->vfs, path, &h));
    if (run->reached == run->begun)
        return OK;
    e = wal_reader_open_dir(all->vfs, path, 0, &reader);
    if (e == ERR_NOT_FOUND)
        return err_set(ERR_CORRUPT, "%s: the segments of the archived log are missing", path);
    TRY(e);
    while (at < run->reached) {
        struct frame f;

        e = wal_reader_next(reader, &f);
        if (e != OK)
            break;
        at = f.end;
        progress_add(progress, f.bytes.size);
    }
    wal_reader_close(reader);
    return e == ERR_NOT_FOUND ? err_set(ERR_CORRUPT, "%s: segments of the archived log are missing behind position %" PRIu64, path, at) : e;
}

enum err archived_verify(const struct repository *r, struct progress *progress, void (*found)(void *context), void *context)
{
    struct runs all;

    TRY(runs_read(r, &all));
    for (size_t i = 0; i < all.count; i++)
        if (run_verify(&all, &all.runs[i], progress) != OK)
            found(context);
    free(all.runs);
    return OK;
}

/* ---- Pruning ---- */

/* True: it was older, and is gone or would be. */
static enum err segment_prune(const struct segment_dir *d, size_t i, msec_t before_ms, struct archived_pruned *io, bool *old)
{
    char path[VFS_PATH_MAX];
    struct segment s;

    TRY(segment_dir_open(d, i, &s));
    *old = s.sealed && s.sealed_time_ms < before_ms;
    io->files += *old;
    io->bytes += *old ? s.file_bytes : 0;
    vfs_path(path, d->path, s.name);
    segment_close(&s);
    return !*old || io->dry_run ? OK : d->vfs->unlink(d->vfs->context, path);
}

static enum err run_prune(const struct runs *all, const struct archive_run *run, msec_t before_ms, struct archived_pruned *io)
{
    char path[VFS_PATH_MAX], text[VFS_PATH_MAX];
    bool over = run->reached_ms < before_ms, old = true; /* over: nobody adds to it any more. Else the last segment stays: */
    struct segment_dir d;                                /* it shows where the run goes on */
    enum err e = OK;

    archive_path(run, all->dir, path);
    TRY(segment_dir_read(all->vfs, path, ARCHIVE_GENERATION, false, &d));
    for (size_t i = 0; i + !over < d.count && old && e == OK; i++)
        e = segment_prune(&d, i, before_ms, io, &old);
    segment_dir_free(&d);
    if (e != OK || !over || io->dry_run)
        return e;
    snprintf(text, sizeof text, "%.4000s.run", path);
    TRY(all->vfs->unlink(all->vfs->context, text));
    vfs_path(text, path, HISTORY_FILE);
    if (s3_is_url(path))
        return all->vfs->unlink(all->vfs->context, text);
    folder_remove(path);
    return OK;
}

enum err archived_prune(const struct repository *r, msec_t oldest_ms, struct archived_pruned *io)
{
    struct runs all;
    enum err e = OK;

    TRY(runs_read(r, &all));
    for (size_t i = 0; i < all.count && e == OK; i++)
        e = run_prune(&all, &all.runs[i], oldest_ms - MARGIN_MS, io);
    free(all.runs);
    return e;
}
