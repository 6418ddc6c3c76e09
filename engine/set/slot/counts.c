/*
 * counts.c - how many keys, and keys with an expiry, each slot has: exact after any crash.
 *
 * A count row holds (keys, expires, position): the counts with every effect up to that position. Replay adds the
 * deltas of later effects only, once a position: of local effects, which share one, the slot's first carries all (commit.c).
 * Every floor row travels with all unsaved count rows of its family.
 */
#include "engine/set/slot/counts.h"

#include <sched.h>

#include "base/check.h"
#include "engine/key/row.h"
#include "engine/set/cache/hints.h"
#include "engine/set/txn/recall.h"
#include "engine/set/txn/txn_priv.h"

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
    if (atomic_load(&s->hidden[number]) != hidden) {
        atomic_store(&s->hidden[number], hidden);
        atomic_fetch_add(&s->hidden_count, hidden ? 1u : -1u);
        for (unsigned i = 0, db; (space = set_space_next(s, &i, &db)) != NULL;)
            hide(space, &space->slots[number], hidden);
    }
    pthread_mutex_unlock(&s->locks[number]);
}

void set_count(struct set *s, struct space *space, slot_t number, int64_t keys, int64_t expires)
{
    struct slot *slot = &space->slots[number];

    slot_add_keys(slot, keys);
    slot->expires += (uint64_t)expires;
    atomic_fetch_add_explicit(&space->keys, (uint64_t)keys, memory_order_relaxed);
    if (expires != 0)
        atomic_fetch_add_explicit(&space->expires, (uint64_t)expires, memory_order_relaxed);
    if (atomic_load_explicit(&s->hidden_count, memory_order_relaxed) > 0 &&
        atomic_load_explicit(&s->hidden[number], memory_order_relaxed)) {
        atomic_fetch_add(&space->hidden_keys, (uint64_t)keys);
        atomic_fetch_add(&space->hidden_expires, (uint64_t)expires);
    }
}

/* DBSIZE locks nothing. It must not see the key that a RENAME has created before the other one is deleted. */
void txn_count(struct txn *t, struct space *space, slot_t number, int keys, int expires)
{
    if (atomic_load_explicit(&t->set->hidden_count, memory_order_relaxed) > 0 && atomic_load(&t->set->hidden[number])) {
        set_count(t->set, space, number, keys, expires);
        return;
    }
    if (t->unshown.space != space)
        txn_show_counts(t);
    slot_add_keys(&space->slots[number], keys);
    space->slots[number].expires += (uint64_t)(int64_t)expires;
    t->unshown.space = space;
    t->unshown.keys += keys;
    t->unshown.expires += expires;
}

static void add_to_totals(struct txn *t)
{
    if (t->unshown.keys != 0)
        atomic_fetch_add_explicit(&t->unshown.space->keys, (uint64_t)t->unshown.keys, memory_order_relaxed);
    if (t->unshown.expires != 0)
        atomic_fetch_add_explicit(&t->unshown.space->expires, (uint64_t)t->unshown.expires, memory_order_relaxed);
    t->unshown.space = NULL;
    t->unshown.keys = t->unshown.expires = 0;
}

/*
 * Transactions of different slots could add to the count in another order than the log's, and DBSIZE would then report a number that the
 * database had at no position. Writers do not exclude each other. Readers go first, since they take only a moment.
 */
void txn_counts_begin(struct txn *t)
{
    struct space *space = t->unshown.space;

    for (;;) {
        atomic_fetch_add(&space->count_writers, 1);
        if (atomic_load(&space->count_readers) == 0)
            return;
        atomic_fetch_sub(&space->count_writers, 1);
        while (atomic_load(&space->count_readers) != 0)
            sched_yield();
    }
}

void txn_counts_end(struct txn *t)
{
    struct space *space = t->unshown.space;

    add_to_totals(t);
    atomic_fetch_sub(&space->count_writers, 1);
}

/* An element of txn.uncommitted. */
struct uncommitted {
    struct space *space;
    uint64_t keys;
};

static struct uncommitted *uncommitted_in(struct txn *t, struct space *space)
{
    for (size_t at = 0;; at += sizeof(struct uncommitted)) {
        struct uncommitted *u;

        if (at == t->uncommitted.size)
            buf_append(&t->uncommitted, &(struct uncommitted){.space = space}, sizeof *u);
        u = (void *)(t->uncommitted.data + at);
        if (u->space == space)
            return u;
    }
}

void txn_show_counts(struct txn *t)
{
    if (t->unshown.keys == 0) {
        add_to_totals(t);
        return;
    }
    uncommitted_in(t, t->unshown.space)->keys += (uint64_t)t->unshown.keys;
    txn_counts_begin(t);
    atomic_fetch_add(&t->unshown.space->uncommitted_keys, (uint64_t)t->unshown.keys);
    txn_counts_end(t);
}

void txn_counts_settle(struct txn *t)
{
    const struct uncommitted *all = (const void *)t->uncommitted.data;

    add_to_totals(t);
    for (size_t i = 0; i < t->uncommitted.size / sizeof *all; i++)
        atomic_fetch_sub(&all[i].space->uncommitted_keys, all[i].keys);
    if (all != NULL)
        buf_free(&t->uncommitted);
}

bool counts_read(struct set *s, unsigned db, bool may_wait, uint64_t *out)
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

uint64_t txn_keys_shown(const struct txn *t)
{
    return set_keys_shown(t->set, t->db) + (t->unshown.space == t->space ? (uint64_t)t->unshown.keys : 0);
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
        slot->expires = words[1];
        slot->counts_at = words[2];
        if (may_expire(s, (int64_t)slot->keys, (int64_t)slot->expires)) {
            slot_expires(space, &slot->cold_expire_ms, 1); /* unknown: the keeper looks */
            hints_count(space, (slot_t)number, HINTS_UNKNOWN);
        }
        atomic_fetch_add(&space->keys, slot->keys);
        atomic_fetch_add(&space->expires, slot->expires);
        pthread_mutex_lock(&s->locks[number]);
        if (atomic_load(&s->hidden[number]))
            hide(space, slot, true);
        pthread_mutex_unlock(&s->locks[number]);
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

    pthread_mutex_lock(&s->locks[number]);
    if (lsn > slot->counts_at && lsn > space->counts_at) {
        set_count(s, space, number, keys, expires);
        if (may_expire(s, keys, expires))
            slot_expires(space, &slot->cold_expire_ms, 1);
        if (slot->counts_since == 0)
            slot->counts_since = lsn;
        slot_changed(space, number);
        slot->counts_at = lsn;
    }
    pthread_mutex_unlock(&s->locks[number]);
}
