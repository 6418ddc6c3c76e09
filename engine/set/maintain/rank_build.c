/*
 * rank_build.c - builds the rank counts of sorted sets that were stored without them, in the background and in short steps.
 *
 * A query that had to walk asks for it. Each step leaves an exact tree in the memtable, so a crash loses only work.
 */
#include "engine/set/set_priv.h"
#include "engine/set/writer/rank_tree.h"
#include "engine/set/writer/transfer.h"

#include "base/clock.h"
#include "base/log.h"
#include "engine/set/txn/rows/rows_priv.h"

#include <stdlib.h>

enum {
    QUEUE_MAX = 64,
    STEP_ROWS = 8192,       /* a few milliseconds under the slot's lock */
    ROWS_PER_US_WAITED = 2, /* while queries walk the set, a step takes about as long as it had to wait for them */
    STEP_ROWS_MAX = 1 << 20,
};

struct request {
    unsigned db;
    struct buf key;
};

struct rank_queue {
    pthread_mutex_t lock; /* a leaf; only the background thread changes or removes the first request */
    struct request requests[QUEUE_MAX];
    size_t count;
};

struct rank_tree rank_tree_of(struct txn *t, const struct obj *o)
{
    return (struct rank_tree){t->set->store, family_of(t, o), o->slot, obj_big_get(o).id, STORE_DISK};
}

struct rank_queue *rank_queue_new(void)
{
    struct rank_queue *q = calloc(1, sizeof *q);

    check(q != NULL);
    pthread_mutex_init(&q->lock, NULL);
    return q;
}

void rank_queue_free(struct rank_queue *q)
{
    if (q == NULL)
        return;
    for (size_t i = 0; i < q->count; i++)
        buf_free(&q->requests[i].key);
    pthread_mutex_destroy(&q->lock);
    free(q);
}

void rank_build_request(struct set *s, const struct obj *o)
{
    struct rank_queue *q = s->rank_queue;
    bool known = false;

    pthread_mutex_lock(&q->lock);
    for (size_t i = 0; i < q->count && !known; i++)
        known = q->requests[i].db == o->db && slice_equal(buf_slice(&q->requests[i].key), obj_key(o));
    if (!known && q->count < QUEUE_MAX) {
        q->requests[q->count] = (struct request){.db = o->db};
        buf_append_slice(&q->requests[q->count++].key, obj_key(o));
    }
    pthread_mutex_unlock(&q->lock);
}

static enum err step_locked(struct txn *t, struct slice key, uint64_t most, bool *done)
{
    struct obj *o = NULL;
    struct buf rows = {0};
    struct rank_tree tree;
    enum err e;

    TRY(txn_peek(t, key, &o));
    if (o->type != OBJ_ZSET || o->form != OBJ_BIG || obj_count(o) <= RANK_TREE_MEMBERS_MIN)
        return ERR_NOT_FOUND;
    if (transfer_of(t->set, o) != NULL) /* its rows must not change now; the next query asks again */
        return ERR_NOT_FOUND;
    TRY(rows_down(t, o));
    tree = rank_tree_of(t, o);
    e = rank_tree_build(&tree, obj_count(o), most, &rows, done);
    rank_rows_batch(buf_slice(&rows), tree.family, t->batch);
    if (e == OK)
        e = store_write(tree.store, t->batch);
    batch_reset_small(t->batch);
    buf_free(&rows);
    return e;
}

/* Returns whether the request is finished. */
static bool step(struct set *s, const struct request *r)
{
    const struct txn_options options = {
        .now_ms = clock_ms(CLOCK_REALTIME), .db = r->db, .may_wait = true, .keep_expired = true, .skips_long = true};
    slot_t slot = hash_slot(buf_slice(&r->key));
    int64_t began_us = clock_us(CLOCK_MONOTONIC), rows;
    bool done = true;
    enum err e = txn_begin(s->keeper_txn, &slot, 1, &options);

    if (e != OK) { /* a long command has the slot */
        clock_nap_ms(1);
        return false;
    }
    rows = STEP_ROWS + (clock_us(CLOCK_MONOTONIC) - began_us) * ROWS_PER_US_WAITED;
    e = step_locked(s->keeper_txn, buf_slice(&r->key), rows < STEP_ROWS_MAX ? (uint64_t)rows : STEP_ROWS_MAX, &done);
    txn_end(s->keeper_txn);
    if (e != OK && e != ERR_NOT_FOUND)
        log_event(LOG_WARNING, "rank_counts_not_built slot=%u error=\"%s\"", slot, err_text());
    else if (e == OK && done)
        log_event(LOG_VERBOSE, "rank_counts_built db=%u slot=%u", r->db, slot);
    return done || e != OK;
}

void rank_build_cycle(struct set *s, int64_t until_us)
{
    struct rank_queue *q = s->rank_queue;

    pthread_mutex_lock(&q->lock);
    while (q->count > 0 && !s->stopping && clock_us(CLOCK_MONOTONIC) < until_us) {
        struct request first = q->requests[0];
        bool finished;

        pthread_mutex_unlock(&q->lock);
        finished = step(s, &first);
        pthread_mutex_lock(&q->lock);
        if (finished) {
            buf_free(&first.key);
            memmove(q->requests, q->requests + 1, --q->count * sizeof *q->requests);
        }
    }
    pthread_mutex_unlock(&q->lock);
}
