/*
 * set.h - the working set: the objects in memory per slot, over the store, bounded by a budget.
 *
 * Commands reach it through transactions (txn.h). This header is for its owner (server composition), for commands
 * about the whole keyspace, and for background work. Threads: every function may be called from any thread unless it
 * says otherwise; those that iterate lock one slot at a time and may wait for the disk.
 */
#ifndef CAIRN_ENGINE_SET_SET_H
#define CAIRN_ENGINE_SET_SET_H

#include "base/buf.h"
#include "base/err.h"
#include "base/types.h"
#include "engine/set/object/obj.h"

struct set;
struct store;
struct journal;

enum { SET_DATABASES_MAX = 16384 };

struct set_options {
    struct store *store;           /* open; outlives the set */
    const struct journal *journal; /* outlives the set */
    unsigned databases;            /* 1 .. SET_DATABASES_MAX: what commands may name. Others are kept, and replayed */
    lsn_t log_first;               /* positions before it are gone from the log; 0: none */
    uint64_t budget_bytes;         /* objects in memory; may be changed at run time */
    uint64_t dirty_bytes_max;      /* drain at this much */
    uint64_t log_bytes_max;        /* drain when the log behind the floor is this long */
};

enum err set_open(const struct set_options *options, struct set **out) WARN_UNUSED;

/* Stops background threads; drains nothing by itself (set_drain before, for a clean stop). */
void set_close(struct set *s);

/*
 * The end of replay: the floor may move, the keeper (expiry, garbage) starts. Before that only replay may run. ERR_INVALID: a database
 * behind options.databases holds keys. Nothing was lost; the set is to be opened with more databases.
 */
enum err set_start(struct set *s) WARN_UNUSED;

/* ---- Keyspace ---- */

uint64_t set_keys(struct set *s, unsigned db);            /* exact, O(1), hidden ones too */
uint64_t set_expires(struct set *s, unsigned db);
msec_t set_average_ttl(struct set *s, unsigned db); /* of keys with an expiry, from samples in memory; 0: unknown */
uint64_t set_slot_keys(struct set *s, unsigned db, slot_t slot); /* exact, O(1): COUNTKEYSINSLOT */
bool set_slot_keys_soon(struct set *s, unsigned db, slot_t slot, uint64_t *out) WARN_UNUSED; /* for workers; false: the slot is busy */

/*
 * The keys of a hidden slot are there for who names them or the slot, but not for who walks over all slots: set_scan of all,
 * set_random_key, the two figures below. For slots that arrive or are being dropped while another node has them. Any
 * thread, with no slot locked.
 */
void set_hide(struct set *s, slot_t slot, bool hide);
uint64_t set_keys_shown(struct set *s, unsigned db); /* exact, O(1): DBSIZE */
uint64_t set_expires_shown(struct set *s, unsigned db);
/*
 * As set_keys_shown, but the count at a position of the log, and never from the middle of a transaction that flushes or swaps databases.
 * Call it with no slot locked. ERR_BUSY: a transaction is in the way, and the caller may not wait.
 */
enum err set_keys_committed(struct set *s, unsigned db, bool may_wait, uint64_t *out) WARN_UNUSED;

/*
 * One page of a scan. cursor: 0 starts; *next 0 is the end. Calls `each` for at least one key (unless the end is
 * reached) and about `count` of them; keys whose expiry has passed are left out. The object passed is the record
 * (type, form, count) and borrowed for the call; its value may be absent. slot: SLOTS for all that are not hidden; else
 * one page of this one, cursor and *next are hashes to begin at. Cursors over all slots are below 2^31: redis-cli's import keeps
 * them in an int.
 */
typedef void set_each(void *context, const struct obj *o);
enum err set_scan(struct set *s, unsigned db, unsigned slot, uint64_t cursor, size_t count, msec_t now_ms,
                  set_each *each, void *context, uint64_t *next) WARN_UNUSED;
uint64_t set_scan_cursor_of(struct slice key); /* of a scan over all slots that begins at this key, or just before it */

/* Any `count` keys of a slot, or all that it has; expired ones too. The same ones while nothing changes. `each` as for set_scan. */
enum err set_slot_some(struct set *s, unsigned db, slot_t slot, size_t count, set_each *each, void *context) WARN_UNUSED;

/* Any key, nearly uniform; it may have expired. ERR_NOT_FOUND if there is none. */
enum err set_random_key(struct set *s, unsigned db, uint64_t random, struct buf *key) WARN_UNUSED;

/*
 * For a database in which nearly all keys have expired: replaces *key, a result of set_random_key, with one that has not. It scans from
 * there on, at worst over all keys. ERR_NOT_FOUND if there is none.
 */
enum err set_random_live_key(struct set *s, unsigned db, uint64_t random, msec_t now_ms, struct buf *key) WARN_UNUSED;

/* A last check of a caller that has waited for all slots. It runs while they are locked. */
struct set_veto {
    bool (*forbids)(void *context);
    void *context;
};

/*
 * Empty or swap databases; *end is the log position that the reply must wait for, 0 if there was nothing in them. ERR_BUSY: the veto, which
 * may be NULL, has forbidden it.
 */
enum err set_flush_dbs(struct set *s, unsigned first, unsigned count, const struct set_veto *veto, lsn_t *end) WARN_UNUSED;
static inline enum err set_flush_db(struct set *s, unsigned db, lsn_t *end)
{
    return set_flush_dbs(s, db, 1, NULL, end);
}
enum err set_swap_db(struct set *s, unsigned a, unsigned b, const struct set_veto *veto, lsn_t *end) WARN_UNUSED;

/* Waits until no transaction is open, and calls `run` before the next one begins. */
void set_between_transactions(struct set *s, void *context, void (*run)(void *context));

/*
 * Brings what look-ups will touch into the processor's cache. A worker that has parsed several commands calls it before it executes
 * them. A hint only: nothing is changed, and a slot that is locked by somebody else is left out. held: the slots are locked on the
 * caller's behalf (a lane, txn.h). set_prefetch_lock is for who locks them for others.
 */
enum { SET_PREFETCH_MAX = 16 };
struct set_wanted {
    uint32_t hash;
    slot_t slot;
    bool writes;
};
void set_prefetch_lock(struct set *s, slot_t slot);
void set_prefetch(struct set *s, unsigned db, const struct set_wanted *keys, size_t count, bool held);

/* ---- Durability ---- */

/* Everything changed so far is in the store's SSTs and the floor is beyond it (SAVE, a clean stop, checkpoint). */
enum err set_drain(struct set *s) WARN_UNUSED;
/* The memtables become files, once no open transaction has rows in them. */
enum err set_flush_memtables(struct set *s) WARN_UNUSED;
/* For tests: the memtable of one database becomes a file, as if a crash had interrupted the flush of all. */
enum err set_flush_memtable(struct set *s, unsigned db) WARN_UNUSED;

/* Log positions below this are in persisted SSTs of every family: the log may be cut there. */
lsn_t set_floor(struct set *s);

/*
 * Changes should wait now, because the disk cannot follow. A thread that may wait does so when it ends its transaction; one that serves
 * readers too leaves what may write to such a thread.
 */
bool set_pressed(struct set *s);

/* ---- Replay (single caller; see persistence/recovery) ---- */

/* Whether the effect at lsn about this key is already in the store; the slot's lock is held by t. */
struct txn;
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
/* Counts: the deltas of an effect, applied when they are beyond the slot's saved count row. */
void set_replay_count(struct set *s, unsigned db, slot_t slot, lsn_t lsn, int64_t keys, int64_t expires);
/* Effects at or behind this position may be missing in the store's database; the least of all databases. */
lsn_t set_replay_floor(struct set *s, unsigned db);
/* Tells how far replay has come, before the effect at lsn is counted or applied: the floor never passes it. */
void set_replay_position(struct set *s, lsn_t lsn);
/* Redoes FLUSHDB of db (kind JOURNAL_FLUSH) or SWAPDB of db and other (JOURNAL_SWAP), unless the store has it. */
enum err set_replay_range(struct set *s, unsigned kind, unsigned db, unsigned other, lsn_t lsn) WARN_UNUSED;

/* ---- Figures ---- */

struct set_figures {
    uint64_t bytes, dirty_bytes, objects, budget_bytes;
    uint64_t hits, misses, loads, evictions, expired, drains, drained_objects, drain_ingests, drain_batches, hints_pruned;
    uint64_t garbage_keys; /* deleted, but their elements are still in the store */
    uint64_t freed_later;        /* large values whose memory or rows were left to be freed after the command */
    uint64_t index_bytes;        /* of the indexes of cold keys (key_index.h); not part of bytes or budget_bytes */
    uint64_t index_hits, index_misses; /* overwrites of cold keys that needed no read; look-ups for one that found no entry */
    bool index_building;
    uint64_t stalls;             /* ms that changes waited for the writer */
    uint64_t delay_us, delayed;  /* of each change, because compaction is behind; and how many had to wait */
};
void set_figures(struct set *s, struct set_figures *out);

/* The number of threads on which commands of clients may wait. Only a part of them is used to wait for long commands. */
void set_client_threads(struct set *s, unsigned count);

/*
 * Around a client's command that calls set_scan or the like, on a thread that may wait. False: so many of them are waiting for slots that
 * further ones would use up the threads, and the client has to try again later.
 */
bool set_walk_begin(struct set *s) WARN_UNUSED;
void set_walk_end(struct set *s);

/*
 * It does not wait for the slot, so it may see a part of a running transaction.
 * commands: of clients, about keys of this slot alone; since the database was last emptied, modulo 2^32.
 */
struct set_slot_figures {
    uint64_t keys, commands;
};
void set_slot_figures(struct set *s, unsigned db, slot_t slot, struct set_slot_figures *out);
/* What the objects of a slot that are in memory take there. Looks at each of them, or repeats its last result if the slot is busy. */
uint64_t set_slot_memory_bytes(struct set *s, unsigned db, slot_t slot);
/* For slots from `first` on, what they take on disk: an estimate, without what is in memory only. Reads indexes of files. */
void set_slot_disk_bytes(struct set *s, unsigned db, slot_t first, size_t count, uint64_t *bytes);

/* Any thread. If objects take more, they are evicted in the background. */
void set_budget(struct set *s, uint64_t budget_bytes);

/* About how much memory the tables of slots take in all databases but the largest. It does not come from the allocator. */
uint64_t set_further_databases_bytes(struct set *s);

/* About how much memory the writer will allocate at once for its next pass, beyond what it holds already. */
uint64_t set_writer_needs(struct set *s);

/*
 * While this is on, objects and elements are evicted by their place in memory and not by their use. That empties whole pages, which the
 * allocator can give to objects of another size or to the system. It does not change how much is evicted.
 */
void set_evict_by_region(struct set *s, bool on);

/*
 * Following a primary: nothing is removed because of its time, and the journal gets only what transactions with
 * options.follow and the two calls below give it. When following begins, set_follow waits for the transactions under way.
 * When it ends, the caller has stopped the stream, and set_follow does not wait: a long read must not hold up a failover.
 */
void set_follow(struct set *s, bool follow);
bool set_is_following(struct set *s); /* it cannot become true while the caller holds a slot */

/* FLUSHDB or FLUSHALL of a primary's stream: databases first .. first + count - 1 are emptied. stream: the bytes; db:
 * selected behind them. */
enum err set_follow_flush(struct set *s, unsigned first, unsigned count, struct slice stream, unsigned db, lsn_t *end);
/* SWAPDB a b of a primary's stream. */
enum err set_follow_swap(struct set *s, unsigned a, unsigned b, struct slice stream, unsigned db, lsn_t *end);

/*
 * How fields of OBJ_HASH_TIMED go, which only the type knows; before set_start. Removes at most `most` whose time has come, with effects
 * and events. *next: when there is more to do, 0: never. o may be gone then.
 */
typedef enum err set_expire_fields(struct txn *t, struct obj *o, size_t most, msec_t *next);
void set_on_fields(struct set *s, set_expire_fields *expire);

/* Active expiry on or off (DEBUG SET-ACTIVE-EXPIRE, replicas). */
void set_expire_enable(struct set *s, bool enable);

/* While the commands of an append-only file run, nothing expires or is evicted: a later command may extend a TTL or add to a key. */
void set_importing(struct set *s, bool importing);

/* Until then (clock_steady_ms) no key is removed by active expiry or eviction (CLIENT PAUSE). */
void set_expire_hold(struct set *s, msec_t until_ms);

/*
 * While a slot is still, no key of it is removed because of its time: reads hide what has expired and leave it. For slots on
 * their way to or from another node. Transactions that began before may still remove some.
 */
void set_still(struct set *s, slot_t slot, bool still);

/* The longest string that commands may make, bytes (proto-max-bulk-len): at first 512 MB, at most 4 GB less 64 KB. */
void set_string_max(struct set *s, uint64_t bytes);

/* Drops every clean object from memory (DEBUG): the next look-ups read the store. */
void set_evict_all(struct set *s);

#endif
