/*
 * wal_presence.c - notices segments that somebody has deleted, emptied or replaced while the log is open.
 *
 * Writes to such a file still succeed, but the next start would not find them. The segment is given up like a damaged one.
 * The control file is checked at the same times, and is simply written again.
 */
#include "base/log.h"
#include "persistence/control.h"
#include "persistence/wal_priv.h"

#include <inttypes.h>

/* A file that merely cannot be read now does not count. */
static bool is_lost(struct wal *wal, const struct wal_segment *s, const char *name)
{
    struct segment file;
    enum err e = segment_open(wal->vfs, wal->dir, name, &file);
    bool is_short;

    if (e != OK)
        return e == ERR_NOT_FOUND || e == ERR_CORRUPT;
    is_short = file.sealed == s->sealed && file.file_bytes < s->bytes; /* a sealing may have failed after its rename */
    segment_close(&file);
    return is_short;
}

/* A current segment without frames has no successor with another name, so its file is created again. False: it has frames by now. */
static bool recreate_if_empty(struct wal *wal, lsn_t first, enum err *e)
{
    struct wal_segment old;

    pthread_mutex_lock(&wal->sync_lock);
    pthread_mutex_lock(&wal->write_lock);
    old = wal_current_segment(wal);
    if (old.end == first && (*e = wal_segment_begin(wal, first, wal->written_history, wal->written_db)) == OK) {
        pthread_mutex_lock(&wal->files_lock);
        wal->segments_count--;
        wal->segments[wal->segments_count - 1] = wal->segments[wal->segments_count];
        pthread_mutex_unlock(&wal->files_lock);
        wal->vfs->close(wal->vfs->context, old.handle);
    }
    pthread_mutex_unlock(&wal->write_lock);
    pthread_mutex_unlock(&wal->sync_lock);
    return old.end == first;
}

/* Without its folder, the log keeps writing to the open file. A failed rotation would end the process, which still has all data. */
static enum err replace(struct wal *wal, lsn_t first)
{
    enum err e = OK;
    lsn_t end;

    TRY(wal->vfs->make_dir(wal->vfs->context, wal->dir));
    if (recreate_if_empty(wal, first, &e))
        return e == OK ? wal_sync_files(wal) : e;
    return wal_give_up(wal, first, &end);
}

/* Under keep_lock. The size is taken before the file is opened, because the current segment grows. */
static enum err check_segment(struct wal *wal, size_t index)
{
    char name[SEGMENT_NAME_MAX];
    struct wal_segment s;

    pthread_mutex_lock(&wal->files_lock);
    s = wal->segments[index];
    segment_name(name, wal->history.generation, s.first);
    pthread_mutex_unlock(&wal->files_lock);
    if (s.first < atomic_load(&wal->damaged_end) || !is_lost(wal, &s, name))
        return OK;
    log_event(LOG_WARNING, "log_damaged position=%" PRIu64 " error=\"%s/%s was deleted, truncated or overwritten\"", s.first, wal->dir,
              name);
    return replace(wal, s.first);
}

enum err wal_check_presence(struct wal *wal, size_t most)
{
    size_t older;
    enum err e;

    pthread_mutex_lock(&wal->keep_lock);
    pthread_mutex_lock(&wal->files_lock);
    older = wal->segments_count - 1;
    pthread_mutex_unlock(&wal->files_lock);
    e = check_segment(wal, older);
    for (size_t i = 0; i < older && i < most && e == OK; i++)
        e = check_segment(wal, wal->presence_turn++ % older);
    pthread_mutex_unlock(&wal->keep_lock);
    return e == OK ? control_repair(wal->control) : e;
}
