/*
 * newest_segment.c - see newest_segment.h. A record is:
 *
 *    0  8  XXH3 of bytes 8..23
 *    8  8  generation
 *   16  8  position
 */
#include "persistence/newest_segment.h"

#include "base/hash.h"
#include "base/log.h"
#include "persistence/segment.h"

#include <inttypes.h>

#define NEWEST_FILE "newest-segment"

struct newest_record {
    uint64_t sum, generation, position;
};

static uint64_t sum_of(const struct newest_record *r)
{
    return hash_sum(slice_of((const uint8_t *)r + sizeof r->sum, sizeof *r - sizeof r->sum));
}

enum err newest_segment_forget(struct vfs *vfs, const char *dir)
{
    char path[VFS_PATH_MAX];
    enum err e;

    vfs_path(path, dir, NEWEST_FILE);
    e = vfs->unlink(vfs->context, path);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* The file is opened each time, so that it comes back with the next segment if somebody has deleted it. */
static enum err write_record(struct vfs *vfs, const char *dir, enum newest_state state, uint32_t generation, lsn_t position)
{
    struct newest_record r = {.generation = generation, .position = position};
    char path[VFS_PATH_MAX];
    int handle;
    enum err e;

    r.sum = sum_of(&r);
    vfs_path(path, dir, NEWEST_FILE);
    e = vfs->open(vfs->context, path, VFS_WRITE, &handle);
    if (e == ERR_NOT_FOUND && state == NEWEST_SYNCED)
        return OK;
    if (e == ERR_NOT_FOUND)
        e = vfs->open(vfs->context, path, VFS_CREATE, &handle);
    if (e == OK) {
        e = vfs->write_at(vfs->context, handle, slice_of(&r, sizeof r), state * sizeof r);
        vfs->close(vfs->context, handle);
    }
    return e;
}

void newest_segment_note(struct vfs *vfs, const char *dir, enum newest_state state, uint32_t generation, lsn_t position)
{
    if (write_record(vfs, dir, state, generation, position) != OK)
        log_event(LOG_WARNING, "log_newest_segment_not_noted dir=%s error=\"%s\"", dir, err_text());
}

enum err newest_segment_note_synced(struct vfs *vfs, const char *dir, uint32_t generation, lsn_t position)
{
    return write_record(vfs, dir, NEWEST_SYNCED, generation, position);
}

static enum err read_record(struct vfs *vfs, int handle, enum newest_state state, uint32_t generation, lsn_t *position)
{
    struct newest_record r;
    size_t got;

    TRY(vfs->read_at(vfs->context, handle, &r, sizeof r, state * sizeof r, &got));
    if (got != sizeof r || r.sum != sum_of(&r) || r.generation != generation)
        return ERR_NOT_FOUND;
    *position = r.position;
    return OK;
}

enum err newest_segment_read(struct vfs *vfs, const char *dir, const struct history *history, struct newest_segment *out)
{
    char path[VFS_PATH_MAX];
    enum err e;
    int handle;

    *out = (struct newest_segment){0};
    if (history->clean) /* that says exactly where the log ends */
        return OK;
    vfs_path(path, dir, NEWEST_FILE);
    if ((e = vfs->open(vfs->context, path, VFS_READ, &handle)) != OK)
        return e == ERR_NOT_FOUND ? OK : e;
    e = history_is_of_this_boot(vfs, history) ? read_record(vfs, handle, NEWEST_WRITTEN, history->generation, &out->first) : ERR_NOT_FOUND;
    if (e == ERR_NOT_FOUND)
        e = read_record(vfs, handle, NEWEST_DURABLE, history->generation, &out->first);
    out->is_known = e == OK;
    if (e == OK || e == ERR_NOT_FOUND)
        e = read_record(vfs, handle, NEWEST_SYNCED, history->generation, &out->synced);
    vfs->close(vfs->context, handle);
    return e == OK || e == ERR_NOT_FOUND ? OK : err_context(e, "%s", path);
}

enum err newest_segment_lost(const char *dir, uint32_t generation, lsn_t first)
{
    char name[SEGMENT_NAME_MAX];

    segment_name(name, generation, first);
    return err_set(ERR_CORRUPT,
                   "the log does not reach its newest segment, %s/%s, at position %" PRIu64 ": a file was deleted or truncated", dir, name,
                   first);
}
