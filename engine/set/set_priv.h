/*
 * set_priv.h - the working set from inside: the state that all threads share, and how objects enter and leave it.
 *
 * Lock order: roam -> pass (one drain, flush or swap of databases at a time) -> slot locks, ascending -> gate -> release -> the
 * journal's own lock. The gate is held for reading from the first row a transaction lands until its frame is in the journal, and
 * for writing while memtables are switched: so a memtable that becomes a file never holds half of an atomic change, and
 * everything in it is in the journal, which is then synced.
 */
#ifndef CAIRN_ENGINE_SET_SET_PRIV_H
#define CAIRN_ENGINE_SET_SET_PRIV_H

#include "base/check.h"
#include "base/hash.h"
#include "base/prefetch.h"
#include "base/siphash.h"
#include "engine/key/row.h"
#include "engine/set/cache/maxdata.h"
#include "engine/set/maintain/reclaim.h"
#include "engine/set/object/elements.h"
#include "engine/set/object/obj_state.h"
#include "engine/set/set.h"
#include "engine/set/slot/journal.h"
#include "engine/set/slot/long_hold.h"
#include "engine/set/slot/space.h"
#include "engine/set/slot/watches.h"
#include "engine/set/txn/events.h"
#include "engine/set/txn/permit_priv.h"
#include "engine/set/txn/txn.h"
#include "engine/store/compaction.h"
#include "engine/store/store.h"

#include <pthread.h>
#include <stdatomic.h>

enum obj_state {
    STATE_DIRTY = 1,      /* not (wholly) in the store; marked in its slot's table */
    STATE_FLYING = 2,     /* picked by the writer, not yet in the store */
    STATE_TOMB = 4,       /* deleted; stays until the deletion is in the store */
    STATE_REFERENCED = 8, /* used since the eviction hand last passed */
    STATE_HELD = 32,      /* the writer has its address: stays dirty, and so in memory, until the writer has settled it */
    STATE_BLIND = 64,     /* made in replay without asking the store, which may have a BIG record of the key */
    STATE_SURE = 16,      /* the store surely has no row of this key: its tombstone need not be drained */
    STATE_AGAIN = 128,    /* changed since the writer picked it */
};

#define NEVER_MS INT64_MAX

/* Databases are numbered below SET_DATABASES_MAX; that much behind each lies its place on the stage (stage.h). */
enum { DATABASES_ALL = 2 * SET_DATABASES_MAX };
enum { WATCH_BUCKETS = 1 << 14, WATCH_LOCKS = 64 };

struct garbage { /* Elements that the reaper has to remove */
    unsigned uid;
    slot_t slot;
    uint64_t id;
};

struct set {
    /* Set once */
    struct store *store;
    const struct journal *journal;
    unsigned visible; /* databases that commands may name */
    lsn_t log_first;
    pthread_mutex_t locks[SLOTS];
    pthread_mutex_t roam;    /* the right to lock slots out of order: txn_roam */
    struct txn *keeper_txn, *evictor_txn;
    set_expire_fields *expire_fields; /* NULL: nobody brought it */
    uint32_t opened_s;
    lsn_t *replay_floors; /* by database, as found at open */
    lsn_t swapped_at;     /* under pass: position of the last SWAPDB that is in the order of databases */
    uint64_t histories;   /* under pass: counts whole copies that took the databases' place; positions are of the last one */
    atomic_bool no_ids;      /* no id was ever given out: the store has no BIG records */
    _Atomic lsn_t replaying; /* oldest position that replay has not passed; 0: started, no replay */

    /* Any thread */
    _Atomic(struct space *) *spaces; /* by database; created when first written */
    pthread_mutex_t spaces_lock;
    uint16_t *made;         /* under spaces_lock, but read without: databases that have a space, or had one */
    atomic_uint made_count;
    bool *listed;           /* under spaces_lock: by database, whether it is in `made` */
    uint16_t *uids; /* by database; changed by SWAPDB with the world stopped */
    atomic_uint_fast64_t budget_bytes, dirty_bytes_max, log_bytes_max;
    atomic_int_fast64_t bytes, dirty_bytes, objects;
    atomic_int_fast64_t dirty_grace; /* what replay left dirty: nobody waits for that to drain; 0: it has */
    atomic_uint_fast64_t hits, misses, loads, evictions, expired, drains, drained, drain_ingests, drain_batches, stalls, delayed;
    atomic_uint_fast64_t freed_later, early_writes, hints_pruned;
    atomic_uint_fast64_t share_bytes; /* what set_budget gave: budget_bytes, and the indexes of cold keys */
    struct {
        struct siphash secret; /* set once */
        atomic_int_fast64_t bytes, bytes_max;
        atomic_uint_fast64_t hits, misses; /* of overwrites */
        atomic_uint_fast64_t misses_seen;  /* when the indexes were last built */
        atomic_bool building;
    } key_index;
    atomic_bool weighs;          /* changes count in data_bytes */
    atomic_bool counts_uses;     /* an LFU policy is selected */
    atomic_int_fast64_t data_bytes;
    struct {
        atomic_uint_fast64_t bytes, evicted;
        atomic_uint policy, samples, log_factor, decay_minutes;
        atomic_int_fast64_t step; /* a transaction keeps so many bytes to itself */
        atomic_bool overfull;     /* perhaps: set_overfull */
        atomic_bool barren;       /* nothing is left that may go */
        atomic_bool unweighed, again; /* some keys are to be weighed; some that the weighing has passed */
        pthread_mutex_t lock;         /* for the two conditions; a leaf */
        pthread_cond_t wanted, room;  /* the evictor waits for the first, and writers for the second */
        atomic_uint waiting;          /* writers */
    } maxdata;
    struct permits permits;
    atomic_uint_fast64_t floor; /* persisted */
    _Atomic(struct key_watch *) watches[WATCH_BUCKETS]; /* by the key's hash; each list is under one of watch_locks */
    pthread_mutex_t watch_locks[WATCH_LOCKS];
    atomic_bool compact_wanted; /* of some space */
    atomic_uint replacing; /* odd while an open transaction has flushed or swapped a database */
    atomic_uint_fast64_t piece_capacity; /* of the buffer that the writer has kept from its last piece */
    atomic_bool batch_unflushed;         /* the writer has put rows into a memtable since the last flush */
    atomic_uint_fast64_t unflushed_bytes; /* writer_count_unflushed, since the last flush began */
    atomic_uint eviction_hand;
    atomic_uint unfinished_at;   /* one more than the hand's place at a collection whose pass is under way, or 0 (sweep.c) */
    atomic_bool by_region;       /* set_evict_by_region */
    atomic_uint by_region_since; /* where the hand was when that began */
    atomic_uint sweep_cycles; /* sweep_cycle stops after this many more cycles that free nothing */
    atomic_bool expire_enabled, importing;
    atomic_uint role_changes; /* of `following` */
    struct set_listener listener;
    atomic_uint listens;   /* enum event_class, EVENTS_CHANGES, EVENTS_LOST: what is reported */
    atomic_bool following; /* the journal is another node's stream: set_follow */
    atomic_uint_fast64_t string_bytes_max;
    atomic_uint_fast64_t frame_bytes_max; /* 0: FRAME_LIMIT_BYTES */
    _Atomic msec_t expire_hold_ms; /* no expiry before it */
    atomic_bool pressed;           /* writers should wait: pressure.c */
    atomic_uint delay_us;          /* of a small change, while compaction is behind */
    atomic_size_t exempt_bytes;    /* that may still be written without that delay, until it is next measured (write_delay.h) */
    atomic_uint element_delay_us; /* the same for each changed element, while the reaper is behind */
    atomic_uint_fast64_t elements_changed; /* 1 + how many were changed since the reaper fell behind; 0: it is not behind */
    atomic_bool still[SLOTS];      /* no key of the slot goes because of its time: set_still */
    atomic_uint still_count;
    atomic_bool hidden[SLOTS];     /* its keys are not listed: set_hide. Changed with the slot locked */
    atomic_uint hidden_count;

    atomic_uchar occupied[SLOTS]; /* by whom it is locked: txn_occupy */
    _Atomic uint64_t slot_memory_bytes[SLOTS]; /* the last results of set_slot_memory_bytes */
    struct long_holds long_holds;
    atomic_uchar roam_occupied;
    atomic_uint roam_waits;  /* its owner waits for a slot */

    pthread_rwlock_t gate;

    pthread_mutex_t release; /* held from the append of a frame until its transaction's outputs are released */

    pthread_mutex_t pass; /* one drain at a time */
    struct flight *flight; /* Under pass */
    bool hold_floor;       /* Under pass: this pass has left out a busy slot, or the target of a transfer */
    struct {                  /* settle.h */
        pthread_mutex_t lock; /* comes after the slots */
        struct aside *first;  /* changed under both that and pass */
    } aside;

    struct { /* parcel.c */
        pthread_mutex_t landing; /* one parcel lands at a time */
        pthread_mutex_t lock;    /* guards the rest */
        struct parcel *first;
        uint64_t posted;
        atomic_uint count;       /* read without the lock too */
    } parcels;
    struct { /* transfer.h */
        pthread_mutex_t copying; /* one piece is copied at a time */
        pthread_mutex_t lock;    /* guards the list; a leaf */
        struct transfer *first;
        atomic_uint count, targets; /* of the list, and of those in it that have a target */
        atomic_bool barred;         /* a transaction that may flush or swap databases is open: no new ones */
        atomic_uint hold;           /* enum move_hold */
    } transfers;
    struct rank_queue *rank_queue; /* sorted sets that wait for their rank counts (rank_build.c) */

    pthread_mutex_t threads_lock; /* guards the list of transactions */
    struct txn *threads;

    pthread_mutex_t ids_lock;
    uint64_t next_id, id_limit; /* Under ids_lock */

    pthread_mutex_t wake_lock; /* guards the rest */
    pthread_cond_t wake, landed, rested;
    uint64_t passes_wanted, passes_done;
    bool in_air;               /* records are picked that are not in the store yet */
    _Atomic bool stopping;
    bool writing;
    atomic_bool started;
    enum err drain_error;
    pthread_t writer, keeper, thinner, evictor;

    struct {
        pthread_mutex_t lock; /* guards the rest; a leaf */
        bool start, cancel;   /* an operator's wish that the thinner has not fulfilled yet */
        struct compact_figures figures;
    } compact;
    atomic_bool hint_prune_failed;  /* the last requested round has left a slot out */
    atomic_uint hint_prune_request; /* hint_pruner_request; 0: none is open */

    pthread_mutex_t garbage_lock;
    struct garbage *garbage; /* Under garbage_lock */
    size_t garbage_count, garbage_capacity;
    atomic_bool garbage_wanted; /* families came with garbage of their own: the keeper looks for it */
};

/* flush.c */
int64_t set_stop_world(struct set *s); /* the pass lock, then all slots. Returns when commands began to wait, in monotonic microseconds */
void set_go_on(struct set *s);
/* All objects of a slot leave memory, whatever the store has of them; counts stay. pass is held, so nothing flies. */
void set_forget_slot(struct set *s, struct slot *slot);
void set_forget_all(struct set *s, struct space *space, lsn_t at);
/* Adds deletions of all rows of a database to the batch. *few false: they are too many for that, and the batch is useless. */
enum err flush_few_rows(struct set *s, struct space *space, struct batch *batch, bool *few) WARN_UNUSED;

/* watches.c: o was created or deleted */
void watches_touch(struct set *s, const struct obj *o);
/* False: no missing key with that hash_name is watched. */
static inline bool watches_may_have(struct set *s, uint32_t hash)
{
    return atomic_load_explicit(&s->watches[hash % WATCH_BUCKETS], memory_order_relaxed) != NULL;
}
static inline void watches_note(struct set *s, const struct obj *o)
{
    if (__builtin_expect(watches_may_have(s, o->hash), 0))
        watches_touch(s, o);
}

/* databases.c */
static inline struct space *set_space(struct set *s, unsigned db) /* NULL if never written */
{
    return atomic_load_explicit(&s->spaces[db], memory_order_acquire);
}
struct space *set_space_make(struct set *s, unsigned db);
void set_space_put(struct set *s, unsigned db, struct space *space); /* with the world stopped, or spaces_lock held */
/* Forgets everything: objects are freed by the caller before. */
void space_empty(struct space *space);
void space_free(struct space *space);
void space_renumber(struct space *space, unsigned db); /* its objects are of this database */
/* The row "order": as it is, or as it will be when the stage has taken the databases' place. */
void databases_order_row(const struct set *s, lsn_t swapped_at, uint64_t histories, bool flip, struct buf *row);
enum err databases_load(struct set *s);
enum err databases_check(struct set *s); /* ERR_INVALID: one that is not served holds keys */

/* The databases that there are, on the stage too: i begins at 0. NULL at the end. */
static inline struct space *set_space_next(struct set *s, unsigned *i, unsigned *db)
{
    unsigned count = atomic_load_explicit(&s->made_count, memory_order_acquire);

    while (*i < count) {
        struct space *space = set_space(s, *db = s->made[(*i)++]);

        if (space != NULL)
            return space;
    }
    return NULL;
}

/* The family's number in the store. What is on the stage has the other half of the numbers. */
static inline unsigned set_uid(const struct set *s, unsigned db)
{
    return db < SET_DATABASES_MAX ? s->uids[db] : s->uids[db - SET_DATABASES_MAX] ^ (unsigned)SET_DATABASES_MAX;
}

/* set.c: whether expiry and eviction may delete keys now. They ask again with the slot locked. */
bool set_may_remove_keys(struct set *s);

/* key_index.c, for a slot that has an index: o enters the table and gets its time of use; a tombstone leaves the table. */
void key_index_admit(struct set *s, struct slot *slot, struct obj *o);
void key_index_deleted(struct slot *slot);

static inline void slot_add(struct set *s, struct space *space, slot_t number, struct obj *o)
{
    if (space->slots[number].index != NULL)
        key_index_admit(s, &space->slots[number], o);
    table_add(&space->slots[number].table, o);
    slot_bits_set(&space->loaded, number);
}

/* scan.c */
/* A walk over the rows of a kind that a slot has. */
enum err slot_rows_open(struct set *s, struct space *space, slot_t number, enum row_kind kind, enum store_tier tier,
                        struct cursor **out) WARN_UNUSED;

/* set.c */
static inline struct family *set_family(struct set *s, struct space *space)
{
    return store_family(s->store, atomic_load_explicit(&space->uid, memory_order_relaxed));
}
enum err set_order_save(struct set *s);
enum err set_floor_save(struct set *s, lsn_t floor); /* no database needs what lies before */
uint64_t set_new_id(struct set *s);
/* Ids below the limit are another node's from now on. */
enum err set_ids_pass(struct set *s, uint64_t limit);
void set_garbage_add(struct set *s, const struct garbage *g);
void set_garbage_forget(struct set *s, unsigned uid); /* its family is gone; all slots are locked */
void set_wake_writer(struct set *s);
void gate_read(struct txn *t);
void gate_done(struct txn *t);
void gate_write(struct set *s);

/* locks.c: locks a slot behind others that the caller holds. False: let go of them all, call slot_lock_yield, and begin anew. */
bool slot_lock_next(struct set *s, slot_t slot);
void slot_lock_yield(struct set *s);
bool slot_lock_soon(struct set *s, slot_t slot); /* false after a millisecond */
bool lock_try(pthread_mutex_t *lock, int spins);

/* locks.c: lock and unlock of one slot, for code that a transaction with all slots may call as well */
void slot_visit(struct set *s, slot_t slot);
bool slot_visit_within(struct set *s, slot_t slot, msec_t patience_ms) WARN_UNUSED; /* false: it is still locked by another */
void slot_leave(struct set *s, slot_t slot);

/* load.c: objects from records; accounting */
enum err load_record(struct set *s, struct space *space, slot_t slot, uint32_t hash, struct slice key,
                     enum store_tier tier, struct buf *scratch, struct obj **out);
enum err load_decode(struct slice record, slot_t slot, uint32_t hash, struct slice key, struct obj **out);
void load_admit(struct txn *t, struct obj *o); /* into its slot of the selected database, which is locked and lacks it */
void obj_charge(struct txn *t, struct obj *o);
void obj_drop_elements(struct set *s, struct obj *o); /* from memory only; accounts */
struct elements *obj_take_elements(struct set *s, struct obj *o); /* the same, but they are the caller's, who drops them; or NULL */
void obj_forget(struct set *s, struct slot *slot, struct obj *o); /* out of table and memory; accounts */
void delta_pass_on(struct txn *t, bool now); /* what t has charged, to the set; unless `now`, only if that is much */

/* sweep.c */
void sweep_object(struct set *s, struct obj *o); /* evicts it if it is clean; its slot is locked */
void evict_some(struct txn *t);
void budget_refresh(struct set *s); /* after share_bytes or the size of the indexes has changed */
void sweep_wake(struct set *s);     /* the budget has fallen, and there may be no commands that evict */
void sweep_cycle(struct set *s, int64_t until_us); /* on the background thread; CLOCK_MONOTONIC */

/* How an object was used that comes from the store: not after any other of its slot has left memory. */
static inline uint32_t cold_usage(const struct set *s, const struct slot *slot)
{
    return usage_of(slot->cold_s != 0 ? slot->cold_s : s->opened_s, USAGE_NEW);
}
static inline void cold_note(struct slot *slot, uint32_t usage) /* of a key whose own time is not kept */
{
    uint32_t used_s = usage >> 8;

    if (slot->cold_s == 0 || usage_is_before(usage_of(slot->cold_s, 0), usage))
        slot->cold_s = used_s != 0 ? used_s : 1;
}

/* maxdata.c */
uint64_t data_bytes(struct set *s);
struct usage_pace usage_pace_of(struct set *s);
void maxdata_wake_writers(struct set *s);
void maxdata_pause(struct set *s, msec_t ms); /* of the evictor; a writer that begins to wait ends it */

/* evictor.c */
void *evictor_run(void *set);

/* view.c: drains until little is dirty, while commands go on; the journal is then synced through what was there */
enum err set_drain_most(struct set *s);

/* pressure.c */
void pressure_measure(struct set *s, unsigned least_us); /* now and then: how long writers wait */
void pressure_wait(struct txn *t);                       /* behind a change, with no slot locked */

/* preload.c, with the slot of the selected database locked */
enum err preload_key(struct txn *t, slot_t number, struct slice key, enum store_tier tier, struct obj **out, struct txn_preloaded *done);
void preload_start_reads(struct txn *t, slot_t number, const struct slice *keys, size_t count); /* of the disk; loads nothing */

/* keeper.c */
void *keeper_run(void *set);

/* reclaim_due.c: the data of a slot has grown by so many bytes, or has shrunk. Needs no lock. */
void reclaim_note(struct space *space, slot_t number, int64_t growth);
void reclaim_note_key(struct space *space, const struct obj *o, int64_t growth); /* for the slot that has its rows */

/* databases.c, with `pass` held: false if a full sync has put the database aside */
bool set_space_is_visible(struct set *s, const struct space *space);

/* thinner.c */
void *thinner_run(void *set);

#endif
