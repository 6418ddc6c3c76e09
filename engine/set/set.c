/*
 * set.c - the working set's life: open, threads, figures.
 */
#include "engine/set/set_priv.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"
#include "engine/key/row.h"
#include "engine/set/maintain/reaper_priv.h"
#include "engine/set/txn/rename_priv.h"
#include "engine/set/txn/txn_priv.h"
#include "engine/set/writer/rank_tree.h"
#include "engine/set/writer/transfer.h"
#include "engine/set/writer/writer_priv.h"

#include <stdlib.h>
#include <sys/random.h>

enum { IDS_STEP = 1 << 20 };

/* ---- Ids of BIG collections: never reused, also in replay ---- */

static enum err ids_raise(struct set *s)
{
    uint64_t limit = s->id_limit + IDS_STEP;

    atomic_store(&s->no_ids, false);
    TRY(store_meta_put(s->store, SLICE_LITERAL("id-limit"), slice_of(&limit, sizeof limit)));
    s->id_limit = limit;
    return OK;
}

uint64_t set_new_id(struct set *s)
{
    uint64_t id;

    pthread_mutex_lock(&s->ids_lock);
    if (s->next_id == s->id_limit)
        writer_check(ids_raise(s)); /* the limit is durable before an id below it is used */
    id = s->next_id++;
    pthread_mutex_unlock(&s->ids_lock);
    return id;
}

enum err set_ids_pass(struct set *s, uint64_t limit)
{
    enum err e = OK;

    pthread_mutex_lock(&s->ids_lock);
    if (limit > s->id_limit) {
        atomic_store(&s->no_ids, false);
        e = store_meta_put(s->store, SLICE_LITERAL("id-limit"), slice_of(&limit, sizeof limit));
        if (e == OK)
            s->id_limit = limit;
    }
    if (e == OK && limit > s->next_id)
        s->next_id = limit;
    pthread_mutex_unlock(&s->ids_lock);
    return e;
}

static enum err ids_load(struct set *s)
{
    struct store_value v = {0};
    enum err e = store_meta_get(s->store, SLICE_LITERAL("id-limit"), &v);

    if (e == ERR_NOT_FOUND)
        s->id_limit = 1;
    else if (e == OK && v.bytes.size == sizeof s->id_limit)
        memcpy(&s->id_limit, v.bytes.data, sizeof s->id_limit);
    else if (e == OK)
        e = err_set(ERR_CORRUPT, "the row of the id limit has %zu bytes", v.bytes.size);
    store_value_free(&v);
    s->next_id = s->id_limit;
    atomic_store(&s->no_ids, e == ERR_NOT_FOUND);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- Open, close ---- */

enum err set_open(const struct set_options *options, struct set **out)
{
    struct set *s = calloc(1, sizeof *s);
    pthread_rwlockattr_t attr;
    enum err e;

    if (s == NULL)
        return ERR_NO_MEMORY;
    s->store = options->store;
    s->journal = options->journal;
    s->visible = options->databases;
    s->log_first = options->log_first;
    s->opened_s = (uint32_t)(clock_ms(CLOCK_REALTIME) / 1000);
    atomic_init(&s->budget_bytes, options->budget_bytes);
    atomic_init(&s->share_bytes, options->budget_bytes);
    atomic_init(&s->key_index.bytes_max, (int64_t)(options->budget_bytes / 5 * 2));
    check(getrandom(&s->key_index.secret, sizeof s->key_index.secret, 0) == sizeof s->key_index.secret);
    atomic_init(&s->dirty_bytes_max, options->dirty_bytes_max);
    atomic_init(&s->log_bytes_max, options->log_bytes_max);
    atomic_init(&s->expire_enabled, true);
    atomic_init(&s->string_bytes_max, UINT64_C(512) << 20);
    atomic_init(&s->replaying, 1); /* until set_start nothing is known to be replayed: the floor stays */
    s->spaces = calloc(DATABASES_ALL, sizeof *s->spaces);
    s->made = calloc(DATABASES_ALL, sizeof *s->made);
    s->listed = calloc(DATABASES_ALL, sizeof *s->listed);
    s->uids = calloc(SET_DATABASES_MAX, sizeof *s->uids);
    s->replay_floors = calloc(SET_DATABASES_MAX, sizeof *s->replay_floors);
    for (unsigned i = 0; i < SLOTS; i++)
        pthread_mutex_init(&s->locks[i], NULL);
    for (unsigned i = 0; i < WATCH_LOCKS; i++)
        pthread_mutex_init(&s->watch_locks[i], NULL);
    pthread_mutex_init(&s->roam, NULL);
    pthread_mutex_init(&s->release, NULL);
    pthread_rwlockattr_init(&attr);
    pthread_rwlockattr_setkind_np(&attr, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&s->gate, &attr);
    pthread_rwlockattr_destroy(&attr);
    pthread_mutex_init(&s->pass, NULL);
    pthread_mutex_init(&s->parcels.landing, NULL);
    pthread_mutex_init(&s->parcels.lock, NULL);
    pthread_mutex_init(&s->transfers.copying, NULL);
    pthread_mutex_init(&s->transfers.lock, NULL);
    s->rank_queue = rank_queue_new();
    pthread_mutex_init(&s->threads_lock, NULL);
    pthread_mutex_init(&s->spaces_lock, NULL);
    pthread_mutex_init(&s->ids_lock, NULL);
    pthread_mutex_init(&s->wake_lock, NULL);
    pthread_mutex_init(&s->garbage_lock, NULL);
    pthread_mutex_init(&s->compact.lock, NULL);
    pthread_mutex_init(&s->maxdata.lock, NULL);
    thread_cond_init(&s->maxdata.wanted);
    thread_cond_init(&s->maxdata.room);
    permits_init(&s->permits);
    thread_cond_init(&s->wake);
    thread_cond_init(&s->rested);
    pthread_cond_init(&s->landed, NULL);
    s->flight = flight_new();
    pthread_mutex_init(&s->aside.lock, NULL);
    check(s->spaces != NULL && s->made != NULL && s->listed != NULL && s->uids != NULL && s->replay_floors != NULL);
    if ((e = ids_load(s)) != OK || (e = databases_load(s)) != OK || (e = transfers_load(s)) != OK ||
        (s->keeper_txn = txn_new(s, 1)) == NULL || (s->evictor_txn = txn_new(s, 2)) == NULL) {
        set_close(s);
        return e != OK ? e : ERR_NO_MEMORY;
    }
    /* The writer runs from the first moment: replay of a long log must not fill the memory. */
    check(thread_start(&s->writer, "set-writer", writer_run, s) == OK);
    s->writing = true;
    *out = s;
    return OK;
}

enum err set_start(struct set *s)
{
    check(!s->started);
    TRY(databases_check(s));
    atomic_store(&s->dirty_grace, atomic_load(&s->dirty_bytes));
    set_replay_position(s, 0);
    pthread_mutex_lock(&s->pass);
    transfers_complete(s, false); /* the node may have been started in cluster mode, where slots are dropped without regard to them */
    pthread_mutex_unlock(&s->pass);
    check(thread_start(&s->keeper, "set-keeper", keeper_run, s) == OK);
    check(thread_start(&s->thinner, "set-thinner", thinner_run, s) == OK);
    check(thread_start(&s->evictor, "set-evictor", evictor_run, s) == OK);
    s->started = true;
    return OK;
}

void set_close(struct set *s)
{
    if (s == NULL)
        return;
    pthread_mutex_lock(&s->wake_lock);
    s->stopping = true;
    pthread_cond_broadcast(&s->wake);
    pthread_cond_broadcast(&s->rested);
    pthread_cond_broadcast(&s->landed); /* the thinner may be in set_drain */
    pthread_mutex_unlock(&s->wake_lock);
    if (s->writing)
        pthread_join(s->writer, NULL);
    if (s->started) {
        pthread_join(s->keeper, NULL);
        pthread_join(s->thinner, NULL);
        pthread_join(s->evictor, NULL);
    }
    parcels_discard(s);
    transfers_free(s);
    rank_queue_free(s->rank_queue);
    txn_free(s->keeper_txn);
    txn_free(s->evictor_txn);
    flight_free(s->flight);
    check(s->threads == NULL); /* every transaction is freed before its set */
    for (unsigned db = 0; db < DATABASES_ALL; db++)
        space_free(set_space(s, db));
    free(s->spaces);
    free(s->made);
    free(s->listed);
    free(s->uids);
    free(s->replay_floors);
    free(s->garbage);
    for (unsigned i = 0; i < SLOTS; i++)
        pthread_mutex_destroy(&s->locks[i]);
    pthread_mutex_destroy(&s->roam);
    pthread_rwlock_destroy(&s->gate);
    free(s);
}

/* ---- The writer's door ---- */

void set_wake_writer(struct set *s)
{
    pthread_mutex_lock(&s->wake_lock);
    pthread_cond_signal(&s->wake);
    pthread_mutex_unlock(&s->wake_lock);
}

enum err set_drain(struct set *s)
{
    uint64_t mine;
    enum err e;

    pthread_mutex_lock(&s->wake_lock);
    mine = ++s->passes_wanted;
    pthread_cond_signal(&s->wake);
    while (s->passes_done < mine && s->drain_error == OK && !s->stopping)
        pthread_cond_wait(&s->landed, &s->wake_lock);
    e = s->drain_error;
    pthread_mutex_unlock(&s->wake_lock);
    return e;
}

enum err set_flush_memtables(struct set *s)
{
    enum err e;

    pthread_mutex_lock(&s->pass);
    e = writer_flush(s);
    pthread_mutex_unlock(&s->pass);
    return e;
}

enum err set_flush_memtable(struct set *s, unsigned db)
{
    enum err e = OK;

    pthread_mutex_lock(&s->pass);
    gate_write(s);
    if (set_space(s, db) != NULL && (e = s->journal->sync(s->journal->context, s->journal->tail(s->journal->context))) == OK)
        e = store_flush_family(s->store, set_family(s, set_space(s, db)));
    pthread_rwlock_unlock(&s->gate);
    pthread_mutex_unlock(&s->pass);
    return e;
}

lsn_t set_floor(struct set *s)
{
    return atomic_load(&s->floor);
}

lsn_t set_replay_floor(struct set *s, unsigned db)
{
    return s->replay_floors[db];
}

void set_replay_position(struct set *s, lsn_t lsn)
{
    atomic_store(&s->replaying, lsn);
}

/* ---- Figures ---- */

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

static uint64_t positive(int64_t v)
{
    return v > 0 ? (uint64_t)v : 0;
}

void set_figures(struct set *s, struct set_figures *out)
{
    *out = (struct set_figures){
        .bytes = positive(atomic_load(&s->bytes)),
        .dirty_bytes = positive(atomic_load(&s->dirty_bytes)),
        .objects = positive(atomic_load(&s->objects)),
        .budget_bytes = atomic_load(&s->budget_bytes),
        .hits = atomic_load(&s->hits),
        .misses = atomic_load(&s->misses),
        .loads = atomic_load(&s->loads),
        .evictions = atomic_load(&s->evictions),
        .expired = atomic_load(&s->expired),
        .freed_later = atomic_load(&s->freed_later),
        .drains = atomic_load(&s->drains),
        .drained_objects = atomic_load(&s->drained),
        .hints_pruned = atomic_load(&s->hints_pruned),
        .garbage_keys = reaper_backlog(s),
        .drain_ingests = atomic_load(&s->drain_ingests),
        .drain_batches = atomic_load(&s->drain_batches),
        .index_bytes = positive(atomic_load(&s->key_index.bytes)),
        .index_hits = atomic_load(&s->key_index.hits),
        .index_misses = atomic_load(&s->key_index.misses),
        .index_building = atomic_load(&s->key_index.building),
        .stalls = atomic_load(&s->stalls),
        .delay_us = atomic_load(&s->delay_us),
        .delayed = atomic_load(&s->delayed),
    };
    pthread_mutex_lock(&s->threads_lock);
    for (struct txn *t = s->threads; t != NULL; t = t->next_thread) {
        out->hits += atomic_load_explicit(&t->hits, memory_order_relaxed);
        out->misses += atomic_load_explicit(&t->misses, memory_order_relaxed);
    }
    pthread_mutex_unlock(&s->threads_lock);
}

void set_string_max(struct set *s, uint64_t bytes)
{
    const uint64_t most = UINT32_MAX - (64 << 10); /* an effect's text has a length of 32 bits */

    atomic_store(&s->string_bytes_max, bytes < most ? bytes : most);
}

void set_still(struct set *s, slot_t slot, bool still)
{
    if (atomic_exchange(&s->still[slot], still) == still)
        return;
    if (still)
        atomic_fetch_add(&s->still_count, 1);
    else
        atomic_fetch_sub(&s->still_count, 1);
}

void set_expire_hold(struct set *s, msec_t until_ms)
{
    atomic_store(&s->expire_hold_ms, until_ms);
}

void set_on_fields(struct set *s, set_expire_fields *expire)
{
    s->expire_fields = expire;
}

bool set_may_remove_keys(struct set *s)
{
    return !atomic_load(&s->following) && !atomic_load(&s->importing) && atomic_load(&s->expire_hold_ms) <= clock_steady_ms();
}

void set_importing(struct set *s, bool importing)
{
    atomic_store(&s->importing, importing);
}

void set_expire_enable(struct set *s, bool enable)
{
    atomic_store(&s->expire_enabled, enable);
}
