/*
 * newest_segment.h - the file `newest-segment` of the log's directory, which names the last segment that the log has begun, and a
 * position up to which the log has been synced.
 *
 * After a crash, a log whose last segment was deleted or shortened looks like a log that ended earlier. This file tells them apart.
 *
 * It has one record for each state. A record is overwritten in place, without a sync, after what it says has become true. So a record
 * that is old, torn or missing only demands less of the log. Backups do not include the file, and older versions ignore it.
 */
#ifndef CAIRN_PERSISTENCE_NEWEST_SEGMENT_H
#define CAIRN_PERSISTENCE_NEWEST_SEGMENT_H

#include "persistence/history.h"

/* The number of the record in the file; never renumber. */
enum newest_state {
    NEWEST_WRITTEN, /* the kernel has the segment's name and header, so they are there until the machine restarts */
    NEWEST_DURABLE,
    NEWEST_SYNCED, /* all frames before the position are durable */
};

/* For a log that may now end at an earlier segment than before. It is durable after the next sync of the directory. */
enum err newest_segment_forget(struct vfs *vfs, const char *dir) WARN_UNUSED;

/* One thread at a time for each state. A failure is logged, and does not harm the log. */
void newest_segment_note(struct vfs *vfs, const char *dir, enum newest_state state, uint32_t generation, lsn_t position);

/* The same for NEWEST_SYNCED after each sync. The caller reports a failure, which may repeat thousands of times a second. */
enum err newest_segment_note_synced(struct vfs *vfs, const char *dir, uint32_t generation, lsn_t position) WARN_UNUSED;

struct newest_segment {
    bool is_known; /* whether `first` is */
    lsn_t first;   /* the first position of the last segment that must exist */
    lsn_t synced;  /* a log that ends before it has lost durable writes; 0 if that is not known */
};

/* `history` is the history file as the last run left it. */
enum err newest_segment_read(struct vfs *vfs, const char *dir, const struct history *history, struct newest_segment *out) WARN_UNUSED;

/* Returns ERR_CORRUPT, with a text that names the file of that segment. */
enum err newest_segment_lost(const char *dir, uint32_t generation, lsn_t first) WARN_UNUSED;

#endif
