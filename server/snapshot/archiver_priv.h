/*
 * archiver_priv.h - the archiver's state, which archiver.c shares with the files archiver_*.c.
 */
#ifndef CAIRN_SERVER_SNAPSHOT_ARCHIVER_PRIV_H
#define CAIRN_SERVER_SNAPSHOT_ARCHIVER_PRIV_H

#include "base/background.h"
#include "persistence/archive_notes.h"
#include "persistence/timeline/standby_record.h"
#include "persistence/wal.h"
#include "server/node/node.h"
#include "server/snapshot/archive_audit.h"
#include "server/snapshot/archive_hold.h"
#include "server/snapshot/archive_place.h"
#include "server/snapshot/slot_record.h"
#include "server/snapshot/snapshots.h"

#include <pthread.h>
#include <stdatomic.h>

enum { ERROR_BYTES = 256 };

/* A time in which this node was the master. */
struct archiver_term {
    msec_t began_ms;        /* unix time; 0: there is no such term */
    struct history history; /* at its end */
    struct archive_generation generation;
};

struct archiver {
    struct node *node;
    struct background thread;
    struct archive_audit *audit;
    /* The thread's own */
    struct archive_place place;
    struct archive_run run;     /* replid "": none */
    uint32_t generation;        /* of the log that it continues */
    struct archive_notes notes; /* of the run */
    uint64_t slot_term;         /* the slot_record_term that they describe */
    bool notes_saved;
    bool is_in_gap;                          /* a gap has been reported, and no round has succeeded since */
    bool has_news;                           /* for the audit: the run or its notes have changed since the last complete round */
    struct standby_record standby;           /* what the run's folder has */
    bool is_standby_lost;                    /* or had, before it was damaged, removed or set back */
    struct archive_run saved_run;            /* the text that this repository had last; replid "": none */
    struct archive_run left_run;             /* the same when archiving was turned off, until the repository knows that */
    msec_t left_ms;                          /* when it was turned off, by the steady clock */
    char began_replid[HISTORY_ID_BYTES + 1]; /* the history that began_ms is about */
    char start_replid[HISTORY_ID_BYTES + 1]; /* the history at the start, until this process has added to its archive */
    lsn_t start_tail;
    msec_t start_tail_ms;                       /* the time of the frame that ends at start_tail, once this process has read it */
    char foreign[HISTORY_ID_BYTES + 1];         /* a history whose archive is not this log's; "": none */
    char followed_replid[HISTORY_ID_BYTES + 1]; /* on a replica: the history of its master */
    msec_t watch_ms;                            /* when it next looks for that history in the repository; 0: that is settled */
    msec_t watch_pause_ms;
    msec_t tried_ms;
    uint64_t members; /* of its group, at that time: a digest of their ids */
    uint64_t resyncs; /* of its replicas, by that time */
    uint64_t standby_changes;
    /* Under lock */
    pthread_mutex_t lock;
    pthread_cond_t on_finished;
    bool finished;         /* the last round is over */
    atomic_bool finishing; /* the last round is wanted; needs no lock */
    /* How often the repository or its key was set, and that count when the last look with a result began. They need no lock. */
    atomic_uint settings_changed, settings_tried;
    struct archive_hold hold;
    lsn_t saved;             /* how far a restore can read the archive: a segment counts only once the run's metadata includes it */
    msec_t began_ms;         /* unix time since which this master has had a repository; 0: it has nothing to archive */
    msec_t reached_ms;       /* unix time; 0: nothing archived yet */
    char error[ERROR_BYTES]; /* of the last try; "": it worked */

    msec_t master_since_ms;          /* unix time of the last promotion, or of the start */
    struct archiver_term ended_term; /* until the thread has taken it */
};

static inline struct slot_record *record_of(const struct archiver *a)
{
    return snapshots_slot_record(node_snapshots(a->node));
}

/* ---- archiver.c; on the archiver's thread ---- */

/* Opens a->place. */
enum err archiver_find_repository(struct archiver *a, const char *path) WARN_UNUSED;

/* ---- archiver_replica.c; likewise ---- */

/* Call this at each look while the node has a repository and archives nothing. */
void archiver_watch_master(struct archiver *a, const char *repository);

/* ---- archiver_standby.c; likewise ---- */

/* Reads the record of a run that the archiver takes. */
enum err archiver_load_standby(struct archiver *a, const struct archive_run *run) WARN_UNUSED;

/* Notes whether the repository still has the record of a->run. */
void archiver_notice_standby_loss(struct archiver *a);

/* Saves the record of a->run if it has changed. Call this before the run's text gets the time of this round. */
enum err archiver_save_standby(struct archiver *a) WARN_UNUSED;

/* On a standby node, records that the other region has gone on from a run of an earlier generation. followed: its history, or NULL. */
enum err archiver_save_successor(struct archiver *a, const struct archive_run *run, const struct history *followed) WARN_UNUSED;

/* ---- archiver_term.c ---- */

/* Call this once, before the node runs. */
void archiver_watch_terms(struct archiver *a);

/* Whether this process has committed frames of that history as its master. In a group, that shows that it has had a lease. */
bool archiver_has_committed_in(const struct archiver *a, const struct history *h);

/* Returns each term once after it has ended. False: none has ended since the last call, or the node has committed nothing in it. */
bool archiver_take_ended_term(struct archiver *a, struct archiver_term *out);

/* ---- archiver_run.c; on the archiver's thread ---- */

/* The run of a history that reaches furthest; false: there is none. */
bool archiver_last_run(const struct archive_run *runs, size_t count, const char *replid, struct archive_run *out);

/* Continues the repository's last run of this history, or begins one. After an error the archiver has no run. */
enum err archiver_take_run(struct archiver *a, const struct history *h) WARN_UNUSED;

/* The same for a term that has ended before it had a run. */
enum err archiver_take_run_of_term(struct archiver *a, const struct archiver_term *term) WARN_UNUSED;

/*
 * Gives up the run if it was removed from the repository, because its next text would name files that do not exist. If only its notes or
 * its standby record are lost or outdated there, they are saved again.
 */
enum err archiver_notice_loss(struct archiver *a) WARN_UNUSED;

/* Call this before each round. It notices a change of the log's history. */
void archiver_notice_history(struct archiver *a, const struct history *h);

/* Saves the run's notes if they have changed. */
enum err archiver_save_notes(struct archiver *a, const struct archive_run *run) WARN_UNUSED;

/* A segment is in the repository. `end` is the same as `first` if it is not known. */
void archiver_note_uploaded(struct archiver *a, lsn_t first, lsn_t end);

/* The repository's metadata of the run has just been read or written. */
void archiver_note_saved(struct archiver *a, const struct archive_run *run);

#endif
