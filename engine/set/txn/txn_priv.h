/*
 * txn_priv.h - a transaction from inside, and the steps from its start to its commit. set_priv.h has the lock order.
 */
#ifndef CAIRN_ENGINE_SET_TXN_PRIV_H
#define CAIRN_ENGINE_SET_TXN_PRIV_H

#include "engine/set/set_priv.h"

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
    size_t touched; /* the running command's entries of txn.touched begin there */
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

struct txn {
    struct set *set;
    struct txn *next_thread;
    struct rng rng;
    atomic_uint_fast64_t hits, misses; /* of txn_read; written by the owner only */
    atomic_uint_fast64_t active_since; /* journal position from before its frame; 0: none in the making */
    int near_failed;                   /* moving share of the look-ups for which the page cache did not suffice: lookup_tier */
    unsigned near_skipped;
    unsigned owed_us; /* of delays that it has not waited yet: pressure.c */

    /* While it runs */
    struct txn_options options;
    unsigned db;
    struct space *space; /* of db; NULL until first written */
    slot_t *slots;
    size_t slot_count, slot_capacity;
    bool open;
    bool changed; /* since txn_begin */
    bool command_changed;
    bool loaded_late; /* txn_has_loaded_late */
    bool gate_held;
    uint8_t permit, permit_wanted; /* enum permit: the one that it holds, and the one for which it was deferred */
    bool is_surplus;               /* it found no permit free, and has waited with its slots locked or gone ahead */
    bool recalled;                 /* recall_has_stopped */
    bool roams;                    /* holds set->roam */
    bool stops_writer;             /* holds set->pass */
    unsigned occupies, blocked;    /* txn_occupy, txn_occupied */
    bool failed;                   /* a write to the store failed: fatal */
    uint64_t string_bytes_max;     /* txn_string_max */
    lsn_t replay_lsn;
    struct slice stream; /* of a primary: txn_follow */
    unsigned stream_db;
    struct buf translated;

    /* Of a lane; 0 and false in any other transaction */
    bool lent;                           /* locks and gate are held by the wave's owner */
    size_t frame_effects, frame_touched; /* where the command's own begin */
    struct lane_frame *frames;
    size_t frame_count, frame_capacity;

    struct replacement *replacements;
    size_t replacement_count, replacement_capacity;
    bool deleted_range; /* a FLUSHDB among them has left the deletion of a range in the memtable */
    struct {            /* not yet in the totals of that space: txn_show_counts */
        struct space *space;
        int64_t keys, expires;
    } unshown;
    struct buf uncommitted; /* its part of each space's uncommitted_keys (counts.c) */
    bool frame_refused;     /* txn_take_frame_refusal */
    size_t marks;           /* effects from txn_mark and txn_change_outside */
    txn_save *save;         /* of txn_change_outside; NULL: none */
    void *save_context;
    unsigned listens; /* 0: nobody does, and events holds only outputs */
    struct txn_events events;
    struct buf touched_bytes, effect_bytes; /* hold the next two arrays, which have an entry for each effect */
    struct touched *touched;
    size_t touched_count, unbound;
    struct journal_effect *effects;
    size_t effect_count, command_effects;
    struct garbage *garbage; /* ids dropped by this transaction */
    size_t garbage_count, garbage_capacity;
    bool renames;              /* some entry of touched is renamed */
    struct buf replaced;       /* struct garbage: ids of the values that its renames have replaced */
    struct buf transfers;      /* struct transfer *: those that it owns (move.c) */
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
    size_t passing_touched; /* touched_count when the first of them was loaded */
    size_t passing_text;    /* text.size at that time */
    size_t changed_bytes;   /* of elements since txn_begin */
    size_t changed_count;   /* their number */
    size_t longest_changed; /* bytes of the longest among them */
    size_t early_at_bytes;  /* from so many on, each change asks early_look */
    int64_t value_growth;   /* in bytes; txn_note_growth */
    size_t held_bytes;      /* of changed elements and outputs that are still in memory */
    size_t long_read_bytes; /* of the long blocks that it has read: permit.c */
    size_t claimed_bytes;   /* the most that it has named to txn_permit */
    size_t frame_bytes;     /* of its last commit */
    size_t size_hint;
    int64_t bytes_delta; /* not yet in set->bytes */
    int64_t objects_delta;
    size_t grown_bytes;               /* added to set->bytes since this thread last evicted */
    atomic_int_fast64_t weight_delta; /* not yet in set->data_bytes; written by the owner only */
};

/* flush.c: the two halves of SWAPDB, with the world stopped: in memory, and on disk for a swap that the synced log has at r->lsn. */
void swap_in_memory(struct set *s, struct replacement *r);
enum err swap_on_disk(struct set *s, const struct replacement *r) WARN_UNUSED;
void swap_words(struct buf *out, unsigned a, unsigned b);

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
/* Reports keys that were deleted without a transaction, with their slots locked. */
void set_report_dropped(struct set *s, const struct slice *keys, size_t count);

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
