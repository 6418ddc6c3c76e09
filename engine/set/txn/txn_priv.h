/*
 * txn_priv.h - a transaction from inside, and the steps from its start to its commit. engine/set/README.md has the lock order.
 */
#ifndef CAIRN_ENGINE_SET_TXN_TXN_PRIV_H
#define CAIRN_ENGINE_SET_TXN_TXN_PRIV_H

#include "engine/set/slot/cause.h"
#include "engine/set/txn/internal.h"
#include "engine/set/txn/permit_priv.h"

struct touched {
    struct obj *o;
    struct space *space;
    uint32_t effect; /* index in effects; EFFECT_NONE until one is emitted */
    slot_t slot;
    uint16_t db;
    int8_t keys, expires; /* what it changes in the counts */
    bool timed;           /* it was given an expiry */
    bool fresh;           /* the key is new, and that is not reported yet */
    bool told;            /* its event was reported */
    bool through;         /* rows of it have landed, or wait in the batch: so must its record with this commit */
    bool renamed;         /* it is the source or the target of txn_rename, or the source of txn_move */
    bool moves_out;       /* its effect is the MOVE of txn_move */
};
enum { EFFECT_NONE = UINT32_MAX };

enum { EVENTS_CHANGES = 1 << 31, EVENTS_LOST = 1 << 30, LOST_CLASSES = EVENT_EXPIRED | EVENT_EVICTED };
struct txn_events {                /* events.c */
    const struct event_rule *rule; /* of the command that runs */
    struct key_event *list;
    size_t count, capacity;
    struct buf keys;
    size_t touched; /* the running command's entries of txn_changes.touched begin there */
};

/* What one command of a lane becomes (wave.c): its parts of the lane's touched objects, effects and events. */
struct lane_frame {
    size_t touched, touched_end, effects, effect_count;
    size_t events, events_end;
    struct slice stream;
    size_t text_at, text_size; /* in translated, if local: text that is not the stream's own */
    bool local;
    lsn_t base; /* once it is appended */
};

/* A FLUSHDB or SWAPDB inside a transaction (txn_databases.c). */
struct replacement {
    enum journal_kind kind;
    unsigned a, b; /* b and the spaces: only of a swap */
    struct space *first, *second;
    struct slice command; /* in the primary's stream */
    lsn_t lsn;            /* known at the commit */
};

/* What it has locked (locks.c). */
struct txn_locks {
    slot_t *slots;
    size_t slot_count, slot_capacity;
    bool gate_held;
    bool lent;                  /* locks and gate are held by the wave's owner */
    bool recalled;              /* recall_has_stopped */
    bool roams;                 /* holds `roam` */
    bool stops_writer;          /* holds `pass` */
    unsigned occupies, blocked; /* txn_occupy, txn_occupied */
};

/* What it will append to the log (commit.c). */
struct txn_effects {
    struct journal_effect *list;
    size_t count, of_command;
    struct buf storage;  /* holds the list */
    struct buf text;     /* of the effects, behind room for MULTI */
    struct slice stream; /* of a primary: txn_follow */
    unsigned stream_db;
    struct buf translated;
    bool frame_refused; /* txn_take_frame_refusal */
    size_t marks;       /* effects from txn_mark and txn_change_outside */
    txn_save *save;     /* of txn_change_outside; NULL: none */
    void *save_context;
    enum cause cause, marked_cause; /* of the running command; of the last effect */
    bool deletes_early;             /* the frame deletes a key before its expiry time */
    bool expires_fields;            /* txn_note_expired_fields */
    size_t expiries_end;            /* the frame's effects before this one are all expiries */
};

/* What it has done to objects and counts (change.c). */
struct txn_changes {
    struct buf touched_bytes; /* holds the next array, which has an entry for each effect */
    struct touched *touched;
    size_t touched_count, unbound;
    struct garbage *garbage; /* ids dropped by this transaction */
    size_t garbage_count, garbage_capacity;
    bool renames;              /* some entry of touched is renamed */
    struct buf replaced;       /* struct garbage: ids of the values that its renames have replaced */
    struct buf transfers;      /* struct transfer *: those that it owns (move.c) */
    struct elements **dropped; /* nobody's any more; freed when no slot is locked */
    size_t dropped_count, dropped_capacity;
    struct { /* not yet in the totals of that space: txn_show_counts */
        struct space *space;
        int64_t keys, expires;
    } unshown;
    struct buf uncommitted; /* its part of each space's uncommitted_keys (txn_counts.c) */
};

/* What it has read and changed, which bounds.c and permit.c limit. */
struct txn_memory {
    size_t loaded_bytes; /* read from the store since txn_begin: bounds.c */
    struct buf passing;  /* objects that were loaded beyond the bound (bounds.c); emptied whenever `touched` is */
    uint64_t passing_bytes, passing_bytes_max;
    size_t passing_touched;        /* touched_count when the first of them was loaded */
    size_t passing_text;           /* text.size at that time */
    size_t changed_bytes;          /* of elements since txn_begin */
    size_t changed_count;          /* their number */
    size_t longest_changed;        /* bytes of the longest among them */
    size_t early_at_bytes;         /* from so many on, each change asks early_look */
    int64_t value_growth;          /* in bytes; txn_note_growth */
    size_t held_bytes;             /* of changed elements and outputs that are still in memory */
    size_t long_read_bytes;        /* of the long blocks that it has read: permit.c */
    size_t claimed_bytes;          /* the most that it has named to txn_permit */
    size_t frame_bytes;            /* of its last commit */
    uint8_t permit, permit_wanted; /* enum permit: the one that it holds, and the one for which it was deferred */
    bool is_surplus;               /* it found no permit free, and has waited with its slots locked or gone ahead */
};

/* All zero unless the transaction is a lane (wave.c). */
struct txn_lane {
    size_t frame_effects, frame_touched; /* where the command's own begin */
    struct lane_frame *frames;
    size_t frame_count, frame_capacity;
};

struct txn_replacements {
    struct replacement *list;
    size_t count, capacity;
    bool deleted_range; /* a FLUSHDB among them has left the deletion of a range in the memtable */
};

struct txn {
    struct account account;
    struct set *set;
    struct rng rng;
    int near_failed; /* moving share of the look-ups for which the page cache did not suffice: lookup_tier */
    unsigned near_skipped;

    /* While it runs */
    struct txn_options options;
    unsigned db;
    struct space *space; /* of db; NULL until first written */
    bool open;
    bool changed; /* since txn_begin */
    bool command_changed;
    bool loaded_late;          /* forecast_has_missed */
    uint32_t work_ns;          /* charged since txn_begin: work_budget.h */
    unsigned listens;          /* 0: nobody does, and events holds only outputs */
    uint64_t string_bytes_max; /* txn_string_max */
    lsn_t replay_lsn;
    size_t size_hint;
    struct txn_locks locks;
    struct txn_effects effects;
    struct txn_changes changes;
    struct txn_memory memory;
    struct txn_events events;
    struct txn_lane lane;
    struct txn_replacements replacements;
    struct batch *batch;      /* rows not landed yet */
    struct buf row, row2;     /* scratch for keys of rows */
    struct buf record;        /* scratch for records */
    struct store_value value; /* what the last row look-up pinned */
};

/* What all transactions of a set share. */
struct txns { /* NOLINT(clang-analyzer-optin.performance.Padding): what is often written has cache lines of its own */
    struct set_listener listener;
    atomic_uint listens; /* enum event_class, EVENTS_CHANGES, EVENTS_LOST: what is reported */
    atomic_uint_fast64_t string_bytes_max;
    atomic_uint_fast64_t frame_bytes_max; /* 0: FRAME_LIMIT_BYTES */
    atomic_uchar occupied[SLOTS];         /* by whom it is locked: txn_occupy */
    atomic_uchar roam_occupied;
    pthread_mutex_t roam; /* the right to lock slots out of order: txn_roam */
    struct permits permits;
    atomic_uint_fast64_t expired, freed_later, early_writes;
    /* Held from the append of a frame until its transaction's outputs are released */
    alignas(CACHE_LINE_BYTES) pthread_mutex_t release;
};

static inline struct txns *txns_of(const struct set *s)
{
    return (struct txns *)(writer_of(s) + 1);
}

/* With no slot locked: evicts about as much as the transaction has added. */
static inline void txn_evict(struct txn *t)
{
    if (!evict_some(&t->account))
        set_wake_writer(t->set);
}

/* rows.c: take the gate for reading unless the transaction has it, and release it if it has. */
void gate_read(struct txn *t);
void gate_done(struct txn *t);

/* txn_counts.c: as set_count, but the database's totals change later, in one step for the whole transaction. */
void txn_count(struct txn *t, struct space *space, slot_t number, int keys, int expires);
/* Around the append of a frame that changes t->changes.unshown.keys, so that DBSIZE sees the frame and its count as one step. */
void txn_counts_begin(struct txn *t);
void txn_counts_end(struct txn *t);

/* All that the transaction has changed counts from now on, also for the DBSIZE of other clients. */
void txn_counts_settle(struct txn *t);

/*
 * Puts an object into the slot's table that stands in for a cold string, so that the string can be replaced or deleted without being read.
 * It has an empty value and room for value_size bytes. Does nothing if the index does not know enough about the key.
 */
void key_index_stand_in(struct txn *t, slot_t number, struct slice key, size_t value_size);

/* flush.c: the two halves of SWAPDB, with the world stopped: in memory, and on disk for a swap that the synced log has at r->lsn. */
void swap_in_memory(struct set *s, struct replacement *r);
enum err swap_on_disk(struct set *s, const struct replacement *r) WARN_UNUSED;
void swap_words(struct buf *out, unsigned a, unsigned b);
/* Adds deletions of all rows of a database to the batch. *few false: they are too many for that, and the batch is useless. */
enum err flush_few_rows(struct set *s, struct space *space, struct batch *batch, bool *few) WARN_UNUSED;

/* txn_databases.c; only for transactions that have replacements */
void replacements_place(struct txn *t, lsn_t base);      /* the frame is in the journal at `base` */
enum err replacements_finish(struct txn *t) WARN_UNUSED; /* the last step of the commit */
/* The database in which a change of `db` ends up after the replacements from the i-th on. False: one of them flushes it. */
bool replacements_follow(const struct txn *t, size_t i, uint16_t *db);

/* events.c; only while t->listens is not 0 */
void events_new(struct txn *t);                                  /* the last entry of touched is that of a new key */
void events_miss(struct txn *t, struct slice key, unsigned how); /* EVENT_MISSES, EVENT_WRITE_MISSES */
void events_expired(struct txn *t, struct obj *o);               /* it was deleted just now */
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
void events_clear(struct txn *t); /* discards what was not released */
void events_free(struct txn *t);

/* locks.c: for txn_begin and txn_end */
enum err locks_take(struct txn *t, const slot_t *slots, size_t count, const struct txn_options *options);
void locks_release(struct txn *t);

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
/* Sorts a list of pointers to entries of `touched` by database and slot, and keeps one for each object. Returns how many are left. */
size_t touched_distinct(struct buf *list);
void txn_account(struct txn *t);
/* commit.c: adds an effect about a whole database, or a mark; the text is a RESP array */
void txn_node_effect(struct txn *t, enum journal_kind kind, unsigned db, struct slice text);

/* change.c: the entry that collects what the running effect does to o */
struct touched *touch(struct txn *t, struct obj *o);
void txn_garbage_add(struct txn *t, const struct garbage *g); /* its garbage row is in the batch: the reaper gets it at the commit */

/* A key's slot: known without hashing while the transaction has one slot. */
static inline slot_t txn_slot(const struct txn *t, struct slice key)
{
    if (t->locks.slot_count == 1) {
        check_slow(hash_slot(key) == t->locks.slots[0]);
        return t->locks.slots[0];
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

/* txn.c: how far a look-up in the store may go; ERR_COLD: it is left to a thread that may wait. once: the caller keeps the value */
enum err lookup_tier(struct txn *t, bool once, enum store_tier *out) WARN_UNUSED;
enum err lookup_ended(struct txn *t, enum store_tier tier, enum err e); /* returns e */
/* The key's object, even if it is a tombstone or has expired. It is loaded if need be. ERR_NOT_FOUND: there is none. */
enum err lookup_key(struct txn *t, struct slice key, struct obj **out) WARN_UNUSED;

/* bounds.c */
bool bounds_may_keep(struct txn *t, size_t bytes); /* counts what was read from the store; false: do not cache it */
bool bounds_is_crowded(const struct txn *t);       /* the running transactions together have loaded more than one of them may */
enum err bounds_loaded(struct txn *t, struct obj *o) WARN_UNUSED; /* a look-up has loaded it. The error is that of txn_limit_loaded */
/* For txn_overwrite, which has just loaded o: beyond the bound, returns a replacement that has only room for the new value. */
struct obj *bounds_drop_value(struct txn *t, struct obj *o, size_t value_size);
void bounds_let_go(struct txn *t, size_t bytes); /* of changed elements that have left the memory */

/* early.c: an element of o was changed. Writes its changed elements to the store if they are too many. */
void early_look(struct txn *t, struct obj *o);

#endif
