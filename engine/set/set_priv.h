/*
 * set_priv.h - the working set from inside: spaces, slots, tables, transactions, the writer's state.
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
#include "engine/set/elements.h"
#include "engine/set/events.h"
#include "engine/set/journal.h"
#include "engine/set/maxdata.h"
#include "engine/set/obj_priv.h"
#include "engine/set/permit_priv.h"
#include "engine/set/reclaim.h"
#include "engine/set/set.h"
#include "engine/set/table.h"
#include "engine/set/txn.h"
#include "engine/set/watches.h"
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

/* Under the slot's lock. All zero is an empty slot: a database has memory for those that it uses (databases.c). */
struct slot { /* Ordinary commands use only the first cache line, up to `hand` */
    _Alignas(CACHE_LINE_BYTES) struct table table;
    uint64_t keys, expires;  /* of all keys, in memory or not */
    struct key_index *index; /* of its cold keys (key_index.h); NULL: none */
    uint32_t live;           /* objects in memory that are no tombstones; == keys: the slot is complete */
    uint32_t commands;       /* that clients sent for it; begins anew at 2^32 */
    uint32_t cold_s;         /* no cold key was used after it, unless the index says so (usage.h); 0: none has left memory */
    uint32_t hand;           /* the line of the table where eviction goes on (sweep.c) */
    uint64_t weight;         /* bytes of the keys that are weighed, */
    uint64_t unweighed;      /* but for those with that many last hashes (weight.c) */
    lsn_t counts_since;      /* first change of keys/expires that is not in a count row; 0: none */
    lsn_t counts_at;         /* of the last saved count row; in replay, of the last delta: the counts hold all through it */
    _Atomic msec_t next_expire_ms; /* expiry.c need not walk the table before; 0: nothing expires. Both are read without the lock */
    _Atomic msec_t cold_expire_ms; /* the same for what is only in the store */
    msec_t hint_ms;                /* the store has no expiry hint before it */
    struct hints *hints;           /* read ahead (hints.h); NULL: none */
    lsn_t renamed_before;          /* in replay: every rename into it that the store has lies before; 0: not read yet (rename.c) */
    uint8_t crowding;              /* of its keys in the store, for RANDOMKEY (draw.h) */
};

/* A bit for each slot. Set and cleared with the slot locked, read by anybody. */
struct slot_bits {
    atomic_uint_fast64_t words[SLOTS / 64];
};

static inline void slot_bits_set(struct slot_bits *b, slot_t i)
{
    uint64_t bit = UINT64_C(1) << (i & 63);

    if ((atomic_load_explicit(&b->words[i / 64], memory_order_relaxed) & bit) == 0)
        atomic_fetch_or(&b->words[i / 64], bit);
}

static inline void slot_bits_clear(struct slot_bits *b, slot_t i)
{
    atomic_fetch_and(&b->words[i / 64], ~(UINT64_C(1) << (i & 63)));
}

/* The first set one from i on; SLOTS if there is none. */
static inline unsigned slot_bits_next(struct slot_bits *b, unsigned i)
{
    while (i < SLOTS) {
        uint64_t word = atomic_load(&b->words[i / 64]) >> (i & 63);

        if (word != 0)
            return i + (unsigned)__builtin_ctzll(word);
        i = (i | 63) + 1;
    }
    return SLOTS;
}

struct space { /* One logical database */
    struct slot *slots; /* SLOTS of them; pages that were never written take no memory */
    atomic_uint_fast64_t keys, expires;
    atomic_uint count_writers, count_readers; /* they exclude each other: txn_counts_begin */
    atomic_uint_fast64_t hidden_keys, hidden_expires; /* of them, in slots that are hidden: set_hide */
    atomic_uint uid; /* of its family in the store */
    lsn_t floor;     /* last written for this family; under pass */
    lsn_t counts_at; /* as that of its slots: the counts hold all through it. Changed with the world stopped */
    _Atomic msec_t expire_ms; /* nothing of any slot expires before; 0: nothing expires */
    struct slot_bits changed; /* slots with something that is not in the store: dirty objects, unsaved counts */
    struct slot_bits loaded;  /* slots with objects or hints in memory */
    struct slot_bits indexed; /* slots that have had an index of cold keys */
    atomic_bool compact_wanted; /* all its rows were deleted as one range: the thinner gives their space back */
    atomic_uint_fast64_t shrunk[COMPACTION_RANGES]; /* bytes by which ranges of slots have shrunk: reclaim_due.c */
    atomic_uint_fast64_t replayed_deletions;        /* of keys whose size replay did not know */
    _Atomic msec_t average_ttl_ms; /* of keys with an expiry; what the keeper saw; 0: nothing yet */
};

struct garbage { /* Elements that the reaper has to remove */
    unsigned uid;
    slot_t slot;
    uint64_t id;
};

struct reaper { /* what the keeper is at */
    struct garbage of;
    lsn_t born;        /* of the family */
    uint64_t bytes;    /* of the rows that it has removed of this one */
    struct buf behind; /* the last row that it has removed of this one */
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
    atomic_uint_fast64_t freed_later, early_writes;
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
    atomic_bool batch_unflushed;         /* a flight has landed in a memtable since the last flush */
    atomic_uint_fast64_t unflushed_bytes; /* that transactions have written to the memtables since the last flush began */
    atomic_uint eviction_hand;
    atomic_uint unfinished_at;   /* one more than the hand's place at a collection whose pass is under way, or 0 (sweep.c) */
    atomic_bool by_region;       /* set_evict_by_region */
    atomic_uint by_region_since; /* where the hand was when that began */
    atomic_uint sweep_cycles; /* sweep_cycle stops after this many more cycles that free nothing */
    atomic_bool expire_enabled;
    struct set_listener listener;
    atomic_uint listens;   /* enum event_class, EVENTS_CHANGES, EVENTS_LOST: what is reported */
    atomic_bool following; /* the journal is another node's stream: set_follow */
    atomic_uint_fast64_t string_bytes_max;
    atomic_uint_fast64_t frame_bytes_max; /* 0: FRAME_LIMIT_BYTES */
    _Atomic msec_t expire_hold_ms; /* no expiry before it */
    atomic_bool pressed;           /* writers should wait: pressure.c */
    atomic_uint delay_us;          /* of each change, while compaction is behind */
    atomic_bool still[SLOTS];      /* no key of the slot goes because of its time: set_still */
    atomic_uint still_count;
    atomic_bool hidden[SLOTS];     /* its keys are not listed: set_hide. Changed with the slot locked */
    atomic_uint hidden_count;

    atomic_uchar occupied[SLOTS]; /* by whom it is locked: txn_occupy */
    atomic_uchar roam_occupied;
    atomic_uint roam_waits;  /* its owner waits for a slot */

    pthread_rwlock_t gate;

    pthread_mutex_t release; /* held from the append of a frame until its transaction's outputs are released */

    pthread_mutex_t pass; /* one drain at a time */
    struct flight *flight; /* Under pass */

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
        bool hold_floor;            /* under pass: this pass has left out a target */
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
    bool writing, started;
    enum err drain_error;
    pthread_t writer, keeper, thinner, evictor;

    struct {
        pthread_mutex_t lock; /* guards the rest; a leaf */
        bool start, cancel;   /* an operator's wish that the thinner has not fulfilled yet */
        struct compact_figures figures;
    } compact;

    pthread_mutex_t garbage_lock;
    struct garbage *garbage; /* Under garbage_lock */
    size_t garbage_count, garbage_capacity;
    atomic_bool garbage_wanted; /* families came with garbage of their own: the keeper looks for it */
};

struct touched {
    struct obj *o;
    struct space *space;
    uint32_t effect; /* index in effects; EFFECT_NONE until one is emitted */
    slot_t slot;
    uint16_t db;
    int8_t keys, expires; /* what it changes in the counts */
    bool timed;      /* it was given an expiry */
    bool fresh;      /* the key is new, and that is not reported yet */
    bool told;       /* its event was reported */
    bool through;    /* rows of it have landed, or wait in the batch: so must its record with this commit */
    bool renamed;    /* it is the source or the target of txn_rename, or the source of txn_move */
    bool moves_out;  /* its effect is the MOVE of txn_move */
};
enum { EFFECT_NONE = UINT32_MAX };

enum { EVENTS_CHANGES = 1 << 31, EVENTS_LOST = 1 << 30, LOST_CLASSES = EVENT_EXPIRED | EVENT_EVICTED };
struct txn_events { /* events.c */
    const struct event_rule *rule; /* of the command that runs */
    struct key_event *list;
    size_t count, capacity;
    struct buf keys;
    size_t touched; /* the running command's entries of txn.touched begin there */
};

/* What one command of a lane becomes (wave.c): its parts of the lane's touched objects, effects and events. */
struct lane_frame {
    size_t touched, touched_end, effects, effect_count;
    size_t events, events_end;
    struct slice stream;
    size_t text_at, text_size; /* in translated, if local: text that is not the stream's own */
    bool local;
    lsn_t base;                /* once it is appended */
};

/* A FLUSHDB or SWAPDB inside a transaction (txn_databases.c). */
struct replacement {
    enum journal_kind kind;
    unsigned a, b;                /* b and the spaces: only of a swap */
    struct space *first, *second;
    struct slice command;         /* in the primary's stream */
    lsn_t lsn;                    /* known at the commit */
};

struct txn {
    struct set *set;
    struct txn *next_thread;
    struct rng rng;
    atomic_uint_fast64_t hits, misses; /* of txn_read; written by the owner only */
    atomic_uint_fast64_t active_since; /* journal position from before its frame; 0: none in the making */
    int near_failed;                   /* moving share of the look-ups for which the page cache did not suffice: lookup_tier */
    unsigned near_skipped;
    unsigned owed_us;                  /* of delays that it has not waited yet: pressure.c */

    /* While it runs */
    struct txn_options options;
    unsigned db;
    struct space *space; /* of db; NULL until first written */
    slot_t *slots;
    size_t slot_count, slot_capacity;
    bool open;
    bool changed;   /* since txn_begin */
    bool command_changed;
    bool gate_held;
    uint8_t permit, permit_wanted; /* enum permit: the one that it holds, and the one for which it was deferred */
    bool is_surplus; /* it found no permit free, and has waited with its slots locked or gone ahead */
    bool roams;     /* holds set->roam */
    bool stops_writer; /* holds set->pass */
    unsigned occupies, blocked; /* txn_occupy, txn_occupied */
    bool failed;    /* a write to the store failed: fatal */
    lsn_t replay_lsn;
    struct slice stream; /* of a primary: txn_follow */
    unsigned stream_db;
    struct buf translated;

    /* Of a lane; 0 and false in any other transaction */
    bool lent;                /* locks and gate are held by the wave's owner */
    size_t frame_effects, frame_touched; /* where the command's own begin */
    struct lane_frame *frames;
    size_t frame_count, frame_capacity;

    struct replacement *replacements;
    size_t replacement_count, replacement_capacity;
    bool deleted_range;       /* a FLUSHDB among them has left the deletion of a range in the memtable */
    struct {                  /* not yet in the totals of that space: txn_show_counts */
        struct space *space;
        int64_t keys, expires;
    } unshown;
    size_t marks;             /* effects from txn_mark */
    unsigned listens;         /* 0: nobody does, and events holds only outputs */
    struct txn_events events;
    struct buf touched_bytes, effect_bytes; /* hold the next two arrays, which have an entry for each effect */
    struct touched *touched;
    size_t touched_count, unbound;
    struct journal_effect *effects;
    size_t effect_count, command_effects;
    struct garbage *garbage;  /* ids dropped by this transaction */
    size_t garbage_count, garbage_capacity;
    bool renames;             /* some entry of touched is renamed */
    struct buf replaced;      /* struct garbage: ids of the values that its renames have replaced */
    struct buf transfers;     /* struct transfer *: those that it owns (move.c) */
    struct elements **dropped; /* nobody's any more; freed when no slot is locked */
    size_t dropped_count, dropped_capacity;
    struct buf text;          /* of the effects, behind room for MULTI */
    struct batch *batch;      /* rows not landed yet */
    struct buf row, row2;     /* scratch for keys of rows */
    struct buf record;        /* scratch for records */
    struct store_value value; /* what the last row look-up pinned */
    size_t loaded_bytes;      /* read from the store since txn_begin: bounds.c */
    struct buf passing;       /* objects that were loaded beyond the bound (bounds.c); emptied whenever `touched` is */
    uint64_t passing_bytes, passing_bytes_max;
    size_t passing_touched;   /* touched_count when the first of them was loaded */
    size_t passing_text;      /* text.size at that time */
    size_t changed_bytes;     /* of elements since txn_begin */
    size_t longest_changed;   /* bytes of the longest among them */
    size_t early_at_bytes;    /* from so many on, each change asks early_look */
    size_t held_bytes;        /* of changed elements and outputs that are still in memory */
    size_t long_read_bytes;   /* of the long blocks that it has read: permit.c */
    size_t claimed_bytes;     /* the most that it has named to txn_permit */
    size_t frame_bytes;       /* of its last commit */
    size_t size_hint;
    int64_t bytes_delta;      /* not yet in set->bytes */
    int64_t objects_delta;
    size_t grown_bytes;       /* added to set->bytes since this thread last evicted */
    atomic_int_fast64_t weight_delta; /* not yet in set->data_bytes; written by the owner only */
};

/* flush.c */
void set_stop_world(struct set *s); /* the pass lock, then all slots */
void set_go_on(struct set *s);
void set_lock_all(struct set *s); /* every slot, with pass held */
void set_unlock_all(struct set *s);
/* All objects of a slot leave memory, whatever the store has of them; counts stay. pass is held, so nothing flies. */
void set_forget_slot(struct set *s, struct slot *slot);
void set_forget_all(struct set *s, struct space *space, lsn_t at);
/* Adds deletions of all rows of a database to the batch. *few false: they are too many for that, and the batch is useless. */
enum err flush_few_rows(struct set *s, struct space *space, struct batch *batch, bool *few) WARN_UNUSED;
/* The two halves of SWAPDB, with the world stopped: in memory, and on disk for a swap that the synced log has at r->lsn. */
void swap_in_memory(struct set *s, struct replacement *r);
enum err swap_on_disk(struct set *s, const struct replacement *r) WARN_UNUSED;
void swap_words(struct buf *out, unsigned a, unsigned b);

/* txn_databases.c; only for transactions that have replacements */
void replacements_place(struct txn *t, lsn_t base);   /* the frame is in the journal at `base` */
enum err replacements_finish(struct txn *t) WARN_UNUSED; /* the last step of the commit */
/* The database in which a change of `db` ends up after the replacements from the i-th on. False: one of them flushes it. */
bool replacements_follow(const struct txn *t, size_t i, uint16_t *db);

/* watches.c: o was created or deleted */
void watches_touch(struct set *s, const struct obj *o);
static inline void watches_note(struct set *s, const struct obj *o)
{
    if (__builtin_expect(atomic_load_explicit(&s->watches[o->hash % WATCH_BUCKETS], memory_order_relaxed) != NULL, 0))
        watches_touch(s, o);
}

/* events.c; only while t->listens is not 0 */
void events_new(struct txn *t);      /* the last entry of touched is that of a new key */
void events_miss(struct txn *t, struct slice key, unsigned how); /* EVENT_MISSES, EVENT_WRITE_MISSES */
void events_expired(struct txn *t, struct obj *o); /* it was deleted just now */
void events_command(struct txn *t);
#define LISTENED(t) __builtin_expect((t)->listens != 0, 0)

/* events.c; for any transaction */
void events_listen(struct txn *t); /* between commands: takes up what set_listen_for says now */
struct events_part {               /* what belongs to one frame */
    size_t events, events_end, touched, touched_end;
};
bool events_any(const struct txn *t, const struct events_part *part);
void events_lock(struct set *s);
/* Under events_lock, which it ends. logged: the part's frame was appended under the same lock. */
void events_release(struct txn *t, const struct events_part *part, bool logged);
void events_clear(struct txn *t);  /* discards what was not released */
void events_free(struct txn *t);
/* Reports keys that were deleted without a transaction, with their slots locked. */
void set_report_dropped(struct set *s, const struct slice *keys, size_t count);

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

/* With the slot locked: something in it is not in the store. */
static inline void slot_changed(struct space *space, slot_t number)
{
    slot_bits_set(&space->changed, number);
}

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

/* With the slot locked: something expires then. `bound` is one of the slot's two. */
static inline void slot_expires(struct space *space, _Atomic msec_t *bound, msec_t ms)
{
    msec_t before = atomic_load_explicit(bound, memory_order_relaxed), all;

    if (before != 0 && before <= ms)
        return;
    atomic_store(bound, ms); /* expiry.c clears expire_ms and then reads the bounds: one of the two sides must see the other */
    all = atomic_load(&space->expire_ms);
    while ((all == 0 || ms < all) && !atomic_compare_exchange_weak(&space->expire_ms, &all, ms))
        continue;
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

/* locks.c: for txn_begin and txn_end */
enum err locks_take(struct txn *t, const slot_t *slots, size_t count, const struct txn_options *options);
void locks_release(struct txn *t);

/* locks.c: locks a slot behind others that the caller holds. False: let go of them all, call slot_lock_yield, and begin anew. */
bool slot_lock_next(struct set *s, slot_t slot);
void slot_lock_yield(struct set *s);
bool slot_lock_soon(struct set *s, slot_t slot); /* false after a millisecond */
bool lock_try(pthread_mutex_t *lock, int spins);

/* locks.c: lock and unlock of one slot, for code that a transaction with all slots may call as well */
void slot_visit(struct set *s, slot_t slot);
void slot_leave(struct set *s, slot_t slot);

/* txn.c: what txn_begin sets and txn_end does, but for the locks and the writer */
void txn_start(struct txn *t, const struct txn_options *options);
void txn_leave(struct txn *t);

/*
 * commit.c: the effects since frame_effects become one frame. Returns whether they are local; *text goes into the journal, borrowed
 * until the next effect. txn_stamp: what the entries from `touched` to `touched_end` changed gets its position; `effect`: the frame's
 * first one.
 */
bool txn_frame(struct txn *t, struct slice *text);
struct stamp {
    size_t touched, touched_end, effect;
    lsn_t base, all_at; /* all_at: where all effects are, or 0: one behind the other from base on */
};
void txn_stamp(struct txn *t, const struct stamp *where);
bool txn_lands_rows(const struct txn *t);
bool txn_lands_own_rows(const struct txn *t); /* apart from what rename_commit adds */
void txn_settle(struct txn *t);
void txn_account(struct txn *t);
/* commit.c: adds an effect about a whole database, or a mark; the text is a RESP array */
void txn_node_effect(struct txn *t, enum journal_kind kind, unsigned db, struct slice text);

/* Whether the store, or the transaction's batch, may have rows of a BIG object. */
static inline bool obj_has_rows(const struct obj *o)
{
    return !(o->state & STATE_SURE);
}

/* change.c: the entry that collects what the running effect does to o */
struct touched *touch(struct txn *t, struct obj *o);
void obj_make_tomb(struct slot *slot, struct obj *o);         /* the object's part of a deletion; it has no elements any more */
void txn_garbage_add(struct txn *t, const struct garbage *g); /* its garbage row is in the batch: the reaper gets it at the commit */

/* A key's slot: known without hashing while the transaction has one slot. */
static inline slot_t txn_slot(const struct txn *t, struct slice key)
{
    if (t->slot_count == 1) {
        check_slow(hash_slot(key) == t->slots[0]);
        return t->slots[0];
    }
    return hash_slot(key);
}

static inline uint32_t txn_hash(const struct txn *t, struct slice key)
{
    if (key.data == t->options.key.data && key.size == t->options.key.size && key.size > 0) {
        check_slow(hash_name(key) == t->options.hash);
        return t->options.hash;
    }
    return hash_name(key);
}

enum { WALK_NAMES, WALK_INDEXES, WALK_SCORES, WALK_ALL, WALK_LIST, WALK_CHUNKS, WALK_ORDERED }; /* txn_cursor.kind */

/* ordered_walk.c */
enum err ordered_walk_next(struct txn_cursor *c);
void ordered_walk_close(struct txn_cursor *c);

/* rows.c: record and changed rows of an object into the transaction's batch; it is clean when that has landed */
void write_through(struct txn *t, struct space *space, struct obj *o);
void wait_landed(struct set *s);
void rows_write(struct txn *t); /* writes the transaction's batch */
void rows_land(struct txn *t);  /* the same if it has rows, after taking the gate */
void rows_batch_changes(struct txn *t, struct family *f, struct obj *o); /* its changed elements are clean once the batch has landed */
/* Before the record of o is written: if replay has made o without asking the store, the rows of the stored record become garbage. */
void rows_resolve_blind(struct set *s, struct space *space, struct obj *o, struct batch *batch, struct buf *scratch);
enum err txn_raise_format(struct txn *t, unsigned format) WARN_UNUSED; /* ERR_COLD as look-ups say it */

struct touched *touched_last(struct txn *t, const struct obj *o); /* the newest uncommitted change of o; NULL: there is none */
enum err rows_down(struct txn *t, struct obj *o); /* before a walk over the store: what memory has beyond it lands */
struct family *family_of(struct txn *t, const struct obj *o);
struct elements *elements_of(struct obj *o); /* of a BIG collection; made if it has none in memory */
enum store_tier tier_of(const struct txn *t);

/* txn.c: how far a look-up in the store may go; ERR_COLD: it is left to a thread that may wait. once: the caller keeps the value */
enum err lookup_tier(struct txn *t, bool once, enum store_tier *out) WARN_UNUSED;
enum err lookup_ended(struct txn *t, enum store_tier tier, enum err e); /* returns e */

/* ranks.c: all elements of a hash, set or sorted set into memory, if they are few and there is room; ERR_NOT_FOUND: they are not */
enum err elements_fetch(struct txn *t, struct obj *o);
/* ranks.c: a walk by score in memory; ERR_NOT_FOUND: the store must be walked */
enum err order_walk(struct txn *t, struct obj *o, double score, struct slice member, bool reverse, struct txn_cursor *c);
enum err order_walk_next(struct txn_cursor *c);

/* For a BLIND object about to be written: the id of the BIG record that the store has, 0 if none. Clears BLIND. */
uint64_t blind_resolve(struct set *s, struct space *space, struct obj *o, struct buf *scratch);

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

/* bounds.c */
bool bounds_may_keep(struct txn *t, size_t bytes); /* counts what was read from the store; false: do not cache it */
bool bounds_is_crowded(const struct txn *t);       /* the running transactions together have loaded more than one of them may */
enum err bounds_loaded(struct txn *t, struct obj *o) WARN_UNUSED; /* a look-up has loaded it. The error is that of txn_limit_loaded */
/* For txn_overwrite, which has just loaded o: beyond the bound, returns a replacement that has only room for the new value. */
struct obj *bounds_drop_value(struct txn *t, struct obj *o, size_t value_size);
void bounds_let_go(struct txn *t, size_t bytes); /* of changed elements that have left the memory */

/* early.c: an element of o was changed. Writes its changed elements to the store if they are too many. */
void early_look(struct txn *t, struct obj *o);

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

/* weight.c: the data set in bytes */
struct weighing { /* where it is */
    unsigned slot, turn;
};
uint32_t weight_of(const struct obj *o); /* as obj_weight has it */
uint64_t weight_bytes(const struct obj *o);
uint32_t weight_of_string(size_t key_size, size_t value_size); /* of a PLAIN one */
void weigh_change(struct txn *t, const struct touched *entry);
void weight_pass_on(struct txn *t);
void weight_forget(struct set *s, struct slot *slot);  /* the slot is emptied: it is locked */
void weight_unknown(struct set *s, struct slot *slot); /* keys have come that no transaction made */
void weigh_some(struct set *s, struct weighing *w, int64_t until_us);

/* maxdata.c */
uint64_t data_bytes(struct set *s);
struct usage_pace usage_pace_of(struct set *s);
void maxdata_wake_writers(struct set *s);
void maxdata_pause(struct set *s, msec_t ms); /* of the evictor; a writer that begins to wait ends it */

/* evictor.c */
void *evictor_run(void *set);

/* drain.c */
void obj_dirty(struct set *s, struct slot *slot, struct obj *o);
void obj_clean(struct set *s, struct slot *slot, struct obj *o); /* written through */
void record_of(const struct obj *o, struct buf *out);
/* locked: the caller holds all slot locks. Always under pass. */
enum err drain_space(struct set *s, struct space *space, lsn_t floor, bool locked);
bool drain_is_large(struct set *s);

/* writer.c */
void *writer_run(void *set);
struct flight *flight_new(void);
void flight_free(struct flight *f);
enum err writer_pass(struct set *s, bool flush_always);
enum err writer_pass_held(struct set *s, bool flush_always, bool locked); /* with pass held; it does not wait for transfers */
void writer_check(enum err e); /* ends the process if the store has refused a write */
enum err writer_flush(struct set *s);

/*
 * What may be dirty before a drain starts: never more than half of the budget. Replay uses all of that half: its objects
 * were made without asking the store, and a drain has to ask, so draining meanwhile costs more than replay itself.
 */
static inline int64_t dirty_limit(struct set *s)
{
    uint64_t most = atomic_load_explicit(&s->dirty_bytes_max, memory_order_relaxed);
    uint64_t half = atomic_load_explicit(&s->budget_bytes, memory_order_relaxed) / 2;

    return (int64_t)(most < half && atomic_load_explicit(&s->replaying, memory_order_relaxed) == 0 ? most : half);
}

/* counts.c */
enum err counts_load(struct set *s, unsigned db);
void counts_row(struct buf *key, slot_t slot);
void counts_encode(struct buf *out, const struct slot *slot, lsn_t at);
/* With the slot locked: so many more keys and expiries, in all figures. */
void set_count(struct set *s, struct space *space, slot_t number, int64_t keys, int64_t expires);
/* The same, but the database's totals change later, in one step for the whole transaction. */
void txn_count(struct txn *t, struct space *space, slot_t number, int keys, int expires);
/* Around the append of a frame that changes t->unshown.keys, so that DBSIZE sees the frame and its count as one step. */
void txn_counts_begin(struct txn *t);
void txn_counts_end(struct txn *t);
/* As set_keys_shown, at a position of the log. False: a transaction is being logged, and the caller may not wait. */
bool counts_read(struct set *s, unsigned db, bool may_wait, uint64_t *out) WARN_UNUSED;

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

/* thinner.c */
void *thinner_run(void *set);

/* reaper.c */
void reaper_find(struct set *s); /* what an earlier life left */
bool reaper_is_busy(struct set *s);
void reaper_cycle(struct set *s, struct reaper *r, int64_t until_us);

/* expiry.c: removes keys whose time has come; false: there was no time for all of them */
struct expiry { /* where it is */
    unsigned turn; /* of set_space_next */
    unsigned slot;
    struct space *space; /* that is gone through; NULL: the next one is to be picked */
    unsigned db;
    bool behind; /* a slot had more hints due than one visit takes: the next round follows at once */
};
bool expiry_cycle(struct set *s, struct expiry *x, int64_t until_us);

#endif
