/*
 * txn.c - one command or one EXEC: its slots' locks, and look-ups. What it changes is in change.c, its end in commit.c.
 *
 * What is changed in memory before the commit is seen by nobody: the slots are locked until txn_end.
 */
#include "engine/set/txn/txn_priv.h"

#include "base/check.h"
#include "base/clock.h"
#include "engine/set/cache/key_index.h"
#include "engine/set/cache/weight.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/set/txn/incomplete.h"
#include "engine/set/txn/overwrite.h"
#include "engine/set/txn/rename_priv.h"
#include "engine/set/txn/work_budget.h"

#include <stdlib.h>

static thread_local unsigned open_here; /* transactions of this thread between txn_begin and txn_end */

const size_t TXNS_BYTES = sizeof(struct txns);

void txns_init(struct set *s)
{
    atomic_init(&txns_of(s)->string_bytes_max, UINT64_C(512) << 20);
    pthread_mutex_init(&txns_of(s)->roam, NULL);
    pthread_mutex_init(&txns_of(s)->release, NULL);
    permits_init(&txns_of(s)->permits);
}

struct txns_figures txns_figures(struct set *s)
{
    return (struct txns_figures){.expired = txns_of(s)->expired, .freed_later = txns_of(s)->freed_later};
}

struct txn *txn_new(struct set *set, uint64_t seed)
{
    struct txn *t = calloc(1, sizeof *t);

    if (t == NULL)
        return NULL;
    t->set = set;
    rng_seed(&t->rng, seed);
    t->batch = batch_new();
    account_open(&t->account, set);
    return t;
}

void txn_free(struct txn *t)
{
    if (t == NULL)
        return;
    account_close(&t->account);
    store_value_free(&t->value);
    batch_free(t->batch);
    buf_free(&t->effects.text);
    buf_free(&t->effects.translated);
    buf_free(&t->memory.passing);
    buf_free(&t->row);
    buf_free(&t->row2);
    buf_free(&t->record);
    free(t->locks.slots);
    buf_free(&t->changes.touched_bytes);
    events_free(t);
    buf_free(&t->effects.storage);
    free(t->changes.garbage);
    free(t->changes.dropped);
    free(t->lane.frames);
    free(t->replacements.list);
    free(t);
}

/* ---- Begin, end ---- */

void txn_start(struct txn *t, const struct txn_options *options)
{
    t->options = *options;
    if (atomic_load_explicit(&t->set->modes.following, memory_order_relaxed)) /* the primary says when a key goes */
        t->options.keep_expired = true;
    t->effects.stream = (struct slice){0};
    t->changed = t->command_changed = t->loaded_late = t->locks.lent = t->memory.is_surplus = t->locks.recalled = false;
    t->changes.touched_count = t->changes.unbound = t->effects.count = t->effects.of_command = 0;
    t->lane.frame_effects = t->lane.frame_touched = t->lane.frame_count = 0;
    t->effects.text.size = t->effects.translated.size = 0;
    t->replay_lsn = 0;
    t->work_ns = 0;
    t->size_hint = t->effects.marks = 0;
    t->effects.cause = CAUSE_CLIENT;
    t->memory.loaded_bytes = t->memory.passing.size = t->memory.changed_bytes = t->memory.changed_count = t->memory.held_bytes =
        t->memory.long_read_bytes = t->memory.frame_bytes = 0;
    t->memory.value_growth = 0;
    t->memory.longest_changed = t->memory.claimed_bytes = 0;
    t->memory.passing_bytes_max = UINT64_MAX;
    t->memory.early_at_bytes = TXN_WORK_BYTES_MIN;
    t->memory.permit_wanted = PERMIT_NONE;
    t->listens = 0;
    t->events.rule = NULL;
    txn_refresh_string_max(t);
    txn_select(t, options->db);
}

enum err txn_begin(struct txn *t, const slot_t *slots, size_t count, const struct txn_options *options)
{
    struct set *s = t->set;

    TRY(locks_take(t, slots, count, options));
    t->open = true;
    open_here++;
    txn_start(t, options);
    for (size_t i = 0; i < t->locks.slot_count && atomic_load_explicit(&s->modes.still_count, memory_order_relaxed) > 0; i++)
        if (atomic_load_explicit(&s->modes.still[t->locks.slots[i]], memory_order_relaxed))
            t->options.keep_expired = true;
    return OK;
}

bool txn_is_open(const struct txn *t)
{
    return t->open;
}

bool txn_open_in_this_thread(void)
{
    return open_here > 0;
}

void txn_leave(struct txn *t)
{
    while (t->changes.dropped_count > 0)
        elements_drop(t->changes.dropped[--t->changes.dropped_count]);
    if (t->value.bytes.data != NULL || t->value.pin != NULL)
        store_value_free(&t->value);
    if (batch_count(t->batch) > 0) /* an aborted command */
        batch_reset_small(t->batch);
    t->changes.garbage_count = t->effects.count = 0;
    if (__builtin_expect(t->changes.renames, 0)) { /* it did not commit */
        buf_free(&t->changes.replaced);
        buf_free(&t->changes.transfers);
    }
    t->changes.renames = false;
    t->changes.touched_count = t->changes.unbound = t->memory.passing.size = 0;
    buf_reset_small(&t->changes.touched_bytes);
    buf_reset_small(&t->effects.storage);
    buf_reset_small(&t->effects.text);
    buf_reset_small(&t->effects.translated);
    if (__builtin_expect(t->events.count > 0, 0))
        events_clear(t);
    txn_evict(t);
}

/* An edit of a JSON document logs little, but the whole document must be written. Only claimed_bytes shows its size. */
static size_t written_bytes(const struct txn *t)
{
    size_t bytes = t->memory.frame_bytes > t->memory.changed_bytes ? t->memory.frame_bytes : t->memory.changed_bytes;

    return bytes > t->memory.claimed_bytes ? bytes : t->memory.claimed_bytes;
}

void txn_end(struct txn *t)
{
    check(!t->locks.gate_held && !t->locks.lent && t->replacements.count == 0);
    if (__builtin_expect(t->changes.unshown.space != NULL || t->changes.uncommitted.size > 0, 0)) /* it did not commit */
        txn_counts_settle(t);
    open_here -= t->open;
    t->open = false;
    locks_release(t);
    txn_leave(t);
    if (__builtin_expect(t->memory.permit != PERMIT_NONE, 0))
        permit_release(t);
    if (t->changed)
        pressure_wait(&t->account,
                      &(struct finished_write){written_bytes(t), t->memory.changed_count, t->options.may_wait, t->options.follow});
}

void txn_select(struct txn *t, unsigned db)
{
    check(db < DATABASES_ALL);
    t->db = db;
    t->space = set_space(t->set, db);
    if (__builtin_expect(t->listens != atomic_load_explicit(&txns_of(t->set)->listens, memory_order_relaxed), 0))
        events_listen(t);
}

struct account *txn_account_of(struct txn *t)
{
    return &t->account;
}

struct space *txn_space(const struct txn *t)
{
    return t->space;
}

unsigned txn_db(const struct txn *t)
{
    return t->db;
}

uint64_t txn_database_epoch(const struct txn *t)
{
    return (uint64_t)atomic_load(&t->set->modes.role_changes) << 32 | set_uid(t->set, t->db);
}

/* Most commands never ask, and so never pay for the clock. Remembering the answer does not change what the caller sees of t. */
msec_t txn_now(const struct txn *t)
{
    if (t->options.reads_clock) {
        struct txn_options *options = (struct txn_options *)&t->options;

        options->now_ms = clock_ms(CLOCK_REALTIME);
        options->reads_clock = false;
    }
    return t->options.now_ms;
}

struct rng *txn_rng(struct txn *t)
{
    return &t->rng;
}

bool txn_is_replay(const struct txn *t)
{
    return t->options.replay || t->options.follow || t->options.timeless;
}

bool txn_has_changes(const struct txn *t)
{
    return t->command_changed;
}

bool txn_has_unlogged_changes(const struct txn *t)
{
    return t->changes.unbound < t->changes.touched_count;
}

bool txn_can_restart(const struct txn *t)
{
    return !t->changed;
}

bool txn_may_wait(const struct txn *t)
{
    return t->options.may_wait || t->changed;
}

/*
 * A look-up that finds the page cache lacking is made twice, and its first try starts the disk on the worker's time. Where more than a
 * quarter end so, only one in NEAR_PROBE is still tried here, to notice when that changes.
 */
enum { NEAR_ALL = 1 << 10, NEAR_MEMORY = 32, NEAR_PROBE = 128 };

bool txn_meets_disk(const struct txn *t)
{
    return t->near_failed > NEAR_ALL / 4;
}

enum err lookup_tier(struct txn *t, bool once, enum store_tier *out)
{
    TRY(work_charge(t, WORK_ROW, 1));
    if (txn_may_wait(t)) {
        *out = once ? STORE_DISK_ONCE : STORE_DISK;
    } else if (t->options.near == 0) {
        *out = STORE_CACHED;
    } else if (txn_meets_disk(t) && !store_is_gathering() && ++t->near_skipped % NEAR_PROBE != 0) {
        return ERR_COLD;
    } else {
        t->options.near--;
        *out = once ? STORE_NEAR_ONCE : STORE_NEAR;
    }
    return OK;
}

enum err lookup_ended(struct txn *t, enum store_tier tier, enum err e)
{
    if (tier == STORE_NEAR || tier == STORE_NEAR_ONCE)
        t->near_failed += ((e == ERR_COLD ? NEAR_ALL : 0) - t->near_failed) / NEAR_MEMORY;
    return e;
}

void set_string_max(struct set *s, uint64_t bytes)
{
    const uint64_t most = UINT32_MAX - (64 << 10); /* an effect's text has a length of 32 bits */

    atomic_store(&txns_of(s)->string_bytes_max, bytes < most ? bytes : most);
}

uint64_t txn_string_max(const struct txn *t)
{
    return t->string_bytes_max;
}

void txn_refresh_string_max(struct txn *t)
{
    t->string_bytes_max = atomic_load_explicit(&txns_of(t->set)->string_bytes_max, memory_order_relaxed);
}

void txn_size_hint(struct txn *t, size_t value_bytes)
{
    t->size_hint = value_bytes;
}

void txn_replay_at(struct txn *t, lsn_t lsn)
{
    t->replay_lsn = lsn;
}

void txn_follow(struct txn *t, struct slice stream, unsigned db)
{
    check(t->options.follow && stream.size > 0);
    t->effects.stream = stream;
    t->effects.stream_db = db;
}

/* ---- Look-ups ---- */

static enum err load(struct txn *t, slot_t number, uint32_t hash, struct slice key, struct obj **out)
{
    enum store_tier tier;
    enum err e;

    TRY(lookup_tier(t, true, &tier));
    permit_watch_lookup(t, true);
    e = load_record(t->set, t->space, number, hash, key, tier, &t->row, out);
    permit_watch_lookup(t, false);
    return lookup_ended(t, tier, e);
}

void load_admit(struct txn *t, struct obj *o)
{
    struct slot *slot = &t->space->slots[o->slot];

    o->db = (uint16_t)t->db;
    o->usage = cold_usage(t->set, slot);
    obj_weight_set(o, weight_of(o));
    slot_add(t->set, t->space, o->slot, o);
    slot->live++;
    if (obj_due_ms(o) != 0)
        slot_expires(t->space, &slot->next_expire_ms, obj_due_ms(o));
    obj_charge(&t->account, o);
    atomic_fetch_add_explicit(&cache_of(t->set)->loads, 1, memory_order_relaxed);
}

static bool expired(const struct txn *t, const struct obj *o)
{
    return o->expire_ms != 0 && o->expire_ms <= txn_now(t) && !txn_is_replay(t);
}

enum err lookup_key(struct txn *t, struct slice key, struct obj **out)
{
    struct set *s = t->set;
    slot_t number = txn_slot(t, key);
    uint32_t hash = txn_hash(t, key);
    struct slot *slot;
    struct obj *o;

    if (t->space == NULL)
        return ERR_NOT_FOUND;
    slot = &t->space->slots[number];
    o = table_find(&slot->table, hash, key);
    if (o == NULL) {
        if (!t->options.replay && key_index_excludes(s, slot, key))
            return ERR_NOT_FOUND;
        TRY(load(t, number, hash, key, &o));
        load_admit(t, o);
        t->loaded_late |= t->changed || t->locks.roams;
        TRY(bounds_loaded(t, o));
    }
    if (__builtin_expect(o->marks & OBJ_MARK_INCOMPLETE, 0) && !(o->state & STATE_TOMB) && !t->options.replay && !expired(t, o))
        return incomplete_error();
    if (__builtin_expect(t->changes.transfers.size > 0, 0))
        move_found(t, o);
    *out = o;
    return OK;
}

static enum err find_live(struct txn *t, struct slice key, enum obj_type type, struct obj **out)
{
    struct obj *o = NULL;

    TRY(lookup_key(t, key, &o));
    if (o->state & STATE_TOMB)
        return ERR_NOT_FOUND;
    o->state |= STATE_REFERENCED;
    *out = o;
    if (type != OBJ_ANY && o->type != type && !(type == OBJ_HASH && o->type == OBJ_HASH_TIMED) && !expired(t, o))
        return ERR_WRONG_TYPE;
    return OK;
}

static void use(struct txn *t, struct obj *o)
{
    uint32_t now_s = (uint32_t)(t->options.now_ms / 1000);

    if (t->options.no_touch)
        return;
    if (__builtin_expect(atomic_load_explicit(&cache_of(t->set)->maxdata.counts_uses, memory_order_relaxed), 0)) {
        const struct usage_pace pace = usage_pace_of(t->set);

        o->usage = usage_add(o->usage, now_s, &pace, &t->rng);
    } else {
        o->usage = usage_of(now_s, o->usage & 0xff);
    }
}

static void tick(atomic_uint_fast64_t *counter)
{
    atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + 1, memory_order_relaxed);
}

void txn_count_expired(struct txn *t)
{
    atomic_fetch_add_explicit(&txns_of(t->set)->expired, 1, memory_order_relaxed);
}

/*
 * Removes a key whose time has come, whoever asks for it: a key that is hidden is not counted either. The deletion is its
 * own effect; the words of the command that met the key are not logged for it, and are logged if it changes more.
 */
static void expire_now(struct txn *t, struct obj *o)
{
    size_t effects = t->effects.of_command;
    bool changed = t->command_changed;

    txn_delete(t, o);
    obj_value_set(o, (struct slice){0}); /* frees a long value: one transaction may meet many */
    if (LISTENED(t))
        events_expired(t, o);
    t->effects.of_command = effects;
    t->command_changed = changed;
    txn_count_expired(t);
}

static bool leaves_expired(const struct txn *t, const struct obj *o)
{
    return t->options.keep_expired || (t->options.may_roam && !t->locks.roams) || frame_limit_effects(1, o->key_size) > txn_frame_room(t);
}

enum err txn_read(struct txn *t, struct slice key, enum obj_type type, struct obj **out)
{
    struct obj *o = NULL;
    enum err e = find_live(t, key, type, &o);

    if (e == OK && expired(t, o)) {
        if (!leaves_expired(t, o))
            expire_now(t, o);
        e = ERR_NOT_FOUND;
    }
    if (e == OK || e == ERR_NOT_FOUND)
        tick(e == OK ? &t->account.hits : &t->account.misses);
    if (LISTENED(t) && e == ERR_NOT_FOUND)
        events_miss(t, key, EVENT_MISSES);
    TRY(e);
    use(t, o);
    *out = o;
    return OK;
}

enum err txn_peek(struct txn *t, struct slice key, struct obj **out)
{
    struct obj *o = NULL;
    enum err e = lookup_key(t, key, &o);

    if (e == OK && o->state & STATE_TOMB) {
        e = ERR_NOT_FOUND;
    } else if (e == OK && expired(t, o)) {
        if (!leaves_expired(t, o))
            expire_now(t, o);
        e = ERR_NOT_FOUND;
    }
    if (LISTENED(t) && e == ERR_NOT_FOUND)
        events_miss(t, key, EVENT_MISSES);
    TRY(e);
    *out = o;
    return OK;
}

enum err txn_write(struct txn *t, struct slice key, enum obj_type type, struct obj **out)
{
    struct obj *o = NULL;
    enum err e = find_live(t, key, type, &o);

    if (e == OK && expired(t, o)) {
        expire_now(t, o);
        e = ERR_NOT_FOUND;
    }
    if (LISTENED(t) && e == ERR_NOT_FOUND)
        events_miss(t, key, EVENT_WRITE_MISSES);
    TRY(e);
    use(t, o);
    *out = o;
    return OK;
}

enum err txn_overwrite(struct txn *t, struct slice key, size_t value_size, struct obj **out)
{
    slot_t number = txn_slot(t, key);
    const struct slot *slot = t->space != NULL ? &t->space->slots[number] : NULL;

    /* A longer string is stored in chunks, and making these may fail. */
    if (slot == NULL || slot->live == slot->keys || t->options.replay || value_size > OBJ_STRING_PLAIN_MAX ||
        table_find(&slot->table, txn_hash(t, key), key) != NULL)
        return txn_write(t, key, OBJ_ANY, out);
    key_index_stand_in(t, number, key, value_size);
    TRY(txn_write(t, key, OBJ_ANY, out));
    *out = bounds_drop_value(t, *out, value_size);
    return OK;
}

enum err txn_write_or_create(struct txn *t, struct slice key, enum obj_type type, struct obj **out, bool *created)
{
    enum err e = txn_write(t, key, type, out);

    if (created != NULL)
        *created = e == ERR_NOT_FOUND;
    if (e == ERR_NOT_FOUND) {
        *out = txn_create(t, key, type);
        e = OK;
    }
    return e;
}

/* ---- Replay ---- */

enum err set_replay_needed(struct txn *t, struct slice key, lsn_t lsn, bool *needed)
{
    struct obj *o = NULL;
    enum err e = lookup_key(t, key, &o);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *needed = e == ERR_NOT_FOUND || o->last_change < lsn;
    return OK;
}

/* ---- WATCH ---- */

uint64_t txn_position_scope(const struct txn *t)
{
    return t->set->databases.histories << 32 | set_uid(t->set, t->db);
}

struct key_watch *key_watch_new(struct txn *t, struct slice key)
{
    return watches_add(&t->set->watches, t->db, key);
}
