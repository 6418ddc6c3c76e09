/*
 * catalog.h - what a repository holds, read once: backups, archived runs, the tree of replication histories, and the owner of each.
 *
 * An owner is one server with its replicas, one group, or one cluster. It stays the same through restarts, failovers and reshards. A
 * restored copy is another owner, and so is a promoted replica that ran beside its old master (owners.c).
 *
 * Damage does not stop the reading: it is recorded, and each command decides whether it can go on without the damaged part.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_CATALOG_H
#define CAIRN_PERSISTENCE_TIMELINE_CATALOG_H

#include "persistence/archive_notes.h"
#include "persistence/timeline/standby_record.h"
#include "persistence/timeline/stored.h"

#define CATALOG_NONE SIZE_MAX

enum { CATALOG_OWNER_ID_BYTES = 8 };
enum { CATALOG_SILENCE_MS_MAX = 30000 }; /* beyond its archive-interval, for a master that still runs */
enum { CATALOG_OVERDUE_MS = 15000 };     /* beyond its archive-interval, until a master is suspected to have stopped archiving */
enum { CATALOG_SUCCESSOR_MS = 10000 };   /* the time that a new master or owner of a slot gets to archive, which it does at once */

/* A time in which another region may have been active without archiving here (standby_contact.h). It lasts to the generation's end. */
struct catalog_doubt {
    msec_t from_ms;     /* 0: there is none */
    const char *damage; /* why a record cannot be read that might shorten it; NULL: there is none */
};

struct catalog_history {
    char replid[HISTORY_ID_BYTES + 1];
    size_t parent;  /* CATALOG_NONE: it has none, or none that is known */
    lsn_t fork;     /* the parent's log is this history's up to here */
    bool ends_list; /* it is the last of a full list of ancestors, so it may have a parent that nobody names */
    size_t owner;   /* CATALOG_NONE: only its name is known */
    /* The first and the last time at which a backup or the archive saw it; 0: never. */
    msec_t started_ms, seen_ms;
    bool wrote;                         /* it has writes that its last seen ancestor lacks */
    lsn_t backed_up;                    /* the position of its latest backup */
    const struct catalog_run *last_run; /* NULL: none of it is archived */
    const char *group_id;               /* of the replica group that wrote it; NULL: none */
    struct archive_generation generation;
    struct catalog_doubt doubt;
    msec_t superseded_ms; /* when another region became active (generations.h); 0: never */
    bool discarded;       /* it belongs to a promotion that the replaced region has survived (discarded.h) */
    size_t original;      /* if it belongs to a copy of a cluster: a history of the original (copies.h); CATALOG_NONE */
    size_t side;          /* the same number for all histories of one such copy; 0: it is none */
    bool is_ambiguous;    /* it may be of another side (copies.h) */
    /* What the archived frames around its fork show (inherited.h); 0: not known. */
    msec_t inherited_ms;                   /* it has its parent's writes from before this time */
    msec_t first_frame_ms;                 /* the time of its first own frame */
    const struct catalog_run *archived_by; /* a run of this history or of a successor that has that frame */
    msec_t unmarked_ms;                    /* in a group: the time of a late frame, if it has had no standby since */
    /* The address of a master that has gone on from its end and does not archive; NULL: none is known. Only asking the nodes shows it. */
    char *running_at;
};

struct catalog_run {
    struct archive_run run;
    size_t history;
    lsn_t first;     /* where its segments begin; after a prune that is later than run.begun */
    bool noted;      /* it has notes. Without them, either version 0.1 wrote it or `lost_notes` is set */
    bool shortened;  /* its master may have been replaced unnoticed, so run.reached_ms is the time of its last frame */
    bool lost_notes; /* there are none, although its master must have written them */
    bool replaced;   /* another node has recorded that its master has a successor. It is read only if no successor is known */
    bool unarchived; /* another master has recorded that its master serves on without archiving (unarchived.h) */
    struct archive_notes notes;
    struct standby_record standby;
    bool lost_standby;                 /* that record is damaged or missing, although its master keeps one */
    char *standby_damage;              /* why it cannot be read; NULL: it can, or there is none */
    msec_t *moved_ms;                  /* by slot: the last sign of a move in the frames from before the notes begin; NULL: there is none */
    msec_t moves_from_ms, moves_to_ms; /* outside this time, its shard had the slots with which the notes begin */
    msec_t removed_ms;                 /* from then on, the cluster has gone on without its master (removed.h); 0: never */
    msec_t returned_ms;                /* from then on, that master has had its slots nevertheless; 0: never */
    /* In this part of its absence, it and its rival may each have been the real master. Both are 0 if there is no such time. */
    msec_t contested_ms, contested_until_ms;
};

static inline bool catalog_is_removed_at(const struct catalog_run *r, msec_t time_ms)
{
    return r->removed_ms != 0 && time_ms >= r->removed_ms && (r->returned_ms == 0 || time_ms < r->returned_ms);
}

static inline bool catalog_is_contested_at(const struct catalog_run *r, msec_t time_ms)
{
    return time_ms >= r->contested_ms && time_ms <= r->contested_until_ms && catalog_is_removed_at(r, time_ms);
}

struct catalog_backup {
    char name[MANIFEST_NAME_MAX];
    char *damage; /* NULL: none. Otherwise what is wrong, and the fields below are not valid */
    struct manifest manifest;
    struct settings settings;     /* of its first node */
    struct standby_nodes standby; /* as those settings list them */
    size_t *histories;            /* by node */
    size_t owner;
    bool partial;     /* of one shard of a cluster that has more */
    bool superseded;  /* it is never the latest: it was taken in a region that had been replaced, or is outdated */
    bool is_doubtful; /* its region may have been replaced by then (struct catalog_doubt) */
    /* Its data may be older than its time (stale.h). */
    bool may_lag;
    bool outdated;      /* an earlier backup has newer data, or a later master has gone on with such */
    msec_t replaced_ms; /* when the first of its shards had got another master; 0: none had */
    size_t rival;       /* an owner that had split off and taken writes, while this one had taken none; CATALOG_NONE */
};

enum catalog_origin { CATALOG_ORIGINAL, CATALOG_RESTORED, CATALOG_SPLIT, CATALOG_DISCARDED };

enum { CATALOG_REASON_SIZE = 512 };

/* A region that has become active, or may have, and of which the repository has nothing. Only asking the nodes shows it. */
struct catalog_promotion {
    char reason[CATALOG_REASON_SIZE]; /* for the operator; "": there is no such region */
    msec_t since_ms;                  /* later moments may lack its writes; INT64_MAX: only the end of the archive does */
};

struct catalog_owner {
    char id[CATALOG_OWNER_ID_BYTES + 1];
    bool cluster;
    const char *group_id; /* NULL: it is not a replica group, or no longer */
    bool wrote;           /* false: it has only data that it took over from another owner */
    enum catalog_origin origin;
    size_t from;                         /* the owner that it was restored or split from; CATALOG_NONE: not known */
    const struct catalog_backup *newest; /* NULL: it only archives */
    msec_t started_ms, seen_ms;
    size_t first_history;
    size_t overlapping; /* a history that began while its old master lived on, so it was an owner of its own for a time; CATALOG_NONE */
    size_t twin;        /* one of the two is a copy of the other, and the repository does not show which; CATALOG_NONE */
    struct catalog_promotion unrecorded;
    /* Of CATALOG_SPLIT: */
    size_t from_history;   /* the one that it ran beside */
    lsn_t from_idle_until; /* up to this position, that one has taken no write since the split */
    bool has_rejoined;     /* its last master has been made a replica */
    bool is_redundant;     /* it has ended, and has no data that `from` lacks. Its backups are outdated ones of `from` */
};

struct catalog_options {
    uint64_t ignored_generation; /* the operator says that the promotion which began it was discarded; 0: none */
    size_t backups_max;          /* reads only the newest ones; 0: all */
    bool outline;                /* keeps no lists of files, and searches no log for moves. That is enough for ranges_check_running */
};

struct catalog {
    struct catalog_options options;
    struct stored stored;
    struct vfs *vfs;
    char log_dir[VFS_PATH_MAX];
    struct catalog_backup *backups; /* the oldest first */
    struct catalog_run *runs;       /* the oldest first */
    struct catalog_history *histories;
    struct catalog_owner *owners;
    size_t backup_count, run_count, history_count, owner_count;
    size_t last_side; /* the greatest `side` of a history */
    char *log_damage; /* NULL: none. Otherwise why some runs are missing above */
    void *history_index;
};

/* The repository outlives the catalog. Fails only if the backups cannot be listed, or if the generation to ignore is unknown. */
enum err catalog_read(struct stored r, struct catalog **out) WARN_UNUSED;
enum err catalog_read_with(struct stored r, struct catalog_options o, struct catalog **out) WARN_UNUSED;
void catalog_free(struct catalog *c); /* accepts NULL */

/* Whether the master of a run had its first slots from the start, as after a promotion. */
bool catalog_began_with_slots(const struct catalog_run *r);

/* False for an empty run, and for that of a cluster node which never had a slot. */
static inline bool catalog_run_has_data(const struct catalog_run *r)
{
    return r->run.reached > 0 && (r->notes.node[0] == '\0' || r->notes.changes.count > 0);
}

/* Whether a history has an archive and no known successor. */
bool catalog_is_end(const struct catalog *c, size_t history);

/* Whether a history is archived, and its master still took writes at the end, in a region and cluster that had not replaced it. */
bool catalog_ends_in_service(const struct catalog_history *h);

/* The position after which the log of a backup's node has no change of data. */
lsn_t catalog_changed_until(const struct catalog_backup *b, size_t node);

/* The first time at which a history is known to have had a master; 0: none. */
msec_t catalog_began_ms(const struct catalog_history *h);

/* The longest archive-interval of an owner's masters. */
msec_t catalog_interval_ms(const struct catalog *c, size_t owner);

/* ERR_CORRUPT, with the first damage as its text, unless everything could be read. */
enum err catalog_check_whole(const struct catalog *c) WARN_UNUSED;

/* ERR_CORRUPT if the run has lost its notes. */
enum err catalog_check_notes(const struct catalog *c, const struct catalog_run *r) WARN_UNUSED;

bool catalog_archives(const struct catalog *c, size_t owner); /* whether it has any archived log */

size_t catalog_history_find(const struct catalog *c, const char *replid); /* CATALOG_NONE: unknown */
size_t catalog_history_add(struct catalog *c, const char *replid);        /* finds it, or adds it without a parent */

/* The oldest known history of the same server before this one. It identifies a shard through its failovers. */
size_t catalog_root(const struct catalog *c, size_t history);

/* Like catalog_root, but it does not go back beyond a CLUSTER RESET. */
size_t catalog_root_since_reset(const struct catalog *c, size_t history);

/* Whether a history may continue any earlier one, because its list of ancestors is full and ends with one that was never seen. */
bool catalog_has_unknown_past(const struct catalog *c, size_t history);

/* The last time at which a history or one of its successors was seen. */
msec_t catalog_line_seen_ms(const struct catalog *c, size_t first);

/* The nearest ancestor that a backup or the archive has seen; CATALOG_NONE: there is none. A master may be too brief for either. */
size_t catalog_seen_ancestor(const struct catalog *c, const struct catalog_history *h);

/* Whether `ancestor` is the history itself or one before it. *end: how far its log is that of `history`; UINT64_MAX for the same one. */
bool catalog_descends(const struct catalog *c, size_t history, size_t ancestor, lsn_t *end);

/* The last position that two related histories have in common. */
lsn_t catalog_branch(const struct catalog *c, size_t a, size_t b);

/* 1 if the line of `a` has left the last common ancestor at a later position than that of `b`, or never; -1 for the reverse; else 0. */
int catalog_compare_forks(const struct catalog *c, size_t a, size_t b);

/* The first history of a moved folder that `own` continues and `other` does not; CATALOG_NONE: there is none. */
size_t catalog_first_move(const struct catalog *c, size_t own, size_t other);

/* Whether the log of `history` continues that of this node of a backup. */
bool catalog_continues(const struct catalog *c, size_t history, const struct catalog_backup *b, size_t node);

/* The first node of a backup that the log of `history` continues; NULL: none, or the backup is damaged. */
const struct manifest_node *catalog_base_in(const struct catalog *c, size_t history, const struct catalog_backup *b);

/* Whether the later of two backups replaces the earlier one. The rules of prune apply to each such series separately. */
bool catalog_same_series(const struct catalog *c, const struct catalog_backup *a, const struct catalog_backup *b);

/* Whether some history of the owner continues a node of the backup. */
bool catalog_is_continued_by(const struct catalog *c, const struct catalog_backup *b, size_t owner);

/* Finds the beginning of the first segment of a run that may have a frame of that time or later. */
enum err catalog_position_at(const struct catalog *c, const struct catalog_run *r, msec_t time_ms, lsn_t *out) WARN_UNUSED;

/*
 * Calls `visit` for the frames of a run from a position on, until it returns false. ERR_CORRUPT: the run ends before its text says.
 */
struct frame;
enum err catalog_frames(const struct catalog *c, const struct catalog_run *r, lsn_t from,
                        bool (*visit)(void *context, const struct frame *f), void *context) WARN_UNUSED;

struct catalog_writes {
    lsn_t from;
    msec_t after_ms;
    bool without_expiries;
};

/* The time of the first of these changes of data in a run. It is 0 if there is none. */
enum err catalog_first_write(const struct catalog *c, const struct catalog_run *r, struct catalog_writes which, msec_t *out) WARN_UNUSED;

#endif
