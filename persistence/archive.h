/*
 * archive.h - the log in a repository of backups, so that a restore may end at any moment between two of them.
 *
 *   log/<replid>-<first>.run    a run: what one master wrote of the history <replid>, from position <first> (20 digits) on, without a gap
 *   log/<replid>-<first>/       its segments, sealed (persistence/segment.h), `history` (persistence/history.h)
 *                               and `notes` (persistence/archive_notes.h). `stopped` and `replaced` are copies of the run's text, made at
 *                               its master's last clean stop, and by a node that has seen another master take over without archiving.
 *                               `unarchived` is a copy by a node that has seen the master serve on without archiving. A master whose round
 *                               cannot advance writes it with the present time instead, which shows that it still archives.
 *                               `standby` describes the master's standby region (persistence/timeline/standby_record.h)
 *
 * The text of a run is replaced as a whole when more has been archived:
 *
 *   cairn-archive 1
 *   begun <position> <unix ms>
 *   reached <position> <unix ms>    what was written until that time is here
 *   sum <16 hex>                    XXH3 of all lines before
 *
 * (1) What a run says it has reached is durable.
 * (2) One node at a time adds to a run: masters archive, and a new master begins a history of its own.
 */
#ifndef CAIRN_PERSISTENCE_ARCHIVE_H
#define CAIRN_PERSISTENCE_ARCHIVE_H

#include "base/err.h"
#include "persistence/history.h"

enum { ARCHIVE_NAME_BYTES = HISTORY_ID_BYTES + 1 + 20, ARCHIVE_GENERATION = 1, ARCHIVE_RUNS_MAX = 1 << 20 };
#define ARCHIVE_FOLDER "log"
#define ARCHIVE_STOPPED_FILE "stopped"
#define ARCHIVE_REPLACED_FILE "replaced"
#define ARCHIVE_UNARCHIVED_FILE "unarchived"
/*
 * As the `boot` of a run's history, these say that the run has notes from its first round on. The second one also promises a standby
 * record if its master has a region. Versions before 0.9 leave that line empty.
 */
#define ARCHIVE_BOOT_NOTED "noted"
#define ARCHIVE_BOOT_RECORDED "recorded"

struct archive_run {
    char replid[HISTORY_ID_BYTES + 1];
    lsn_t begun, reached;
    msec_t begun_ms, reached_ms;
};

/* The run's folder; dir: the log folder of the repository. */
void archive_path(const struct archive_run *r, const char *dir, char out[VFS_PATH_MAX]);

/* All runs, the oldest first; the caller frees them. None is fine, a damaged one ERR_CORRUPT. */
enum err archive_runs(struct vfs *vfs, const char *dir, struct archive_run **out, size_t *count) WARN_UNUSED;

/* Makes the folder of a run that begins. */
enum err archive_begin(struct vfs *vfs, const char *dir, const struct archive_run *r, const struct history *h) WARN_UNUSED;

/* Whether the run's folder still has a valid history file. Somebody may have removed the run, or that file, while its node was running. */
enum err archive_has_history(struct vfs *vfs, const char *dir, const struct archive_run *r, bool *out) WARN_UNUSED;

/* Writes a run's history file again if that is necessary. ERR_NOT_FOUND: its segments are gone too, and its text is removed. */
enum err archive_repair(struct vfs *vfs, const char *dir, const struct archive_run *r, const struct history *h) WARN_UNUSED;

/* An interrupted round leaves segments that the run's text does not count. *out: where the last of them begins; r->reached without any. */
enum err archive_uploaded(struct vfs *vfs, const char *dir, const struct archive_run *r, lsn_t *out) WARN_UNUSED;

/*
 * Goes on with a run. If `from` is r->reached, the uncounted segments are removed. Otherwise it is the result of archive_uploaded: they
 * stay, r->reached moves there, and the next part replaces the last of them.
 */
enum err archive_resume(struct vfs *vfs, const char *dir, struct archive_run *r, lsn_t from) WARN_UNUSED;

/* Adds frames that are contiguous from r->reached on, which moves to `end`. */
struct archive_part {
    struct buf *segment; /* room for a header of SEGMENT_HEADER_BYTES, and then the frames */
    uint64_t history;    /* of the first */
    msec_t time_ms;      /* of the last */
    lsn_t end;
};
enum err archive_add(struct vfs *vfs, const char *dir, struct archive_run *r, const struct archive_part *part) WARN_UNUSED;

/* Says how far the run is. */
enum err archive_save(struct vfs *vfs, const char *dir, const struct archive_run *r) WARN_UNUSED;

/* Reads what the repository says of this run now. */
enum err archive_load(struct vfs *vfs, const char *dir, const struct archive_run *r, struct archive_run *out) WARN_UNUSED;

/* Records that the master is stopping, so that nobody waits for its next round. Any later round makes the record void. */
enum err archive_save_stop(struct vfs *vfs, const char *dir, const struct archive_run *r) WARN_UNUSED;
enum err archive_has_stopped(struct vfs *vfs, const char *dir, const struct archive_run *r, bool *out) WARN_UNUSED;

/* Records that the run's end is not the latest state, because its master has a successor. Any later round makes the record void. */
enum err archive_save_replacement(struct vfs *vfs, const char *dir, const struct archive_run *r) WARN_UNUSED;
enum err archive_is_replaced(struct vfs *vfs, const char *dir, const struct archive_run *r, bool *out) WARN_UNUSED;

/* Records that the run's master serves its slots and no longer archives. Any later round makes the record void. */
enum err archive_save_unarchived(struct vfs *vfs, const char *dir, const struct archive_run *r) WARN_UNUSED;
enum err archive_is_unarchived(struct vfs *vfs, const char *dir, const struct archive_run *r, bool *out) WARN_UNUSED;

/* Replaces that record by the time of a round that could not advance. Only a loaded time after r->reached_ms is of such a round. */
enum err archive_save_wait(struct vfs *vfs, const char *dir, const struct archive_run *r, msec_t time_ms) WARN_UNUSED;
enum err archive_load_wait(struct vfs *vfs, const char *dir, const struct archive_run *r, msec_t *out) WARN_UNUSED;

/* The text, and back. */
void archive_format(const struct archive_run *r, struct buf *out);
enum err archive_parse(struct slice text, const char *name, struct archive_run *out) WARN_UNUSED;

#endif
