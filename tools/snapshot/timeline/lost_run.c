/*
 * lost_run.c - looks for notes in the archive that have no run, and at the last segment beside them. An interrupted prune leaves no notes.
 */
#include "tools/snapshot/timeline/lost_run.h"

#include "persistence/segment_dir.h"
#include "persistence/timeline/owners.h"
#include "tools/snapshot/timeline/archived.h"

#include <stdio.h>

struct run_name {
    char text[ARCHIVE_NAME_BYTES + 1];
};

static void add_if_notes(void *names, const char *path, uint64_t bytes)
{
    const char *slash = strrchr(path, '/');
    struct run_name name = {{0}};

    (void)bytes;
    if (slash == NULL || slash - path < ARCHIVE_NAME_BYTES || strcmp(slash + 1, ARCHIVE_NOTES_FILE) != 0)
        return;
    memcpy(name.text, slash - ARCHIVE_NAME_BYTES, ARCHIVE_NAME_BYTES);
    buf_append(names, &name, sizeof name);
}

/* ERR_NOT_FOUND: the folder has no segments. */
static enum err last_change(const struct catalog *c, const char *folder, msec_t *time_ms)
{
    struct segment_dir d;
    struct segment last;
    enum err e;

    TRY(segment_dir_read(c->vfs, folder, ARCHIVE_GENERATION, false, &d));
    e = d.count > 0 ? segment_dir_open(&d, d.count - 1, &last) : ERR_NOT_FOUND;
    if (e == OK) {
        *time_ms = last.sealed_time_ms;
        segment_close(&last);
    }
    segment_dir_free(&d);
    return e;
}

static bool has_backup_after(const struct catalog *c, size_t owner, msec_t time_ms)
{
    for (size_t i = 0; i < c->owner_count; i++)
        if ((owner == CATALOG_NONE || i == owner) && c->owners[i].newest != NULL && c->owners[i].newest->manifest.time_ms > time_ms)
            return true;
    return false;
}

/* A run that is just beginning gets its text before its first segment, so the text is looked for last. */
static enum err check_folder(const struct catalog *c, const char *folder, size_t wanted)
{
    char text[VFS_PATH_MAX];
    struct history h;
    msec_t last_ms;
    size_t owner;
    int handle;
    enum err e;

    TRY(history_load(c->vfs, folder, &h));
    owner = owners_of_history(c, &h);
    if (wanted != CATALOG_NONE && owner != wanted)
        return OK;
    TRY(last_change(c, folder, &last_ms));
    if (has_backup_after(c, owner, last_ms))
        return OK;
    snprintf(text, sizeof text, "%.4000s.run", folder);
    e = c->vfs->open(c->vfs->context, text, VFS_READ, &handle);
    if (e == OK)
        c->vfs->close(c->vfs->context, handle);
    return e == ERR_NOT_FOUND ? err_set(ERR_CORRUPT, "%s is missing, so archived changes after the last backup cannot be read", text) : e;
}

enum err lost_run_check(const struct repository *r, const struct catalog *c, size_t owner)
{
    struct buf names = {0};
    enum err e = repository_sizes(r, c->log_dir, add_if_notes, &names);

    for (size_t at = 0; at < names.size && (e == OK || e == ERR_NOT_FOUND); at += sizeof(struct run_name)) {
        char folder[VFS_PATH_MAX];

        vfs_path(folder, c->log_dir, (const char *)names.data + at);
        if (!archived_is_in_catalog(c, folder))
            e = check_folder(c, folder, owner);
    }
    buf_free(&names);
    return e == ERR_NOT_FOUND ? OK : e;
}
