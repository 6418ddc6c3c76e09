/*
 * prune_plan.c - see prune_plan.h.
 */
#include "tools/snapshot/maintain/prune_plan.h"

#include "base/hash.h"
#include "persistence/atomic_file.h"

#include <inttypes.h>
#include <stdio.h>

enum { FILE_NAME_BYTES = 32, FILE_BYTES_MAX = 64 << 20 };

#define NO_BACKUP_STAYS "no backup stays"

static const char *file_name(const char *name, char out[FILE_NAME_BYTES])
{
    snprintf(out, FILE_NAME_BYTES, "deleting-%016" PRIx64, hash_sum(slice_str(name)));
    return out;
}

enum err prune_plan_read(const struct catalog *c, const char *name, struct prune_plan *out)
{
    char file[FILE_NAME_BYTES];
    enum err e;

    *out = (struct prune_plan){0};
    e = atomic_file_read(c->stored.bare, c->stored.path, file_name(name, file), FILE_BYTES_MAX, &out->text);
    out->exists = e == OK;
    return e == ERR_NOT_FOUND ? OK : e;
}

bool prune_plan_has_backup(const struct prune_plan *p, const char *backup)
{
    char line[VFS_PATH_MAX];

    snprintf(line, sizeof line, "\nsnapshots/%s\n", backup);
    return slice_contains(buf_slice(&p->text), line);
}

bool prune_plan_keeps_no_backup(const struct prune_plan *p)
{
    return slice_contains(buf_slice(&p->text), "\n" NO_BACKUP_STAYS "\n");
}

/* The name becomes part of a path that is deleted, so it may only have the characters of a run's name. */
bool prune_plan_next_run(struct slice *rest, char out[ARCHIVE_NAME_BYTES + 1])
{
    for (; rest->size > ARCHIVE_NAME_BYTES; *rest = slice_of(rest->data + 1, rest->size - 1)) {
        struct slice line = *rest;

        if (!slice_skip(&line, "\nlog/") || line.size <= ARCHIVE_NAME_BYTES || line.data[ARCHIVE_NAME_BYTES] != '\n')
            continue;
        snprintf(out, ARCHIVE_NAME_BYTES + 1, "%.*s", ARCHIVE_NAME_BYTES, (const char *)line.data);
        if (strspn(out, "0123456789abcdef-") == ARCHIVE_NAME_BYTES) {
            *rest = line;
            return true;
        }
    }
    return false;
}

static void print_plan(const struct catalog *c, size_t owner, struct buf *out)
{
    bool any_stays = false;
    char path[VFS_PATH_MAX];

    buf_append_str(out, "cairn-deleting 1\n");
    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++) {
        any_stays |= b->owner != owner;
        if (b->owner == owner)
            buf_append_format(out, "snapshots/%s\n", b->name);
    }
    for (const struct catalog_run *r = c->runs; r < c->runs + c->run_count; r++) {
        archive_path(&r->run, "log", path);
        if (c->histories[r->history].owner == owner)
            buf_append_format(out, "%s\n", path);
    }
    if (!any_stays)
        buf_append_str(out, NO_BACKUP_STAYS "\n");
}

enum err prune_plan_write(const struct catalog *c, size_t owner, const char *name)
{
    char file[FILE_NAME_BYTES];
    struct buf text = {0};
    enum err e;

    if (owner != CATALOG_NONE)
        print_plan(c, owner, &text);
    e = atomic_file_write(c->stored.bare, c->stored.path, file_name(name, file), buf_slice(&text));
    buf_free(&text);
    return e;
}

enum err prune_plan_remove(const struct catalog *c, const char *name)
{
    char file[FILE_NAME_BYTES], path[VFS_PATH_MAX];
    enum err e;

    vfs_path(path, c->stored.path, file_name(name, file));
    e = c->stored.bare->unlink(c->stored.bare->context, path);
    return e == ERR_NOT_FOUND ? OK : e;
}
