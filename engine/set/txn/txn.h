/*
 * txn.h - a transaction: one command, or all commands of one EXEC, on objects in memory and rows in the store.
 *
 * The types are written against this header alone. A transaction is used by one thread, which holds the locks of all
 * its slots from txn_begin to txn_end; what it changes becomes one atomic frame of the log at txn_commit.
 *
 * Rules for a type:
 * (1) Read before you write. A look-up may answer ERR_COLD (the disk is needed and this thread must not wait); the
 *     command then returns ERR_COLD and is run again from its start on a thread that may wait. That is only right
 *     while nothing was changed: after the first change look-ups wait for the disk by themselves. They may also
 *     fail. A command that reads after its first change must then leave a valid value, and emit the effects of what it has done.
 * (2) After changing an object call txn_changed (txn_create, txn_delete, txn_expire and txn_reset do it by themselves).
 * (3) Effects. What goes to the log and to replicas is RESP commands, each of which reads and writes ONE key and is
 *     deterministic. If a command changes something and emits no effect, its own words are logged as they came: right
 *     for SET k v, HSET, LPUSH, INCR ... Otherwise (several keys, relative times, randomness, floats) the type
 *     calls txn_effect for each key, right after it changed that key. txn_delete emits DEL by itself: whatever makes a
 *     key disappear, also the removal of its last element, goes through txn_delete and needs no further effect.
 * (4) A collection never stays empty: when its last element goes, call txn_delete.
 */
#ifndef CAIRN_ENGINE_SET_TXN_TXN_H
#define CAIRN_ENGINE_SET_TXN_TXN_H

#include "base/buf.h"
#include "base/err.h"
#include "base/rng.h"
#include "engine/set/object/obj.h"
#include "engine/set/object/order.h"
#include "engine/set/object/sequence.h"
#include "engine/set/txn/events.h"
#include "engine/set/txn/permit.h"

struct txn;
struct set;

/* ---- What the types use ---- */

/*
 * Finds a live key. type: the type it must have, or OBJ_ANY; another type gives ERR_WRONG_TYPE.
 * ERR_NOT_FOUND: absent, or its expiry has passed. *out stays untouched on failure and is valid until txn_end.
 * All three look-ups delete an expired key that they meet (with its own effect), unless the transaction keeps them:
 * then only txn_write does, for a key about to be changed.
 */
enum err txn_read(struct txn *t, struct slice key, enum obj_type type, struct obj **out) WARN_UNUSED;
enum err txn_write(struct txn *t, struct slice key, enum obj_type type, struct obj **out) WARN_UNUSED;

/* txn_read of any type that does not count as a use of the key: TYPE, TTL, EXISTS, OBJECT. */
enum err txn_peek(struct txn *t, struct slice key, struct obj **out) WARN_UNUSED;

/* A new empty object for a key that txn_write has just found absent. Form: PLAIN for strings, else PACKED. */
struct obj *txn_create(struct txn *t, struct slice key, enum obj_type type);

/* How large the value of the next txn_create will be, bytes: it is then allocated in one piece with the object. */
void txn_size_hint(struct txn *t, size_t value_bytes);

/* txn_write, then txn_create if it was absent; *created tells (may be NULL). */
enum err txn_write_or_create(struct txn *t, struct slice key, enum obj_type type, struct obj **out, bool *created) WARN_UNUSED;

/* Says that value, count, marks or form of o changed. */
void txn_changed(struct txn *t, struct obj *o);

/* Removes the key and its elements; emits DEL. The object must not be used afterwards. */
void txn_delete(struct txn *t, struct obj *o);

/* Empties the object and gives it another type, same key: what SET and the *STORE commands do to an old value. Drops
 * elements, marks and the expiry. Emits nothing. */
void txn_reset(struct txn *t, struct obj *o, enum obj_type type);
void txn_reset_value(struct txn *t, struct obj *o, enum obj_type type); /* the same, but the expiry stays */

/* Sets the expiry (unix ms; 0 = none) and keeps the counts. Emits nothing. */
void txn_expire(struct txn *t, struct obj *o, msec_t expire_ms);

/* Adds one effect about o's key (o may have been changed or created in this transaction). Words are copied. */
void txn_effect(struct txn *t, struct obj *o, const struct slice *words, size_t count);
#define TXN_EFFECT(t, o, ...)                                                         \
    txn_effect((t), (o), (const struct slice[]){__VA_ARGS__},                          \
               sizeof((const struct slice[]){__VA_ARGS__}) / sizeof(struct slice))

/* True once this command has changed anything (since txn_begin or the last txn_command_end). */
bool txn_has_changes(const struct txn *t);
bool txn_has_unlogged_changes(const struct txn *t); /* some of them are not described by an effect yet */

/* Whether look-ups may wait for the disk now. Code that is about to take long charges its work instead of asking (work_budget.h). */
bool txn_may_wait(const struct txn *t);

/* A number that changes when SWAPDB replaces the selected database, and when the node changes its role. A slot must be locked. */
uint64_t txn_database_epoch(const struct txn *t);

/* Unix time in ms, frozen for the whole transaction (see txn_options.reads_clock); and a seeded generator. */
msec_t txn_now(const struct txn *t);
struct rng *txn_rng(struct txn *t);

/* The longest string that a command may make, bytes. It stays as it was at txn_begin, or at the last txn_refresh_string_max. */
uint64_t txn_string_max(const struct txn *t);
void txn_refresh_string_max(struct txn *t);

/* The logical database, and a change of it inside EXEC (SELECT). */
unsigned txn_db(const struct txn *t);
void txn_select(struct txn *t, unsigned db);

/* True in replay and for the stream of a primary: nothing expires by the clock, limits are not enforced. */
bool txn_is_replay(const struct txn *t);

/* ---- Rows of BIG objects. All are sorted as engine/key/row.h says; reads see the writes of this transaction. ---- */

/* Before the first object of a type that a later format of the store brought. ERR_COLD as look-ups say it. */
enum err txn_format(struct txn *t, enum obj_type type) WARN_UNUSED;
enum err txn_format_counted(struct txn *t) WARN_UNUSED; /* the same for a layout that format 5 brought */
enum err txn_format_json_pages(struct txn *t) WARN_UNUSED;

/* PACKED (or PLAIN) to BIG: the object gets an id and no elements; first take out what the value held. */
enum err txn_make_big(struct txn *t, struct obj *o) WARN_UNUSED;

/*
 * Memory in which the type of a BIG object caches what it has found out. It may be gone after any change or transaction. txn_notes returns
 * NULL if there is none, and txn_notes_make then makes it, filled with zeros. A type always asks for the same size.
 */
void *txn_notes(const struct obj *o);
void *txn_notes_make(struct txn *t, struct obj *o, size_t bytes);

/* Named elements (hash fields, set members, sorted-set members). *value borrows until the next call of a txn_ row function. */
enum err txn_element_get(struct txn *t, struct obj *o, struct slice name, struct slice *value) WARN_UNUSED;
void txn_element_put(struct txn *t, struct obj *o, struct slice name, struct slice value);
void txn_element_delete(struct txn *t, struct obj *o, struct slice name);
/* The rows of o have grown or shrunk by bytes that its weight leaves out. They count towards the next compaction. */
void txn_note_unweighed(struct txn *t, struct obj *o, int64_t growth);

/* Indexed elements (lists, chunks of strings and filters, JSON pages). Those of a string are never deleted, or walked in reverse. */
enum err txn_index_get(struct txn *t, struct obj *o, uint64_t index, struct slice *value) WARN_UNUSED;
void txn_index_put(struct txn *t, struct obj *o, uint64_t index, struct slice value);
void txn_index_delete(struct txn *t, struct obj *o, uint64_t index);

/* Members of sorted sets: element and row by score in one. old: the score until now, NULL if the member is new. */
void txn_member_put(struct txn *t, struct obj *o, struct slice member, double score, const double *old);
void txn_member_delete(struct txn *t, struct obj *o, struct slice member, double old);
/* The same for OBJ_HASH_TIMED: value begins with the time (8 bytes, a double in ms), by which the fields have their order. */
void txn_field_put(struct txn *t, struct obj *o, struct slice field, struct slice value, const double *old);
void txn_field_delete(struct txn *t, struct obj *o, struct slice field, double time);
/* A BIG hash becomes OBJ_HASH_TIMED with this tag (obj_timed_tag), in constant time: its rows stay as they are. ERR_COLD. */
enum err txn_make_timed(struct txn *t, struct obj *o, struct slice tag) WARN_UNUSED;

/* A field of OBJ_HASH_TIMED expires then: the background thread looks at o not later. */
void txn_field_expires(struct txn *t, struct obj *o, msec_t ms);

/*
 * Between the two a command changes what it would change for anybody: what has expired goes, with effects of its own. The command's
 * words are logged if it changes more.
 */
struct txn_aside {
    size_t effects;
    bool changed;
};
struct txn_aside txn_aside_begin(const struct txn *t);
void txn_aside_end(struct txn *t, struct txn_aside before);

/*
 * A walk over the rows of a BIG object, in order or backwards. It sees the rows as they were when it was opened, so
 * the object may be changed meanwhile. Usage:
 *
 *     struct txn_cursor c;
 *     TRY(txn_elements(t, o, 0, &c));
 *     while ((e = txn_cursor_next(&c)) == OK) ... c.name, c.value ...      (borrowed until the next call)
 *     txn_cursor_close(&c);
 *     if (e != ERR_NOT_FOUND) return e;                                    (ERR_NOT_FOUND is the end)
 */
struct txn_cursor {
    struct slice name;  /* named elements, scores */
    struct slice value;
    uint32_t hash;      /* named elements */
    uint64_t index;     /* indexed elements */
    double score;       /* scores */
    struct txn *txn;    /* the rest is private */
    void *iterator;
    int kind;
    bool reverse, started;
    struct obj *o;
    const struct order *order; /* a walk in memory */
    struct sequence *sequence; /* owned by a sorted walk */
    struct order_place place;
    uint64_t version;
    struct slice last;  /* ordered: the last name, or where the walk begins */
    int placed;
    bool touching;      /* nothing lies between the last element and the place */
    struct slice queue; /* the prefix of txn_ordered_at_queue, or empty */
    uint32_t kept;      /* elements that it has brought into memory */
    size_t window;      /* the one that it walks (windows.c) */
    double from_score;  /* with `last`: where a walk by score in the store began */
    bool may_get_window; /* at that place, if it passes over many deleted rows */
};

/* From the first name whose hash is at or beyond from_hash. */
enum err txn_elements(struct txn *t, struct obj *o, uint32_t from_hash, struct txn_cursor *c) WARN_UNUSED;
/* All, sorted by `key`, and the object must not change meanwhile. Only a small collection may have another key than NULL, the hash. */
enum err txn_elements_sorted(struct txn *t, struct obj *o, void *context, sequence_key *key, struct txn_cursor *c) WARN_UNUSED;
/* All, in no order; any one (ERR_NOT_FOUND: not all are in memory), which borrows until the next call. */
enum err txn_elements_all(struct txn *t, struct obj *o, struct txn_cursor *c) WARN_UNUSED;
enum err txn_element_random(struct txn *t, struct obj *o, struct slice *name, struct slice *value) WARN_UNUSED;
bool txn_in_memory(const struct obj *o); /* all elements of it */
bool txn_has_order(const struct obj *o); /* and they are sorted there */
bool txn_is_large(const struct obj *o);  /* about a megabyte or more, as far as is known without reading it */
/* From `index` on; reverse: from `index` downwards. */
enum err txn_indexes(struct txn *t, struct obj *o, uint64_t index, bool reverse, struct txn_cursor *c) WARN_UNUSED;
/* From (score, member) on, inclusive; reverse: downwards. For a whole walk use -inf and an empty member, or +inf and
 * TXN_MEMBER_LAST when reverse. */
enum err txn_scores(struct txn *t, struct obj *o, double score, struct slice member, bool reverse,
                    struct txn_cursor *c) WARN_UNUSED;
#define TXN_MEMBER_LAST ((struct slice){NULL, SIZE_MAX}) /* behind every member of that score */

/*
 * Says that an end of the collection is being read, and that no row lies beyond (score, member) there. The rows near that end are then kept
 * in memory (score_window.h). If fewer than `rows` of them are there, some more are read now.
 */
enum err txn_scores_keep_end(struct txn *t, struct obj *o, double score, struct slice member, bool high, uint64_t rows) WARN_UNUSED;

/* From the member of a rank (0: the lowest) on; and how many members lie in front of (score, member). Both know it from
 * memory, which they may fill for it, or from counts on disk. ERR_NOT_FOUND: the set must be walked. */
enum err txn_scores_at(struct txn *t, struct obj *o, uint64_t rank, bool reverse, struct txn_cursor *c) WARN_UNUSED;
enum err txn_score_rank(struct txn *t, struct obj *o, double score, struct slice member, uint64_t *below) WARN_UNUSED;

/*
 * Streams: elements in the order of their names (engine/set/object/ordered.c), from the first at or beyond `from`; reverse: from the last
 * at or before it, downwards. `from` is borrowed until the walk is closed. What memory does not have is read from the store, and kept.
 * append: a new element, of whose row the type knows that none lies between `after` and it.
 */
enum err txn_ordered(struct txn *t, struct obj *o, struct slice from, bool reverse, struct txn_cursor *c) WARN_UNUSED;
void txn_ordered_append(struct txn *t, struct obj *o, struct slice after, struct slice name, struct slice value);
/*
 * A hint for a walk that was just opened at one end of a queue, where deleted rows pile up. The walk then reads one more row on each side,
 * so that later walks need not pass over the deleted rows again. The names of the queue's rows begin with the first `prefix_bytes` of
 * `from`. is_first: the walk goes forward, and the object has no row before `from`.
 */
void txn_ordered_at_queue(struct txn_cursor *c, size_t prefix_bytes, bool is_first);
void txn_ordered_leave_queue(struct txn_cursor *c); /* withdraws the hint: closing the walk reads no further row */
/*
 * All elements from `from` to before `to` go, with one deletion of a range in the store and no memory for those that are only there.
 * For very many: each such range slows reads until compaction has removed it. The thread must be one that may wait.
 */
void txn_ordered_drop(struct txn *t, struct obj *o, struct slice from, struct slice to);
/* An element in memory gets another value of the same size, which is not logged, and may be lost. Does nothing if it is not there. */
void txn_ordered_note(struct obj *o, struct slice name, struct slice value);

enum err txn_cursor_next(struct txn_cursor *c) WARN_UNUSED;
void txn_cursor_close(struct txn_cursor *c);

/* ---- Objects that are in no table yet ---- */

/*
 * Building a large value takes long; this does it without any slot locked:
 *
 *     txn_begin(t, NULL, 0, &options);
 *     o = txn_loose(t, key, type);        the types fill it in as an object that txn_create gave, but for strings
 *     txn_loose_end(t);                   instead of txn_commit; then txn_end. o lies beside everything
 *     ... txn_begin(t, &slot, ...);       o's value becomes that of an object that txn_create or txn_reset just gave:
 *     txn_adopt(t, mine, o);              O(1); emits nothing
 *     txn_loose_free(o);                  in any case
 */
struct obj *txn_loose(struct txn *t, struct slice key, enum obj_type type);
void txn_loose_end(struct txn *t);
void txn_adopt(struct txn *t, struct obj *o, struct obj *loose); /* both of one type */
void txn_loose_free(struct obj *loose);                         /* accepts NULL */

/* Memory for `bytes` of effects, which the next transaction of t then finds ready, and room in the journal. In none. */
void txn_effect_room(struct txn *t, size_t bytes);

/* ---- What the executor (server/run) and replay use ---- */

struct txn_options {
    msec_t now_ms;
    unsigned db;
    bool reads_clock; /* now_ms is only an estimate: the transaction reads the clock when it first needs the time, under its locks */
    bool may_wait; /* may this thread wait for the disk and for locks? */
    unsigned near; /* where it may not: so many look-ups read what the system's page cache has, some microseconds each */
    bool replay;
    bool keep_expired; /* reads hide expired keys but leave them: on replicas, while writes are paused */
    bool follow;       /* a command of the primary's stream, see txn_follow; nothing expires by the clock */
    bool timeless;     /* keys that come from another node, which says when they go: nothing expires here */
    const void *client; /* whose command it is, for who hears of changed keys (events.h); NULL: nobody's */
    bool no_touch;     /* look-ups do not count as a use of the key (CLIENT NO-TOUCH) */
    bool all_slots;    /* it locks every slot, whichever are named */
    bool roams;        /* it may lock further slots while it runs, see txn_roam */
    bool stops_writer; /* it may flush or swap databases, see txn_stop_writer. Needs may_wait */
    bool may_roam;     /* it may call txn_roam: until then its reads leave expired keys, as their removal is a change */
    bool yields;       /* it does not wait for slots that are occupied, see txn_occupy */
    bool skips_long;   /* background work that can be left for later: ERR_AGAIN if a slot is held for long (long_hold.h) */
    struct permit_options permits;
    uint32_t hash;     /* hash_name of: */
    struct slice key;  /* the key that it will look up, in the same bytes; empty: not known */
};

/* One per thread that executes commands; NULL only for lack of memory. */
struct txn *txn_new(struct set *set, uint64_t seed);
void txn_free(struct txn *t);

/*
 * Between two transactions: brings keys into memory as far as that needs no waiting, and starts the disk on the others. Keys are not
 * counted as accessed, and not expired. Adds to *out.
 */
enum { TXN_PRELOAD_MAX = 16 };
struct txn_preloaded {
    size_t named;  /* keys or elements, in memory or not */
    size_t absent; /* of them: the store was asked and does not have them */
    size_t cold;   /* of them: the disk is needed */
    size_t bytes;  /* of what was read, including rows that were too long to keep */
};
void txn_preload(struct txn *t, unsigned db, const struct slice *keys, size_t count, struct txn_preloaded *out);
/* The same for fields or members of one big collection. It waits for the key's record, which says where they are. */
void txn_preload_elements(struct txn *t, unsigned db, struct slice key, const struct slice *names, size_t count, struct txn_preloaded *out);

/*
 * Whether the page cache often lacked what this thread looked up lately. Most of its `near` look-ups then say ERR_COLD without trying,
 * unless it is gathering reads.
 */
bool txn_meets_disk(const struct txn *t);

/*
 * Locks the slots (sorted ascending, no doubles; count may be 0) and starts. Without may_wait a held lock gives
 * ERR_BUSY after a short spin and nothing is held.
 */
enum err txn_begin(struct txn *t, const slot_t *slots, size_t count, const struct txn_options *options) WARN_UNUSED;

/*
 * A transaction adds its changes to a database's totals (set_keys and its like) in one step when it commits. txn_keys_shown is DBSIZE as
 * the transaction sees it. txn_show_counts does the step now, for a command inside the transaction that reads the totals themselves.
 */
uint64_t txn_keys_shown(const struct txn *t);
void txn_show_counts(struct txn *t);

/* Whether t is between txn_begin and txn_end; and whether any transaction of the calling thread is. */
bool txn_is_open(const struct txn *t);
bool txn_open_in_this_thread(void);

/*
 * A transaction that learns only while it runs which slots it needs (a script). txn_cover locks one more slot, and txn_cover_all all
 * others, after which set_scan and set_slot_keys may be called. Only one transaction at a time may wait for a slot out of order: it has
 * the right to roam, from options.roams or from txn_roam. Whoever else waits for a slot with others locked lets go of them for it.
 *
 * ERR_BUSY: nothing was changed yet; end the transaction, and begin anew with options.roams on a thread that may wait.
 * ERR_AGAIN: it has changed something without that right, and did not get it within a second, because its owner may be waiting for
 * this transaction's slots. The transaction is intact.
 */
enum err txn_roam(struct txn *t) WARN_UNUSED;
enum err txn_cover(struct txn *t, slot_t slot) WARN_UNUSED;
enum err txn_cover_all(struct txn *t) WARN_UNUSED;
bool txn_can_restart(const struct txn *t); /* nothing was changed since txn_begin, not even by a look-up */
const slot_t *txn_slots(const struct txn *t, size_t *count); /* those that it has locked; until the next txn_cover */

/* Keeps the writer from draining until txn_end. The errors are those of txn_roam; begin anew with options.stops_writer. */
enum err txn_stop_writer(struct txn *t) WARN_UNUSED;

/*
 * FLUSHDB and SWAPDB as one of the transaction's commands: they go into its frame, so a crash keeps all of it or nothing. The
 * transaction must hold all slots and have stopped the writer. With options.follow, `command` is the command's text inside the bytes
 * that txn_follow gets later; otherwise it is not used.
 */
void txn_flush_db(struct txn *t, unsigned db, struct slice command);
void txn_swap_db(struct txn *t, unsigned a, unsigned b, struct slice command);

/*
 * Adds a command that changes no data, such as PUBLISH, to the frame for replicas. It is no change: the transaction can still restart,
 * and writes no frame if it changes nothing else.
 */
void txn_mark(struct txn *t, const struct slice *words, size_t count);

/*
 * Adds a command that has changed something outside the databases to the frame; with options.follow the stream has it already. The commit
 * calls `save` once, when the frame is durable and recovery would still repeat it. An error of `save` fails the commit.
 */
typedef enum err txn_save(void *context);
void txn_change_outside(struct txn *t, struct slice command, void *context, txn_save *save);

/*
 * Says that this transaction keeps its slots for long: `how`, from 1 up, until its end. txn_begin with options.yields then does not wait
 * for them but gives ERR_AGAIN, and txn_occupied tells what was said. Nothing was changed. A slot that is held for long (long_hold.h)
 * counts as TXN_OCCUPIES once enough clients are waiting.
 */
void txn_occupy(struct txn *t, unsigned how);
unsigned txn_occupied(const struct txn *t);
enum { TXN_OCCUPIES = 1 }; /* the least `how`: clients are to try again later */

/*
 * The end of one command of the transaction. If it changed something and emitted no effect, logs its words; `raw` is
 * the RESP array as it came (preferred when not empty), else it is built from words.
 */
void txn_command_end(struct txn *t, struct slice raw, const struct slice *words, size_t count);

/*
 * Hands the frame to the log, releases the outputs (events.h), stamps the objects, lands the rows. *end: the log position that the
 * reply must wait for (0: nothing was changed). In replay nothing is logged: the effect at `replay_lsn` is being redone.
 */
enum err txn_commit(struct txn *t, lsn_t *end) WARN_UNUSED;
void txn_replay_at(struct txn *t, lsn_t lsn);

/*
 * With options.follow, before txn_commit: the bytes of the primary's stream that this transaction is, and the database
 * that is selected behind them. The frame has exactly these bytes in the stream, also when nothing was changed; what the
 * transaction's effects are beyond that becomes local effects. stream is borrowed until txn_commit.
 */
void txn_follow(struct txn *t, struct slice stream, unsigned db);

/*
 * A wave: commands of a primary's stream, each about one slot, that several threads execute (wave.c has the drawing). Its owner has
 * begun a transaction with all their slots; a lane has a transaction of its own, and the slots that no other lane has. options of
 * both: follow, may_wait. Until txn_lane_land the lane's frames borrow the stream's bytes.
 */
size_t txn_wave_commands_max(const struct txn *w); /* the memory holds so many, even if each makes a long string */
void txn_wave_begin(struct txn *w);
/* Puts frame i of a lane into the log, when all lanes have executed all; returns its end. Frames of all lanes in the stream's order. */
lsn_t txn_wave_append(struct txn *w, struct txn *lane, size_t i);
void txn_wave_end(struct txn *w); /* when all lanes have landed; then txn_end */

void txn_lane_begin(struct txn *t, const struct txn_options *options);
/* Before the lane's first command: whether a key may be in the store only, and loading it. A failure is left to the key's command. */
bool txn_lane_lacks(const struct txn *t, slot_t slot, uint32_t hash, struct slice key);
size_t txn_lane_load(struct txn *t, slot_t slot, struct slice key); /* returns the memory that it has taken */
void txn_lane_slot(struct txn *t, slot_t slot); /* of the next command */
/* After its txn_command_end, also if it changed nothing: the next frame of this lane. As txn_follow. */
void txn_lane_frame(struct txn *t, struct slice stream, unsigned db);
bool txn_lane_is_full(const struct txn *t, size_t lanes); /* it holds its share of the memory for one transaction */
void txn_lane_land(struct txn *t); /* when all frames of the wave are in the log */
void txn_lane_end(struct txn *t);  /* after it; needs nothing of the wave any more */

/* The longest string that commands may make, bytes (proto-max-bulk-len): at first 512 MB, at most 4 GB less 64 KB. */
void set_string_max(struct set *s, uint64_t bytes);

/* Unlocks. After ERR_COLD or ERR_BUSY of a command: txn_end without txn_commit. */
void txn_end(struct txn *t);

/* ---- WATCH ---- */

/* The keys of one RDB file share a position. So positions compare only while this number stays the same. t must hold a slot. */
uint64_t txn_position_scope(const struct txn *t);

/* Watches a key of the transaction's database; its slot must be locked by t. The name is copied. */
struct key_watch *key_watch_new(struct txn *t, struct slice key);

/* ---- Replay, which has a single caller (persistence/recovery) ---- */

/* Whether the effect at lsn about this key is already in the store; the slot's lock is held by t. */
enum err set_replay_needed(struct txn *t, struct slice key, lsn_t lsn, bool *needed) WARN_UNUSED;
/*
 * The same for an effect that gives the key its whole state whatever it was before (SET without KEEPTTL, DEL): a key that
 * is not in memory is not read but taken as absent and out of date. Redoing such an effect is right even if the store
 * is ahead of it, because every later effect about the key is then redone too. Measured: a read costs 5-18 us, an effect
 * without it 1.
 */
enum err set_replay_overwrite(struct txn *t, struct slice key, lsn_t lsn, bool *needed) WARN_UNUSED;
/*
 * For loading a file (txn in replay): creates a key that the store surely does not have. ERR_EXISTS: memory has it. Its slot's counts
 * are the caller's (set_replay_count).
 */
enum err set_load_create(struct txn *t, struct slice key, enum obj_type type, struct obj **out) WARN_UNUSED;

#endif
