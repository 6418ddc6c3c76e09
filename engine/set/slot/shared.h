/*
 * shared.h - the lowest part of the working set, which all its layers share: the store, the log, the databases and the slots' locks.
 *
 * The hot state of the higher layers follows struct set in the same allocation (cache_of, writer_of, txns_of), so a command reaches it
 * without loading a pointer. Cold state is behind opaque pointers. engine/set/README.md has the lock order.
 */
#ifndef CAIRN_ENGINE_SET_SLOT_SHARED_H
#define CAIRN_ENGINE_SET_SLOT_SHARED_H

#include "base/check.h"
#include "engine/key/row.h"
#include "engine/set/object/elements.h"
#include "engine/set/object/obj_state.h"
#include "engine/set/slot/journal.h"
#include "engine/set/slot/keyspace.h"
#include "engine/set/slot/lock_table.h"
#include "engine/set/slot/long_hold.h"
#include "engine/set/slot/slot_lock.h"
#include "engine/set/slot/space.h"
#include "engine/set/slot/watches.h"
#include "engine/store/store.h"

/* Databases are numbered below SET_DATABASES_MAX; that much behind each lies its place on the stage (stage.h). */
enum { DATABASES_ALL = 2 * SET_DATABASES_MAX };

struct databases {                   /* databases.c */
    _Atomic(struct space *) *spaces; /* by database; created when first written */
    pthread_mutex_t lock;            /* a leaf */
    uint16_t *made;                  /* under the lock, but read without: databases that have a space, or had one */
    atomic_uint made_count;
    bool *listed;               /* under the lock: by database, whether it is in `made` */
    uint16_t *uids;             /* by database; changed by SWAPDB with the world stopped */
    lsn_t *replay_floors;       /* by database, as found at open */
    lsn_t swapped_at;           /* under pass: position of the last SWAPDB that is in the order of databases */
    uint64_t histories;         /* under pass: counts the full syncs that replaced the databases; positions are of the last one */
    atomic_uint_fast64_t floor; /* persisted */
    atomic_uint replacing;      /* odd while an open transaction has flushed or swapped a database */
    atomic_bool compact_wanted; /* of some space */
    atomic_bool garbage_wanted; /* families came with garbage of their own, which the keeper has to look for */
};

struct slot_modes {        /* whether keys may be removed and listed */
    atomic_bool following; /* the journal is another node's stream: set_follow */
    atomic_bool importing;
    atomic_bool marks_deletions;   /* set_mark_deletions */
    atomic_uint role_changes;      /* of `following` */
    _Atomic msec_t expire_hold_ms; /* no key expires before it */
    atomic_uint still_count, hidden_count;
    atomic_bool still[SLOTS];  /* no key of the slot is removed because of its time: set_still */
    atomic_bool hidden[SLOTS]; /* its keys are not listed: set_hide. Changed with the slot locked */
};

struct set {
    /* Set once */
    struct store *store;
    const struct journal *journal;
    unsigned visible; /* databases that commands may name */
    struct ids *ids;
    struct garbage_queue *garbage;
    struct rank_queue *rank_queue;
    struct maintenance *maintenance;
    _Atomic uint64_t *slot_memory_bytes; /* the last results of set_slot_memory_bytes */

    /* Any thread */
    _Atomic lsn_t replaying; /* oldest position that replay has not passed; 0: started, no replay */
    atomic_bool stopping;    /* the set is being closed, so long work ends early */
    struct databases databases;
    struct slot_modes modes;
    struct long_holds long_holds;
    struct watches watches;
    struct lock_table locks;
};

/* shared.c. The set is zeroed before slots_init. */
void slots_init(struct set *s);
void slots_fini(struct set *s);
void writer_check(enum err e); /* ends the process if the store has refused a write */

/* Whether expiry and eviction may delete keys now. They ask again with the slot locked. */
bool set_may_remove_keys(struct set *s);

/* The position after the last frame of the log. */
static inline lsn_t set_log_tail(const struct set *s)
{
    return s->journal->tail(s->journal->context);
}

/* Returns when all that the log has now is on stable storage. */
static inline enum err set_log_sync(const struct set *s)
{
    return s->journal->sync(s->journal->context, set_log_tail(s));
}

/* databases.c */
static inline struct space *set_space(struct set *s, unsigned db) /* NULL if never written */
{
    return atomic_load_explicit(&s->databases.spaces[db], memory_order_acquire);
}
struct space *set_space_make(struct set *s, unsigned db);
void set_space_put(struct set *s, unsigned db, struct space *space); /* with the world stopped, or databases.lock held */
/* The row "order": as it is, or as it will be when the stage has taken the databases' place. */
void databases_order_row(const struct set *s, lsn_t swapped_at, uint64_t histories, bool flip, struct buf *row);
void databases_init(struct databases *d);
enum err databases_load(struct set *s, lsn_t log_first);
void databases_close(struct set *s);
enum err databases_check(struct set *s); /* ERR_INVALID: one that is not served holds keys */

/* The databases that there are, on the stage too: i begins at 0. NULL at the end. */
static inline struct space *set_space_next(struct set *s, unsigned *i, unsigned *db)
{
    unsigned count = atomic_load_explicit(&s->databases.made_count, memory_order_acquire);

    while (*i < count) {
        struct space *space = set_space(s, *db = s->databases.made[(*i)++]);

        if (space != NULL)
            return space;
    }
    return NULL;
}

/* The family's number in the store. What is on the stage has the other half of the numbers. */
static inline unsigned set_uid(const struct set *s, unsigned db)
{
    return db < SET_DATABASES_MAX ? s->databases.uids[db] : s->databases.uids[db - SET_DATABASES_MAX] ^ (unsigned)SET_DATABASES_MAX;
}

static inline struct family *set_family(struct set *s, struct space *space)
{
    return store_family(s->store, atomic_load_explicit(&space->uid, memory_order_relaxed));
}
enum err set_order_save(struct set *s);
enum err set_floor_save(struct set *s, lsn_t floor); /* no database needs what lies before */

/* With `pass` held: false if a full sync has put the database aside */
bool set_space_is_visible(struct set *s, const struct space *space);

/* scan.c */
/* A walk over the rows of a kind that a slot has. */
enum err slot_rows_open(struct set *s, struct space *space, slot_t number, enum row_kind kind, enum store_tier tier,
                        struct cursor **out) WARN_UNUSED;

#endif
