/*
 * counts.c - how many keys, and keys with an expiry, each slot has: exact after any crash.
 *
 * A count row holds (keys, expires, position): the counts with every effect up to that position. Replay adds the
 * deltas of later effects only, once a position: of local effects, which share one, the slot's first carries all (commit.c).
 * Every floor row travels with all unsaved count rows of its family.
 */
#include "engine/set/slot/counts.h"

#include <sched.h>

#include "base/clock.h"
#include "engine/key/row.h"

enum { COUNT_ROW_BYTES = 24, READ_SPINS = 2000 };

/* ---- What is shown ---- */

static void hide(struct space *space, const struct slot *slot, bool hide)
{
    atomic_fetch_add(&space->hidden_keys, hide ? slot->keys : -slot->keys);
    atomic_fetch_add(&space->hidden_expires, hide ? slot->expires : -slot->expires);
}

void set_hide(struct set *s, slot_t number, bool hidden)
{
    struct space *space;

    if (!slot_lock_or_give_way(s, number, true)) { /* the cluster bus is silent while its thread waits here */
        recall_begin(s);
        (void)!slot_lock_or_give_way(s, number, false);
        recall_end(s);
    }
    if (atomic_load(&s->modes.hidden[number]) != hidden) {
        atomic_store(&s->modes.hidden[number], hidden);
        atomic_fetch_add(&s->modes.hidden_count, hidden ? 1u : -1u);
        for (unsigned i = 0, db; (space = set_space_next(s, &i, &db)) != NULL;)
            hide(space, &space->slots[number], hidden);
    }
    lock_table_unlock(&s->locks, number);
}

void set_count(struct set *s, struct space *space, slot_t number, int64_t keys, int64_t expires)
{
    struct slot *slot = &space->slots[number];

    space_add_keys(space, number, keys);
    slot->cold_hash_min = 0; /* keys may have reached the store without passing through the table */
    slot->expires += (uint64_t)expires;
    atomic_fetch_add_explicit(&space->keys, (uint64_t)keys, memory_order_relaxed);
    if (expires != 0)
        atomic_fetch_add_explicit(&space->expires, (uint64_t)expires, memory_order_relaxed);
    if (atomic_load_explicit(&s->modes.hidden_count, memory_order_relaxed) > 0 &&
        atomic_load_explicit(&s->modes.hidden[number], memory_order_relaxed)) {
        atomic_fetch_add(&space->hidden_keys, (uint64_t)keys);
        atomic_fetch_add(&space->hidden_expires, (uint64_t)expires);
    }
}

/* As set_keys_shown, at a position of the log. False: a transaction is being logged, and the caller may not wait. */
static bool counts_read(struct set *s, unsigned db, bool may_wait, uint64_t *out)
{
    struct space *space = db < DATABASES_ALL ? set_space(s, db) : NULL;
    bool quiet;

    *out = 0;
    if (space == NULL)
        return true;
    atomic_fetch_add(&space->count_readers, 1);
    for (unsigned spins = 0; !(quiet = atomic_load(&space->count_writers) == 0) && (may_wait || spins < READ_SPINS); spins++)
        if (spins >= READ_SPINS)
            sched_yield();
    *out = set_keys_shown(s, db) - atomic_load(&space->uncommitted_keys);
    atomic_fetch_sub(&space->count_readers, 1);
    return quiet;
}

enum err set_keys_committed(struct set *s, unsigned db, bool may_wait, uint64_t *out)
{
    for (;; clock_nap_ms(1)) {
        unsigned before = atomic_load(&s->databases.replacing);
        uint64_t keys;

        if (before % 2 == 0 && counts_read(s, db, may_wait, &keys) && atomic_load(&s->databases.replacing) == before) {
            *out = keys;
            return OK;
        }
        if (!may_wait)
            return ERR_BUSY;
    }
}

uint64_t set_keys(struct set *s, unsigned db)
{
    struct space *space = db < DATABASES_ALL ? set_space(s, db) : NULL;

    return space != NULL ? atomic_load(&space->keys) : 0;
}

uint64_t set_expires(struct set *s, unsigned db)
{
    struct space *space = db < DATABASES_ALL ? set_space(s, db) : NULL;

    return space != NULL ? atomic_load(&space->expires) : 0;
}

msec_t set_average_ttl(struct set *s, unsigned db)
{
    struct space *space = db < DATABASES_ALL ? set_space(s, db) : NULL;

    return space != NULL && atomic_load(&space->expires) > 0 ? atomic_load(&space->average_ttl_ms) : 0;
}

uint64_t set_slot_keys(struct set *s, unsigned db, slot_t slot)
{
    struct space *space = set_space(s, db);
    uint64_t keys;

    if (space == NULL)
        return 0;
    slot_visit(s, slot);
    keys = space->slots[slot].keys;
    slot_leave(s, slot);
    return keys;
}

bool set_slot_keys_soon(struct set *s, unsigned db, slot_t slot, uint64_t *out)
{
    const struct space *space = set_space(s, db);

    if (!slot_visit_within(s, slot, 0))
        return false;
    *out = space != NULL ? space->slots[slot].keys : 0;
    slot_leave(s, slot);
    return true;
}

/* Two counters that change one after the other. */
static uint64_t shown(uint64_t all, uint64_t hidden)
{
    return hidden < all ? all - hidden : 0;
}

uint64_t set_keys_shown(struct set *s, unsigned db)
{
    struct space *space = db < DATABASES_ALL ? set_space(s, db) : NULL;

    return space != NULL ? shown(atomic_load(&space->keys), atomic_load(&space->hidden_keys)) : 0;
}

uint64_t set_expires_shown(struct set *s, unsigned db)
{
    struct space *space = db < DATABASES_ALL ? set_space(s, db) : NULL;

    return space != NULL ? shown(atomic_load(&space->expires), atomic_load(&space->hidden_expires)) : 0;
}

/* ---- Expiry hints ---- */

void hints_count(struct space *space, slot_t number, uint64_t more)
{
    uint64_t count = atomic_load_explicit(&space->slots[number].hint_count, memory_order_relaxed) + more;

    atomic_store_explicit(&space->slots[number].hint_count, count < HINTS_UNKNOWN ? (uint32_t)count : HINTS_UNKNOWN, memory_order_relaxed);
    slot_bits_set(&space->hinted, number);
}

void hints_uncount_one(struct slot *slot)
{
    uint32_t count = atomic_load_explicit(&slot->hint_count, memory_order_relaxed);

    atomic_store_explicit(&slot->hint_count, count - (count > 0), memory_order_relaxed);
}

/* ---- Rows ---- */

void counts_row(struct buf *key, slot_t slot)
{
    row_node(key, "count", slot);
}

void counts_encode(struct buf *out, const struct slot *slot, lsn_t at)
{
    uint64_t words[3] = {slot->keys, slot->expires, at};

    buf_clear(out);
    buf_append(out, words, sizeof words);
}

/* Whether some of these keys may have to be removed in time. No count says which slots have hashes whose fields expire. */
static bool may_expire(const struct set *s, int64_t keys, int64_t expires)
{
    return expires > 0 || (keys > 0 && store_format(s->store) >= STORE_FORMAT_TIMED);
}

enum err counts_load(struct set *s, unsigned db)
{
    struct space *space = set_space(s, db);
    struct family *f = set_family(s, space);
    struct buf lower = {0}, upper = {0};
    struct cursor *c = NULL;
    enum err e;

    counts_row(&lower, 0);
    counts_row(&upper, SLOTS - 1);
    row_successor(&upper);
    if ((e = cursor_open(s->store, f, STORE_DISK, buf_slice(&lower), buf_slice(&upper), &c)) != OK)
        goto done;
    for (cursor_first(c); cursor_valid(c); cursor_next(c)) {
        struct slice key = cursor_key(c), value = cursor_value(c);
        uint64_t words[3];
        uint32_t number;
        struct slot *slot;

        memcpy(&number, key.data + key.size - 4, 4);
        number = __builtin_bswap32(number);
        if (number >= SLOTS || value.size != COUNT_ROW_BYTES) {
            e = err_set(ERR_CORRUPT, "database %u: bad count row", db);
            goto done;
        }
        memcpy(words, value.data, sizeof words);
        slot = &space->slots[number];
        slot->keys = words[0];
        slot_bits_set(&space->populated, (slot_t)number);
        slot->expires = words[1];
        slot->counts_at = words[2];
        if (may_expire(s, (int64_t)slot->keys, (int64_t)slot->expires)) {
            slot_expires(space, &slot->cold_expire_ms, 1); /* unknown: the keeper looks */
            hints_count(space, (slot_t)number, HINTS_UNKNOWN);
        }
        atomic_fetch_add(&space->keys, slot->keys);
        atomic_fetch_add(&space->expires, slot->expires);
        lock_table_lock(&s->locks, number);
        if (atomic_load(&s->modes.hidden[number]))
            hide(space, slot, true);
        lock_table_unlock(&s->locks, number);
    }
    e = cursor_end(c);
done:
    cursor_close(c);
    buf_free(&lower);
    buf_free(&upper);
    return e;
}

void set_replay_count(struct set *s, unsigned db, slot_t number, lsn_t lsn, int64_t keys, int64_t expires)
{
    struct space *space = set_space_make(s, db);
    struct slot *slot = &space->slots[number];

    lock_table_lock(&s->locks, number);
    if (lsn > slot->counts_at && lsn > space->counts_at) {
        set_count(s, space, number, keys, expires);
        if (may_expire(s, keys, expires))
            slot_expires(space, &slot->cold_expire_ms, 1);
        if (slot->counts_since == 0)
            slot->counts_since = lsn;
        slot_changed(space, number);
        slot->counts_at = lsn;
    }
    lock_table_unlock(&s->locks, number);
}
