/*
 * archived.c - whole runs, and the segments of one. A server may be adding to them: it only ever adds behind.
 */
#include "tools/snapshot/timeline/archived.h"

#include "base/folder.h"
#include "persistence/segment_dir.h"
#include "persistence/timeline/owners.h"
#include "persistence/timeline/standby_record.h"

#include <stdio.h>

/* Clocks of nodes and of whoever takes backups may differ by so much. */
enum { MARGIN_MS = 3600 * 1000 };

/* ---- Verifying ---- */

static bool frame_count(void *progress, const struct frame *f)
{
    progress_add(progress, f->bytes.size);
    return true;
}

enum err archived_verify(const struct catalog *c, const struct catalog_run *run, struct progress *progress)
{
    char path[VFS_PATH_MAX];

    archive_path(&run->run, c->log_dir, path);
    if (run->first == run->run.reached && run->run.begun < run->run.reached) /* prune leaves the last one */
        return err_set(ERR_CORRUPT, "%s: the segments of the archived log are missing", path);
    TRY(catalog_frames(c, run, run->first, frame_count, progress));
    if (c->log_damage == NULL) /* which may say the same */
        TRY(catalog_check_notes(c, run));
    if (c->histories[run->history].last_run != run || !catalog_is_end(c, run->history)) /* the catalog has read the others */
        TRY(archive_is_replaced(c->vfs, c->log_dir, &run->run, &(bool){false}));
    if (c->log_damage == NULL)
        TRY(archive_is_unarchived(c->vfs, c->log_dir, &run->run, &(bool){false}));
    if (run->standby_damage != NULL)
        return err_set(ERR_CORRUPT, "%s", run->standby_damage);
    return archive_has_stopped(c->vfs, c->log_dir, &run->run, &(bool){false});
}

/* ---- Pruning ---- */

struct freed {
    lsn_t last; /* the first position of the last segment that goes */
    uint64_t bytes;
};

static void freed_add(void *context, const char *path, uint64_t bytes)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    struct freed *freed = context;
    uint32_t generation;
    lsn_t first;

    if (segment_name_parse(name, &generation, &first) && generation == ARCHIVE_GENERATION && first <= freed->last)
        freed->bytes += bytes;
}

/* Removes the first segments without opening them, which would download or decrypt each. */
static enum err segments_remove(const struct catalog *c, const struct segment_dir *d, size_t count, struct archived_pruned *io)
{
    char name[SEGMENT_NAME_MAX], path[VFS_PATH_MAX];
    struct freed freed = {.bytes = 0};

    if (count == 0)
        return OK;
    freed.last = d->first[count - 1];
    TRY(repository_sizes(io->repository, d->path, freed_add, &freed));
    io->files += count;
    io->bytes += freed.bytes;
    segment_name(name, ARCHIVE_GENERATION, freed.last);
    vfs_path(path, d->path + strlen(c->stored.path) + 1, name);
    pruned_add(io->record, path);
    TRY(pruned_save_if_room(io->record));
    for (size_t i = 0; i < count && !io->dry_run; i++) {
        segment_name(name, ARCHIVE_GENERATION, d->first[i]);
        vfs_path(path, d->path, name);
        TRY(d->vfs->unlink(d->vfs->context, path));
    }
    return OK;
}

/* Lowers *count to the number of segments that end before a time. */
static enum err count_older(const struct segment_dir *d, msec_t before_ms, size_t *count)
{
    for (size_t older = 0; older < *count;) {
        size_t middle = older + (*count - older) / 2;
        struct segment s;

        TRY(segment_dir_open(d, middle, &s));
        if (s.sealed && s.sealed_time_ms < before_ms)
            older = middle + 1;
        else
            *count = middle;
        segment_close(&s);
    }
    return OK;
}

static enum err part_remove(const struct catalog *c, const char *path, const char *suffix)
{
    char file[VFS_PATH_MAX];
    enum err e;

    snprintf(file, sizeof file, "%.4000s%s", path, suffix);
    e = c->vfs->unlink(c->vfs->context, file);
    return e == ERR_NOT_FOUND ? OK : e;
}

/*
 * The .run file is deleted first, so that an interruption leaves unused files rather than a damaged run. The notes are deleted next,
 * because notes without a .run file count as damage (lost_run.h). The history is deleted last, because a running master checks it.
 */
static enum err run_remove(const struct catalog *c, const char *path, struct archived_pruned *io)
{
    struct segment_dir d;
    enum err e;

    if (!io->dry_run) {
        TRY(part_remove(c, path, ".run"));
        TRY(part_remove(c, path, "/" ARCHIVE_NOTES_FILE));
    }
    TRY(segment_dir_read(c->vfs, path, ARCHIVE_GENERATION, false, &d));
    e = segments_remove(c, &d, d.count, io);
    segment_dir_free(&d);
    if (e != OK || io->dry_run)
        return e;
    if (!s3_is_url(path)) {
        folder_remove(path);
        return OK;
    }
    TRY(part_remove(c, path, "/" ARCHIVE_STOPPED_FILE));
    TRY(part_remove(c, path, "/" ARCHIVE_REPLACED_FILE));
    TRY(part_remove(c, path, "/" ARCHIVE_UNARCHIVED_FILE));
    TRY(part_remove(c, path, "/" STANDBY_RECORD_FILE));
    return part_remove(c, path, "/" HISTORY_FILE);
}

static bool has_kept_backup(const struct catalog *c, const char *run, const bool *stays)
{
    for (size_t i = 0; i < c->backup_count; i++)
        for (size_t node = 0; stays[i] && node < c->backups[i].manifest.count; node++)
            if (strncmp(c->histories[c->backups[i].histories[node]].replid, run, HISTORY_ID_BYTES) == 0)
                return true;
    return false;
}

bool archived_is_in_catalog(const struct catalog *c, const char *path)
{
    char other[VFS_PATH_MAX];

    for (size_t i = 0; i < c->run_count; i++) {
        archive_path(&c->runs[i].run, c->log_dir, other);
        if (strcmp(other, path) == 0)
            return true;
    }
    return false;
}

enum err archived_remove(const struct catalog *c, const char *run, struct archived_pruned *io)
{
    char path[VFS_PATH_MAX];
    enum err e;

    vfs_path(path, c->log_dir, run);
    if (archived_is_in_catalog(c, path) && has_kept_backup(c, run, io->stays))
        return OK;
    e = run_remove(c, path, io);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* The last segment stays: it shows where the run goes on. */
static enum err run_shorten(const struct catalog *c, const char *path, msec_t before_ms, lsn_t needed, struct archived_pruned *io)
{
    struct segment_dir d;
    size_t count = 0;
    enum err e;

    TRY(segment_dir_read(c->vfs, path, ARCHIVE_GENERATION, false, &d));
    while (count + 1 < d.count && d.first[count + 1] <= needed)
        count++;
    e = count_older(&d, before_ms, &count);
    if (e == OK)
        e = segments_remove(c, &d, count, io);
    segment_dir_free(&d);
    return e;
}

/* Of an owner without backups, the oldest backup of all counts: its data may go on from any of them. */
static const struct catalog_backup *oldest_kept(const struct catalog *c, size_t owner, const bool *stays)
{
    for (size_t i = 0; i < c->backup_count; i++)
        if (stays[i] && !c->backups[i].superseded && (c->backups[i].owner == owner || c->owners[owner].newest == NULL))
            return &c->backups[i];
    return NULL;
}

/*
 * The first position of a history that a restore may need. It is 0 for a master that the oldest whole backup lacks, as one that had no
 * slots yet: such a master is rebuilt from its whole log.
 */
static lsn_t first_needed(const struct catalog *c, size_t history, const bool *stays)
{
    size_t root = catalog_root(c, history), owner = c->histories[history].owner;
    lsn_t needed = UINT64_MAX;

    for (size_t i = 0; i < c->backup_count; i++) {
        const struct catalog_backup *b = &c->backups[i];
        bool has = false;

        if (!stays[i] || b->owner != owner || b->superseded)
            continue;
        for (size_t node = 0; node < b->manifest.count; node++)
            if (catalog_root(c, b->histories[node]) == root) {
                has = true;
                needed = b->manifest.nodes[node].position < needed ? b->manifest.nodes[node].position : needed;
            }
        if (!has && !b->partial && needed == UINT64_MAX)
            return 0;
    }
    return needed != UINT64_MAX ? needed : 0;
}

enum err archived_prune(const struct catalog *c, struct archived_pruned *io)
{
    for (size_t i = 0; i < c->run_count; i++) {
        const struct catalog_run *r = &c->runs[i];
        size_t owner = c->histories[r->history].owner;
        const bool *stays = io->needs_base[catalog_root(c, r->history)] ? io->stays : io->chosen;
        const struct catalog_backup *oldest = oldest_kept(c, owner, stays);
        char path[VFS_PATH_MAX];

        if (io->only != CATALOG_NONE && owner != io->only)
            continue;
        archive_path(&r->run, c->log_dir, path);
        if (io->all || (oldest != NULL && r->run.reached_ms < oldest->manifest.time_ms - MARGIN_MS))
            TRY(run_remove(c, path, io));
        else if (oldest != NULL)
            TRY(run_shorten(c, path, oldest->manifest.time_ms - MARGIN_MS, first_needed(c, r->history, stays), io));
    }
    return OK;
}
