/*
 * keyspace.h - the keys of whole databases and slots: their counts, walks over them, and whether they may expire.
 *
 * Any thread may call these functions. Those that iterate lock one slot at a time and may wait for the disk.
 */
#ifndef CAIRN_ENGINE_SET_SLOT_KEYSPACE_H
#define CAIRN_ENGINE_SET_SLOT_KEYSPACE_H

#include "base/err.h"
#include "engine/set/object/obj.h"

struct set;

enum { SET_DATABASES_MAX = 16384 };

uint64_t set_keys(struct set *s, unsigned db); /* exact, O(1), hidden ones too */
uint64_t set_expires(struct set *s, unsigned db);
msec_t set_average_ttl(struct set *s, unsigned db);              /* of keys with an expiry, from samples in memory; 0: unknown */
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
enum err set_scan(struct set *s, unsigned db, unsigned slot, uint64_t cursor, size_t count, msec_t now_ms, set_each *each, void *context,
                  uint64_t *next) WARN_UNUSED;
uint64_t set_scan_cursor_of(struct slice key); /* of a scan over all slots that begins at this key, or just before it */

/* Any `count` keys of a slot, or all that it has; expired ones too. The same ones while nothing changes. `each` as for set_scan. */
enum err set_slot_some(struct set *s, unsigned db, slot_t slot, size_t count, set_each *each, void *context) WARN_UNUSED;

/* About how much memory the tables of slots take in all databases but the largest. It does not come from the allocator. */
uint64_t set_further_databases_bytes(struct set *s);

bool set_is_following(struct set *s); /* it cannot become true while the caller holds a slot */

/* While the commands of an append-only file run, nothing expires or is evicted: a later command may extend a TTL or add to a key. */
void set_importing(struct set *s, bool importing);

/* Until then (clock_steady_ms) no key is removed by active expiry or eviction (CLIENT PAUSE). */
void set_expire_hold(struct set *s, msec_t until_ms);

/*
 * While a slot is still, no key of it is removed because of its time: reads hide what has expired and leave it. For slots on
 * their way to or from another node. Transactions that began before may still remove some.
 */
void set_still(struct set *s, slot_t slot, bool still);

/* ---- Recovery ---- */

/* Log positions below this are in persisted SSTs of every family: the log may be cut there. */
lsn_t set_floor(struct set *s);

/* Counts: the deltas of an effect, applied when they are beyond the slot's saved count row. */
void set_replay_count(struct set *s, unsigned db, slot_t slot, lsn_t lsn, int64_t keys, int64_t expires);
/* Effects at or behind this position may be missing in the store's database; the least of all databases. */
lsn_t set_replay_floor(struct set *s, unsigned db);
/* Tells how far replay has come, before the effect at lsn is counted or applied: the floor never passes it. */
void set_replay_position(struct set *s, lsn_t lsn);

#endif
