/*
 * prune_guard.c - see prune_guard.h.
 */
#include "tools/snapshot/maintain/prune_guard.h"

#include "base/hash.h"
#include "persistence/atomic_file.h"
#include "tools/snapshot/common/progress.h"
#include "tools/snapshot/maintain/prune_plan.h"
#include "tools/snapshot/timeline/owner_names.h"

#include <inttypes.h>
#include <stdio.h>

enum { FILE_NAME_BYTES = 17, FILE_BYTES_MAX = 64 << 20 };

static bool is_id_of(const struct catalog *c, size_t owner, const char *name)
{
    return strcmp(name, c->owners[owner].id) == 0;
}

/* ---- Two owners that have become one ---- */

/* Whether a history is an ancestor or a successor of one in its owner's newest backup. */
static bool is_on_main_line(const struct catalog *c, size_t history)
{
    const struct catalog_backup *newest = c->owners[c->histories[history].owner].newest;
    lsn_t end;

    for (size_t node = 0; newest != NULL && node < newest->manifest.count; node++)
        if (catalog_descends(c, newest->histories[node], history, &end) || catalog_descends(c, history, newest->histories[node], &end))
            return true;
    return newest == NULL;
}

/* A history that may have been an owner of its own when the operator chose the name; CATALOG_NONE: there is none. */
static size_t merged_history(const struct catalog *c, size_t owner, const char *name)
{
    for (size_t i = 0; i < c->history_count && !is_id_of(c, owner, name); i++)
        if (c->histories[i].owner == owner && strncmp(c->histories[i].replid, name, strlen(name)) == 0 && !is_on_main_line(c, i))
            return i;
    return c->owners[owner].overlapping;
}

/* ---- A name that has passed to another owner ---- */

struct record {
    char dir[VFS_PATH_MAX], file[FILE_NAME_BYTES];
    struct buf ids;
};

/* The caller frees out->ids in any case. */
static enum err record_read(const struct catalog *c, const char *name, struct record *out)
{
    enum err e;

    *out = (struct record){.ids = {0}};
    vfs_path(out->dir, c->stored.path, "deleted");
    snprintf(out->file, sizeof out->file, "%016" PRIx64, hash_sum(slice_str(name)));
    e = atomic_file_read(c->stored.bare, out->dir, out->file, FILE_BYTES_MAX, &out->ids);
    return e == ERR_NOT_FOUND ? OK : e;
}

static bool record_has(const struct record *r, const struct catalog_history *h)
{
    return r->ids.size > 0 && memmem(r->ids.data, r->ids.size, h->replid, HISTORY_ID_BYTES) != NULL;
}

static enum err has_stayed_before(const struct catalog *c, size_t owner, const char *name, bool *out)
{
    struct record r;
    const enum err e = record_read(c, name, &r);

    *out = false;
    for (size_t i = 0; i < c->history_count && !*out; i++)
        *out = c->histories[i].owner == owner && record_has(&r, &c->histories[i]);
    buf_free(&r.ids);
    return e;
}

static enum err record_extend(const struct catalog *c, size_t owner, const char *name)
{
    struct vfs *vfs = c->stored.bare;
    struct record r;
    enum err e = record_read(c, name, &r);
    const size_t before = r.ids.size;

    for (const struct catalog_history *h = c->histories; h < c->histories + c->history_count && e == OK; h++)
        if (h->owner != owner && h->owner != CATALOG_NONE && !record_has(&r, h))
            buf_append_format(&r.ids, "%s\n", h->replid);
    if (e == OK && r.ids.size > before && (e = vfs->make_dir(vfs->context, r.dir)) == OK)
        e = atomic_file_write(vfs, r.dir, r.file, buf_slice(&r.ids));
    buf_free(&r.ids);
    return e;
}

static enum err record_deletion(const struct catalog *c, size_t owner, const char *name)
{
    TRY(record_extend(c, owner, name));
    return is_id_of(c, owner, name) ? OK : record_extend(c, owner, c->owners[owner].id);
}

enum err prune_guard_begin(const struct catalog *c, size_t owner, const char *name)
{
    enum err e = record_deletion(c, owner, name);

    if (e == OK)
        e = prune_plan_write(c, owner, name);
    if (e != ERR_NO_SPACE)
        return e;
    TRY(prune_plan_write(c, CATALOG_NONE, name));
    return is_id_of(c, owner, name) ? OK : prune_plan_write(c, CATALOG_NONE, c->owners[owner].id);
}

enum err prune_guard_finish(const struct catalog *c, size_t owner, const char *name)
{
    TRY(record_deletion(c, owner, name));
    TRY(prune_plan_remove(c, name));
    return is_id_of(c, owner, name) ? OK : prune_plan_remove(c, c->owners[owner].id);
}

/* ---- The only backup of a successor ---- */

static size_t dependent_of(const struct catalog *c, size_t owner)
{
    for (size_t i = 0; i < c->owner_count; i++) {
        const struct catalog_owner *o = &c->owners[i];

        if (o->newest != NULL || !o->wrote || o->origin == CATALOG_DISCARDED || o->seen_ms <= c->owners[owner].seen_ms)
            continue;
        for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++)
            if (b->owner == owner && catalog_is_continued_by(c, b, i))
                return i;
    }
    return CATALOG_NONE;
}

/* ---- All of these ---- */

enum err prune_guard_check(const struct catalog *c, size_t owner, const char *name)
{
    const size_t merged = merged_history(c, owner, name), dependent = dependent_of(c, owner);
    char text[OWNERS_TEXT_MAX], time[PROGRESS_TEXT_MAX];
    bool has_stayed;

    TRY(has_stayed_before(c, owner, name, &has_stayed));
    if (has_stayed)
        return err_set(ERR_INVALID,
                       "the owner %.100s has been deleted already. That name now means an owner that was kept then (%s). Nothing was "
                       "deleted: add --force to delete this one too",
                       name, owners_describe(c, owner, text));
    if (dependent != CATALOG_NONE)
        return err_set(ERR_INVALID,
                       "owner %s has gone on from the backups of %s, and cannot be restored without them. Nothing was deleted: take a "
                       "backup of it first, or add --force",
                       c->owners[dependent].id, c->owners[owner].id);
    if (merged == CATALOG_NONE)
        return OK;
    return err_set(ERR_INVALID,
                   "owner %s (%s) now includes the master that took over at %s UTC, which may have been listed as %.*s. Nothing was "
                   "deleted: add --force to delete the backups and the log of both",
                   c->owners[owner].id, owners_describe(c, owner, text), progress_time(c->histories[merged].started_ms, time),
                   CATALOG_OWNER_ID_BYTES, c->histories[merged].replid);
}
