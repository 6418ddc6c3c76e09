/*
 * evictor.c - keeps the data set below maxdata: a thread that deletes keys as the policy has it.
 *
 * (1) It begins a little before the bound, so that writers seldom wait for it.
 * (2) A round looks at a random sample, in memory and in the store, and evicts the few that suit the policy best. What is only in the
 *     store was used before everything that has stayed in memory: its slot knows a time after which none of it was.
 * (3) An eviction is a transaction like any other: it is logged as DEL, and reported as "evicted".
 * (4) Replicas evict nothing: the DELs of their master come to them. Slots on their way to or from another node are left alone.
 */
#include "engine/set/maxdata.h"
#include "engine/set/set_priv.h"

#include "base/clock.h"
#include "base/log.h"
#include "engine/key/row.h"
#include "engine/set/quiet.h"

#include <stdlib.h>
#include <string.h>

enum {
    IDLE_MS = 50,       /* between two looks, without a bound or when there was nothing to evict */
    CYCLE_MS = 5,
    WEIGH_US = 10000,   /* of a cycle */
    EVICT_US = 50000,
    AHEAD_PART = 64,    /* that part of maxdata is kept free, */
    AHEAD_BYTES_MAX = 16 << 20,
    LOOKED_PER_SAMPLE = 32,
    CHOSEN_PER_SAMPLE = 2, /* one of so many times maxmemory-samples goes */
    ROWS_MAX = 16,         /* of a slot in the store that are looked at */
    CELLS_MAX = 512,       /* and in memory */
};

struct candidate {
    uint64_t rank; /* the highest goes first */
    size_t key_at, key_size;
    unsigned db;
    slot_t slot;
};

struct evictor {
    struct set *set;
    struct txn *txn;
    struct weighing weighing;
    unsigned turn, slot; /* where the next round goes on */
    enum set_policy policy;
    struct usage_pace pace;
    msec_t now_ms;
    struct candidate *list;
    size_t count, capacity;
    struct buf keys;
    bool empty[SLOTS]; /* had nothing to offer in this cycle: with few hash tags, locking the others would take most of a round */
};

/* ---- What there is to choose from ---- */

static bool is_volatile(enum set_policy policy)
{
    return policy <= SET_VOLATILE_TTL;
}

static uint64_t rank_of(struct evictor *v, uint32_t usage, msec_t expire_ms)
{
    uint32_t now_s = (uint32_t)(v->now_ms / 1000), idle_s = usage_idle_s(usage, now_s);

    switch (v->policy) {
    case SET_VOLATILE_LFU:
    case SET_ALLKEYS_LFU: return (uint64_t)(255 - usage_count(usage, now_s, &v->pace)) << 32 | idle_s;
    case SET_VOLATILE_RANDOM:
    case SET_ALLKEYS_RANDOM: return rng_next(txn_rng(v->txn));
    case SET_VOLATILE_TTL: return UINT64_MAX - (uint64_t)expire_ms;
    default: return (uint64_t)idle_s << 32 | (uint32_t)rng_next(txn_rng(v->txn)); /* of one second all are equal */
    }
}

static void offer(struct evictor *v, unsigned db, slot_t slot, struct slice key, uint64_t rank)
{
    if (v->count == v->capacity) {
        v->capacity = v->capacity != 0 ? 2 * v->capacity : 256;
        v->list = realloc(v->list, v->capacity * sizeof *v->list);
        check(v->list != NULL);
    }
    v->list[v->count++] = (struct candidate){rank, v->keys.size, key.size, db, slot};
    buf_append_slice(&v->keys, key);
}

static void look_in_memory(struct evictor *v, unsigned db, slot_t number, const struct table *table)
{
    uint32_t from = table->capacity != 0 ? (uint32_t)rng_below(txn_rng(v->txn), table->capacity) : 0;

    for (uint32_t i = 0; i < table->capacity && i < CELLS_MAX; i++) {
        const struct obj *o = table_at(table, (from + i) & (table->capacity - 1));

        if (o != NULL && (o->state & STATE_TOMB) == 0 && (o->expire_ms != 0 || !is_volatile(v->policy)))
            offer(v, db, number, obj_key(o), rank_of(v, o->usage, o->expire_ms));
    }
}

/* By their hints those that expire first; or by their records some side by side, anywhere. */
static enum err look_in_store(struct evictor *v, struct space *space, unsigned db, slot_t number)
{
    struct slot *slot = &space->slots[number];
    uint32_t usage = cold_usage(v->set, slot);
    struct buf first = {0};
    struct cursor *c = NULL;
    enum err e;

    TRY(slot_rows_open(v->set, space, number, is_volatile(v->policy) ? ROW_EXPIRY : ROW_KEY, STORE_DISK, &c));
    if (is_volatile(v->policy))
        row_expiry(&first, number, slot->hint_ms != NEVER_MS ? slot->hint_ms : 0, (struct slice){0});
    else
        row_key(&first, number, slot->keys > ROWS_MAX ? (uint32_t)rng_next(txn_rng(v->txn)) : 0, (struct slice){0});
    cursor_seek(c, buf_slice(&first));
    if (!cursor_valid(c))
        cursor_first(c);
    for (int i = 0; i < ROWS_MAX && cursor_valid(c); i++, cursor_next(c)) {
        struct row row;

        if ((e = row_parse(cursor_key(c), &row)) != OK)
            goto done;
        if (table_find(&slot->table, hash_name(row.name), row.name) == NULL)
            offer(v, db, number, row.name, rank_of(v, usage, row.expire_ms));
    }
    e = cursor_valid(c) ? OK : cursor_end(c);
done:
    cursor_close(c);
    buf_free(&first);
    return e;
}

static void look_at(struct evictor *v, struct space *space, unsigned db, slot_t number)
{
    struct set *s = v->set;
    const struct slot *slot = &space->slots[number];
    enum err e = OK;

    pthread_mutex_lock(&s->locks[number]);
    if (space == set_space(s, db) && (is_volatile(v->policy) ? slot->expires : slot->keys) > 0 && !atomic_load(&s->still[number]) &&
        !atomic_load(&s->hidden[number])) {
        look_in_memory(v, db, number, &slot->table);
        if (slot->live != slot->keys)
            e = look_in_store(v, space, db, number);
    }
    pthread_mutex_unlock(&s->locks[number]);
    if (e != OK)
        log_event(LOG_WARNING, "evictor: slot %u: %s", number, err_text());
}

/* Goes on through slots and databases until it has seen enough; at most once round. */
static void look_around(struct evictor *v, size_t enough)
{
    struct space *space;

    v->count = 0;
    buf_clear(&v->keys);
    v->now_ms = clock_ms(CLOCK_REALTIME);
    for (unsigned slots = 0; slots < SLOTS && v->count < enough; slots++, v->slot = (v->slot + 1) % SLOTS) {
        size_t before = v->count;

        if (v->empty[v->slot] || v->set->stopping)
            continue;
        for (unsigned turn = 0, db; (space = set_space_next(v->set, &turn, &db)) != NULL;)
            if (db < SET_DATABASES_MAX && atomic_load_explicit(&space->keys, memory_order_relaxed) > 0)
                look_at(v, space, db, (slot_t)v->slot);
        v->empty[v->slot] = v->count == before;
    }
}

/* ---- Eviction ---- */

static int by_rank(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;

    return (x->rank < y->rank) - (x->rank > y->rank);
}

/* False: it has gone already, or stays. */
static bool evict(struct evictor *v, const struct candidate *c)
{
    const struct txn_options options = {.now_ms = v->now_ms, .db = c->db, .may_wait = true};
    struct slice key = slice_of(v->keys.data + c->key_at, c->key_size);
    struct set *s = v->set;
    struct txn *t = v->txn;
    struct obj *o;
    bool gone = false;
    lsn_t end;

    if (txn_begin(t, &c->slot, 1, &options) != OK)
        return false;
    if (!atomic_load(&s->still[c->slot]) && !atomic_load(&s->following) && txn_peek(t, key, &o) == OK &&
        (o->expire_ms != 0 || !is_volatile(v->policy))) {
        txn_delete(t, o);
        gone = true;
    }
    txn_command_end(t, (struct slice){0}, NULL, 0);
    if (txn_commit(t, &end) != OK)
        log_event(LOG_WARNING, "evictor: cannot commit: %s", err_text());
    weight_pass_on(t);
    txn_end(t);
    atomic_fetch_add(&s->maxdata.evicted, gone);
    return gone;
}

/* What may stay. */
static uint64_t most(struct set *s)
{
    uint64_t bytes = atomic_load(&s->maxdata.bytes), ahead = bytes / AHEAD_PART;

    return bytes - (ahead < AHEAD_BYTES_MAX ? ahead : AHEAD_BYTES_MAX);
}

static bool is_wanted(struct set *s)
{
    return atomic_load(&s->maxdata.bytes) != 0 && !atomic_load(&s->following) && atomic_load(&s->maxdata.policy) != SET_NOEVICTION &&
           data_bytes(s) > most(s);
}

/* One round; false: nothing was found that may go. */
static bool evict_round(struct evictor *v)
{
    struct set *s = v->set;
    unsigned samples = atomic_load(&s->maxdata.samples);
    size_t gone = 0, chosen;

    v->policy = (enum set_policy)atomic_load(&s->maxdata.policy);
    v->pace = usage_pace_of(s);
    look_around(v, (size_t)samples * LOOKED_PER_SAMPLE);
    if (v->count == 0) { /* writers are refused if nothing is found, so look everywhere first */
        memset(v->empty, 0, sizeof v->empty);
        look_around(v, (size_t)samples * LOOKED_PER_SAMPLE);
    }
    qsort(v->list, v->count, sizeof *v->list, by_rank);
    chosen = v->count / (samples * CHOSEN_PER_SAMPLE) + 1;
    for (size_t i = 0; i < v->count && (i < chosen || gone == 0) && data_bytes(s) > most(s); i++)
        gone += evict(v, &v->list[i]);
    return gone > 0 || data_bytes(s) <= most(s);
}

void *evictor_run(void *set)
{
    struct set *s = set;
    struct evictor v = {.set = s, .txn = s->evictor_txn};
    struct quiet quiet = {0};

    while (!s->stopping) {
        int64_t until_us = clock_us(CLOCK_MONOTONIC) + WEIGH_US;
        bool found = true;

        if (atomic_load(&s->maxdata.bytes) == 0) {
            atomic_store(&s->weighs, false);
            v.weighing = (struct weighing){0};
            if (quiet_look(&quiet, s))
                quiet_rest(s);
            else
                clock_nap_ms(IDLE_MS);
            continue;
        }
        weigh_some(s, &v.weighing, until_us);
        until_us += EVICT_US;
        memset(v.empty, 0, sizeof v.empty);
        while (found && !s->stopping && is_wanted(s) && clock_us(CLOCK_MONOTONIC) < until_us)
            found = evict_round(&v);
        atomic_store(&s->maxdata.barren, !found);
        if (!found || !is_wanted(s))
            clock_nap_ms(found ? CYCLE_MS : IDLE_MS);
    }
    free(v.list);
    buf_free(&v.keys);
    return NULL;
}
