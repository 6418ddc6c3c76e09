/*
 * wal_priv.h - the log's state, shared by wal.c (append, write, sync), wal_open.c, wal_scan.c and wal_keep.c.
 *
 * Lock order: keep_lock, sync_lock, write_lock, then one of append_lock and files_lock (leaves).
 * A segment's handle is closed only under sync_lock; segments leave the list only under keep_lock.
 */
#ifndef CAIRN_PERSISTENCE_WAL_PRIV_H
#define CAIRN_PERSISTENCE_WAL_PRIV_H

#include "base/background.h"
#include "persistence/segment.h"
#include "persistence/vfs.h"
#include "persistence/wal.h"
#include "persistence/wal_queue.h"

#include <pthread.h>
#include <stdatomic.h>

struct wal_segment {
    lsn_t first, end;    /* end: of the current one, what is written */
    uint64_t bytes;      /* on disk */
    uint64_t raw_bytes;
    msec_t time_ms;      /* of its last frame, or about it */
    msec_t begun_ms;     /* 0: not known (sealed, and found by this start) */
    int handle;          /* of a segment that is not known to be synced; -1 */
    bool sealed, synced;
    bool damaged;        /* could not be sealed; left as it is */
};

struct wal_spare { /* wal_spare.c */
    struct background thread; /* it starts and stops only while nobody writes */
    enum { SPARE_NONE, SPARE_WANTED, SPARE_READY, SPARE_FAILED } state;
    int handle;   /* while it is ready */
};

struct wal {
    /* Set once */
    struct vfs *vfs;
    char *dir;
    struct wal_options options;
    struct control *control;
    bool has_control; /* the history file is saved in the format that says so */
    _Atomic(wal_written_hook *) written_hook;
    void *written_context;
    wal_written_hook *write_hook; /* under write_lock */
    void *write_context;

    /* Under append_lock */
    alignas(64) pthread_mutex_t append_lock;
    struct wal_queue pending; /* frames that are not written */
    lsn_t position;          /* behind the last of them */
    uint64_t history_number;
    uint32_t generation; /* to which the positions belong; history.generation is ahead of it during a reset */
    uint16_t db;             /* selected in the stream, or SEGMENT_DB_NONE */
    bool following;
    msec_t origin_ms;        /* wal_set_origin_time */
    uint64_t frames;

    /* Read by everybody */
    alignas(64) _Atomic lsn_t tail;
    _Atomic lsn_t last_change;
    _Atomic uint64_t pending_bytes;
    alignas(64) _Atomic lsn_t written;
    alignas(64) _Atomic lsn_t durable;
    _Atomic lsn_t floor;
    _Atomic lsn_t damaged_end;   /* segments that begin before it are deleted as soon as recovery does not need them */
    _Atomic bool suspect;        /* a reader or the sealing has met bad bytes */
    _Atomic bool failed;
    _Atomic bool seals_no_more;
    _Atomic bool space_low;
    _Atomic bool writes_are_slow;
    _Atomic uint64_t space_reserve;
    _Atomic int64_t space_left;  /* above the reserve: as last asked, less what was written since */
    _Atomic int policy;
    _Atomic uint64_t retain_bytes;
    _Atomic int64_t retain_ms;
    _Atomic lsn_t standby_from;
    _Atomic uint64_t standby_bytes_max;
    _Atomic uint64_t writes, write_bytes, write_us, syncs, sync_us, sync_us_max;
    _Atomic uint64_t sync_buckets[WAL_SYNC_BUCKETS];

    /* Under write_lock */
    alignas(64) pthread_mutex_t write_lock;
    struct wal_queue writing; /* the frames being written; empty in between */
    uint16_t written_db;     /* selected behind the last written frame */
    uint64_t written_history;
    uint64_t room_end;       /* where the zeros behind the current segment end; 0: there are none */

    /* sync_lock: only one sync at a time */
    pthread_mutex_t sync_lock;
    bool cannot_note_sync;   /* the last attempt to note the synced position has failed */

    /* Under files_lock */
    pthread_mutex_t files_lock;
    struct wal_segment *segments; /* by position; the last one is the current one */
    size_t segments_count, segments_capacity;
    bool dir_dirty;          /* a created name is not known to be durable */
    struct history history;
    lsn_t holds[WAL_HOLDS_MAX]; /* UINT64_MAX: free */
    struct wal_spare spare;

    struct background syncer, keeper;

    /* Under keep_lock */
    pthread_mutex_t keep_lock;
    size_t presence_turn;  /* which of the older segments wal_check_presence looks at next */
    bool standby_released; /* the standby still needed the last segment that was deleted */
};

/* The log is of no use any more: tells the hook once. Returns e. */
enum err wal_fail(struct wal *wal, enum err e);

/* wal.c: creates the segment that begins at `first` and makes it current. files_lock is taken inside. */
enum err wal_segment_begin(struct wal *wal, lsn_t first, uint64_t history, uint16_t db) WARN_UNUSED;

/* wal.c: one round of syncing, also if every frame is durable: a segment that was left counts as synced only after one. */
enum err wal_sync_files(struct wal *wal) WARN_UNUSED;

/* The last one. files_lock is taken inside. */
struct wal_segment wal_current_segment(struct wal *wal);

/* wal_room.c, under write_lock: what is left of the room is no part of the file any more. */
enum err wal_room_cut(struct wal *wal) WARN_UNUSED;

/* wal_spare.c */
enum err wal_spare_start(struct wal *wal) WARN_UNUSED;
void wal_spare_stop(struct wal *wal);
/* Under write_lock, when the current segment is full. True: the next write, which takes it to `bytes`, still goes there. */
bool wal_spare_awaited(struct wal *wal, uint64_t bytes);
/* Under write_lock: an empty file at `path`; the spare if it is ready, else a new one. */
enum err wal_spare_take(struct wal *wal, const char *path, int *handle) WARN_UNUSED;

/* Adds to the list; under files_lock (or before the log is shared). */
struct wal_segment *wal_segment_add(struct wal *wal, const struct wal_segment *segment);

/* Where the log begins now. */
lsn_t wal_trimmed(struct wal *wal);

/* wal_scan.c: reads the directory into the list. */
enum err wal_scan(struct wal *wal, struct wal_found *found) WARN_UNUSED;

/*
 * wal_rewrite.c: writes the frames of a raw segment again that end behind `synced`, the position up to which the log is known to
 * have been durable. To be synced by the caller.
 */
enum err wal_rewrite(struct wal *wal, const char *name, const struct wal_segment *segment, int handle, lsn_t synced) WARN_UNUSED;

/* wal_control.c */
enum err wal_control_create(struct wal *wal) WARN_UNUSED; /* for a new log */
/* For an existing log, while wal->history is still as the last run left it. has_history: that came from a file. */
enum err wal_control_open(struct wal *wal, bool has_history) WARN_UNUSED;
/* Records what this start has found, and completes found->lossless. lost_end: synced writes after it are gone; NULL: none are. */
enum err wal_control_note_start(struct wal *wal, const lsn_t *lost_end, struct wal_found *found) WARN_UNUSED;
enum err wal_history_save(struct wal *wal, const struct history *h) WARN_UNUSED;

/* wal_keep.c */
enum err wal_threads_start(struct wal *wal) WARN_UNUSED;
void wal_threads_stop(struct wal *wal);
void wal_space_ask(struct wal *wal);

#endif
