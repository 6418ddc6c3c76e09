/*
 * expiry.c - keys whose time has come, in memory and in the store.
 *
 * (1) A slot's next_expire_ms (memory) and cold_expire_ms (store only) are lower bounds, but for (6), and the database's expire_ms is
 *     one of all of them: what has nothing due is passed over without a lock.
 * (2) An expiry hint in the store says that a key may expire then; the key record decides. Hints are removed when they come due,
 *     after the frame that removes the key, or earlier by hint_pruner.c.
 * (3) A walk over hints begins where the last one ended (hint_ms), not among the removed ones.
 * (4) A slot is locked for some thousand cells of its table at a time, however many keys it has.
 * (5) A walk over a table finds next_expire_ms anew, so it must meet every object. It pauses only at an empty cell: removals move
 *     objects towards their home cell, and so none from beyond that cell to before it.
 * (6) After a walk a large table rests, so that walks take a small part of the time. Its keys are deleted that much later; commands do
 *     not see them meanwhile.
 * (7) A hash with expiring fields has a hint only for its earliest time. That time can advance while the object stays clean, so the
 *     writer may never write the next hint. Whoever removes a hint of such a hash writes the next one.
 */
#include "engine/set/maintain/maintain_priv.h"

#include "base/clock.h"
#include "base/log.h"
#include "engine/key/row.h"
#include "engine/set/cache/hints.h"
#include "engine/set/slot/counts.h"
#include "engine/set/txn/incomplete.h"

enum {
    EXPIRE_KEYS_MAX = 256, /* in one transaction */
    EXPIRE_CELLS_MAX = 4096,
    CELLS_PER_REST_MS = 8192, /* a walk over them takes about a tenth of that */
    DAMAGE_RETRY_MS = 60000,
    EXPIRE_FIELDS_MAX = 2000, /* of one hash, while its slot is locked */
    CLOCK_SLOTS = 16, /* visited between two looks at the clock */
};

static void bound_lower(_Atomic msec_t *bound, msec_t ms)
{
    msec_t before = atomic_load(bound);

    while (ms != 0 && (before == 0 || ms < before) && !atomic_compare_exchange_weak(bound, &before, ms))
        continue;
}

/* Removes the expired fields of o. Returns when the next field or the key itself expires; 0: never. */
static msec_t expire_fields(struct txn *t, struct obj *o, msec_t now_ms)
{
    set_expire_fields *expire = txn_account_of(t)->set->maintenance->expire_fields;
    msec_t next = 0;

    if (expire != NULL && expire(t, o, EXPIRE_FIELDS_MAX, &next) != OK) {
        log_event(LOG_WARNING, "keeper: cannot remove expired hash fields: %s", err_text());
        next = now_ms + OBJ_FIELDS_RETRY_MS;
    }
    if ((o->state & STATE_TOMB) == 0) { /* what was in the way of it may have gone without being noticed */
        struct obj_big big = obj_big_get(o);

        big.spare = (uint64_t)next;
        obj_big_set(o, &big);
    }
    return obj_due_ms(o);
}

/* ---- In memory ---- */

struct cells { /* a walk over a slot's table */
    uint32_t at, capacity;
    bool begun, done;
    bool fields; /* of a hash more are due than went at once */
    bool hints;  /* more are due than one visit takes */
};

/* Goes on by some cells. Returns how many objects are due among them. */
static size_t find_due(struct space *space, struct slot *slot, struct cells *c, msec_t now_ms, struct obj *due[EXPIRE_KEYS_MAX])
{
    const struct table *table = &slot->table;
    uint32_t i = c->at, enough = c->at + EXPIRE_CELLS_MAX;
    size_t count = 0;

    for (; i < table->capacity && c->at < enough && count < EXPIRE_KEYS_MAX; i++) {
        struct obj *o = table_at(table, i);

        if (o == NULL)
            c->at = i;
        else if (o->state & STATE_TOMB || obj_due_ms(o) == 0)
            continue;
        else if (obj_due_ms(o) <= now_ms)
            due[count++] = o;
        else
            slot_expires(space, &slot->next_expire_ms, obj_due_ms(o));
    }
    c->done = i == table->capacity;
    return count;
}

static void rest(struct slot *slot, msec_t now_ms)
{
    msec_t next_ms = atomic_load_explicit(&slot->next_expire_ms, memory_order_relaxed);
    msec_t until_ms = now_ms + slot->table.capacity / CELLS_PER_REST_MS;

    if (next_ms != 0 && next_ms < until_ms)
        atomic_store_explicit(&slot->next_expire_ms, until_ms, memory_order_relaxed);
}

/* Deletes what has expired among some cells; the slot is locked by t. */
static void expire_cells(struct txn *t, struct space *space, slot_t number, struct cells *c, msec_t now_ms)
{
    struct slot *slot = &space->slots[number];
    struct obj *due[EXPIRE_KEYS_MAX];
    size_t count;

    if (!c->begun || c->capacity != slot->table.capacity) {
        *c = (struct cells){.capacity = slot->table.capacity, .begun = true, .fields = c->fields};
        atomic_store_explicit(&slot->next_expire_ms, 0, memory_order_relaxed);
    }
    count = find_due(space, slot, c, now_ms, due);
    for (size_t k = 0; k < count; k++) {
        msec_t next = 0;

        if (due[k]->expire_ms != 0 && due[k]->expire_ms <= now_ms) {
            txn_delete(t, due[k]);
            txn_count_expired(t);
        } else if ((next = expire_fields(t, due[k], now_ms)) != 0) {
            slot_expires(space, &slot->next_expire_ms, next);
            c->fields |= next <= now_ms;
        }
    }
    if (c->done && !c->fields && c->capacity >= CELLS_PER_REST_MS)
        rest(slot, clock_ms(CLOCK_REALTIME));
}

/* ---- In the store ---- */

/*
 * Loads the key from the page cache. If that lacks it, the other keys that are due probably need the disk too: starts all their reads,
 * so that they overlap. Returns whether it did.
 */
static bool load_or_start_reads(struct txn *t, slot_t number, struct slice key, msec_t now_ms)
{
    struct slice keys[HINTS_MAX];
    struct obj *o;

    if (preload_key(t, number, key, STORE_NEAR_ONCE, &o, &(struct txn_preloaded){0}) != ERR_COLD)
        return false;
    preload_start_reads(t, number, keys, hints_due(&txn_space(t)->slots[number], now_ms, keys));
    return true;
}

/*
 * Deletes the key of a hint, or fields of it, if their time has come. *started: the reads of this visit are under way.
 * *due_ms: the time of the hint that must replace this one (7); 0: none is needed.
 */
static enum err expire_hinted(struct txn *t, slot_t number, struct slice key, bool *started, msec_t *due_ms)
{
    struct slot *slot = &txn_space(t)->slots[number];
    msec_t now_ms = txn_now(t), in_memory_ms = atomic_load_explicit(&slot->next_expire_ms, memory_order_relaxed);
    struct obj *o = NULL;
    enum err e;

    *started = *started || load_or_start_reads(t, number, key, now_ms);
    e = txn_write(t, key, OBJ_ANY, &o);
    *due_ms = 0;
    if (e == ERR_CORRUPT && incomplete_is_marked(t, key)) { /* it is not due, and must not hold up the hints after this one */
        *due_ms = table_find(&slot->table, hash_name(key), key)->expire_ms;
        return OK;
    }
    if (e == ERR_NOT_FOUND) { /* its short stay in memory is no reason to look through the table */
        atomic_store_explicit(&slot->next_expire_ms, in_memory_ms, memory_order_relaxed);
        return OK;
    }
    if (e == OK && o->type == OBJ_HASH_TIMED && obj_due_ms(o) != 0)
        *due_ms = obj_due_ms(o) <= now_ms ? expire_fields(t, o, now_ms) : obj_due_ms(o);
    return e;
}

/* Follows the hints of keys that are only in the store; the slot is locked by t. *stale: the hints, to be removed behind the commit. */
static enum err expire_cold(struct txn *t, struct space *space, slot_t number, msec_t now_ms, struct batch *stale)
{
    struct slot *slot = &space->slots[number];
    struct set *s = txn_account_of(t)->set;
    struct family *f = set_family(s, space);
    struct buf row = {0};
    struct hint hint;
    bool started = false;

    TRY(hints_begin(s, space, number, now_ms));
    while (hints_take(slot, now_ms, &hint)) {
        msec_t due_ms;
        enum err e = expire_hinted(t, number, hint.key, &started, &due_ms);

        if (e != OK) {
            buf_free(&row);
            hints_forget(s, slot);
            return e;
        }
        row_expiry(&row, number, hint.ms, hint.key);
        batch_delete(stale, f, buf_slice(&row));
        hints_uncount_one(slot);
        if (due_ms != 0) {
            row_expiry(&row, number, due_ms, hint.key);
            batch_put(stale, f, buf_slice(&row), (struct slice){0});
            slot_expires(space, &slot->next_expire_ms, due_ms);
            hints_added(space, number, due_ms);
        }
    }
    buf_free(&row);
    hints_end(s, slot);
    atomic_store_explicit(&slot->cold_expire_ms, 0, memory_order_relaxed);
    if (slot->hint_ms != NEVER_MS)
        slot_expires(space, &slot->cold_expire_ms, slot->hint_ms);
    return OK;
}

/* ---- Slots ---- */

static bool is_due(_Atomic msec_t *bound, msec_t now_ms)
{
    msec_t ms = atomic_load_explicit(bound, memory_order_relaxed);

    return ms != 0 && ms <= now_ms;
}

/* One transaction. Returns whether cells are left. */
static bool expire_some(struct set *s, struct space *space, unsigned db, slot_t number, struct cells *c, msec_t now_ms)
{
    struct txn *t = s->maintenance->keeper_txn;
    struct txn_options options = {.now_ms = now_ms, .db = db, .may_wait = true, .no_touch = true, .skips_long = true};
    struct slot *slot = &space->slots[number];
    struct batch *stale = NULL;
    enum err e = OK;
    lsn_t end;

    if (txn_begin(t, &number, 1, &options) != OK) {
        if (c->begun) /* rule (5): the walk has to begin again */
            slot_expires(space, &slot->next_expire_ms, 1);
        return false;
    }
    /* Since the cycle began, there may have been a SWAPDB, a migration of the slot, a REPLICAOF or a pause of writes. */
    if (txn_space(t) != space || atomic_load(&s->modes.still[number]) || !set_may_remove_keys(s)) {
        slot_expires(space, &slot->next_expire_ms, 1);
        txn_end(t);
        return false;
    }
    if (c->begun || is_due(&slot->next_expire_ms, now_ms))
        expire_cells(t, space, number, c, now_ms);
    else
        c->done = true;
    if (c->done && is_due(&slot->cold_expire_ms, now_ms)) {
        stale = batch_new();
        e = expire_cold(t, space, number, now_ms, stale);
        c->hints = e == OK && is_due(&slot->cold_expire_ms, now_ms);
    }
    if (e != OK)
        log_event(LOG_WARNING, "keeper: cannot remove expired keys from slot %u: %s", number, err_text());
    if (e == ERR_CORRUPT) { /* it stays so until somebody repairs the file */
        atomic_store_explicit(&slot->cold_expire_ms, 0, memory_order_relaxed);
        slot_expires(space, &slot->cold_expire_ms, now_ms + DAMAGE_RETRY_MS);
    }
    txn_command_end(t, (struct slice){0}, NULL, 0);
    if (txn_commit(t, &end) != OK)
        log_event(LOG_WARNING, "keeper: cannot commit the removal of expired keys from slot %u", number);
    if (stale != NULL && batch_count(stale) > 0 && store_write(s->store, stale) != OK)
        log_event(LOG_WARNING, "keeper: cannot read the expiry index of slot %u: %s", number, err_text());
    batch_free(stale);
    txn_end(t);
    return !c->done;
}

static bool slot_is_due(struct set *s, struct slot *slot, slot_t number, msec_t now_ms)
{
    return (is_due(&slot->next_expire_ms, now_ms) || is_due(&slot->cold_expire_ms, now_ms)) && !atomic_load(&s->modes.still[number]);
}

/* Returns whether hints are left that are due. */
static bool expire_slot(struct set *s, struct space *space, unsigned db, slot_t number, msec_t now_ms, int64_t until_us)
{
    struct slot *slot = &space->slots[number];
    struct cells c = {0};

    while (slot_is_due(s, slot, number, now_ms)) {
        c = (struct cells){0};
        while (expire_some(s, space, db, number, &c, now_ms) && !s->stopping)
            continue;
        if (!c.fields || clock_us(CLOCK_MONOTONIC) > until_us || s->stopping)
            break;
        clock_nap_ms(1); /* who waits for the slot gets it */
    }
    bound_lower(&space->expire_ms, atomic_load(&slot->next_expire_ms));
    bound_lower(&space->expire_ms, atomic_load(&slot->cold_expire_ms));
    return c.hints;
}

/* The next database that has something due; NULL: none has. */
static struct space *pick(struct set *s, struct expiry *x)
{
    msec_t now_ms = clock_ms(CLOCK_REALTIME);
    struct space *space;

    while ((space = set_space_next(s, &x->turn, &x->db)) != NULL)
        if (x->db < SET_DATABASES_MAX && is_due(&space->expire_ms, now_ms)) {
            atomic_store(&space->expire_ms, 0); /* what its slots have is added on the way */
            x->slot = 0;
            return space;
        }
    x->turn = 0;
    return NULL;
}

bool expiry_cycle(struct set *s, struct expiry *x, int64_t until_us)
{
    msec_t now_ms = 0;

    for (;;) {
        if (x->space == NULL && (x->space = pick(s, x)) == NULL) {
            if (!x->behind)
                return true;
            x->behind = false;
            continue;
        }
        for (; x->slot < SLOTS; x->slot++) {
            if (x->slot % CLOCK_SLOTS == 0 && (clock_us(CLOCK_MONOTONIC) > until_us || s->stopping))
                return false;
            if (x->slot % CLOCK_SLOTS == 0 || now_ms == 0)
                now_ms = clock_ms(CLOCK_REALTIME);
            x->behind |= expire_slot(s, x->space, x->db, (slot_t)x->slot, now_ms, until_us);
        }
        x->space = NULL;
    }
}
