/*
 * evictor.c - keeps the data set below maxdata: a thread that deletes keys as the policy has it.
 *
 * (1) It begins a little before the bound, so that writers seldom wait for it.
 * (2) A round takes a sample of the keys (sample.h) and evicts the few that suit the policy best.
 * (3) An eviction is a transaction like any other: it is logged as DEL, and reported as "evicted".
 * (4) Replicas evict nothing: the DELs of their master come to them. Slots on their way to or from another node are left alone.
 *
 * The same thread does the two other jobs that read all keys: weighing them (weight.c) and indexing them (key_index_fill.c).
 */
#include "engine/set/maxdata.h"
#include "engine/set/set_priv.h"

#include "base/clock.h"
#include "base/log.h"
#include "engine/set/key_index.h"
#include "engine/set/overwrite.h"
#include "engine/set/quiet.h"
#include "engine/set/sample.h"

enum {
    IDLE_MS = 50, /* between two looks, without a bound or when there was nothing to evict */
    CYCLE_MS = 5,
    INDEX_US = 10000, /* of a cycle */
    WEIGH_US = 10000,
    EVICT_US = 50000,
    AHEAD_PART = 64, /* that part of maxdata is kept free, */
    AHEAD_BYTES_MAX = 16 << 20,
    ROOM_BYTES_MAX = 128 << 10, /* that is made before waiting writers are woken */
    LOOKED_PER_SAMPLE = 32,
    WIDTH_BEHIND = 4, /* of a sample, when half of the free margin is used up */
    SHARE_BEHIND = 3, /* so many times as much of it is evicted then */
};

struct evictor {
    struct set *set;
    struct txn *txn;
    struct weighing weighing;
    struct key_index_fill fill;
    struct sample sample;
};

/* ---- One key ---- */

enum outcome { KEPT, EVICTED, HINT_IS_STALE };

static enum outcome delete_candidate(struct txn *t, const struct candidate *c, struct slice key, enum set_policy policy)
{
    struct obj *o = NULL;
    enum err e = policy_is_volatile(policy) ? txn_peek(t, key, &o) : txn_overwrite(t, key, 0, &o);

    if (e != OK)
        return e == ERR_NOT_FOUND && c->hint_ms != 0 ? HINT_IS_STALE : KEPT;
    if (c->hint_ms != 0 && c->hint_ms != o->expire_ms && o->type != OBJ_HASH_TIMED)
        return HINT_IS_STALE;
    if (o->expire_ms == 0 && policy_is_volatile(policy))
        return KEPT;
    txn_delete(t, o);
    return EVICTED;
}

/* Hints are otherwise removed when they come due. Until then, each sample would begin with the same stale ones. */
static void remove_hint(struct txn *t, const struct candidate *c, struct slice key)
{
    struct batch *b = batch_new();

    row_expiry(&t->row, c->slot, c->hint_ms, key);
    batch_delete(b, set_family(t->set, t->space), buf_slice(&t->row));
    if (store_write(t->set->store, b) != OK)
        log_event(LOG_WARNING, "evictor: expiry hint in slot %u: %s", c->slot, err_text());
    batch_free(b);
}

static enum outcome evict(struct evictor *v, const struct candidate *c, enum set_policy policy)
{
    const struct txn_options options = {.now_ms = v->sample.now_ms, .db = c->db, .may_wait = true};
    struct slice key = sample_key(&v->sample, c);
    enum outcome outcome = KEPT;
    struct set *s = v->set;
    struct txn *t = v->txn;
    lsn_t end;

    if (txn_begin(t, &c->slot, 1, &options) != OK)
        return KEPT;
    if (t->space != NULL && !atomic_load(&s->still[c->slot]) && !atomic_load(&s->following))
        outcome = delete_candidate(t, c, key, policy);
    txn_command_end(t, (struct slice){0}, NULL, 0);
    if (txn_commit(t, &end) != OK)
        log_event(LOG_WARNING, "evictor: cannot commit: %s", err_text());
    else if (outcome != KEPT && c->hint_ms != 0)
        remove_hint(t, c, key);
    weight_pass_on(t);
    txn_end(t);
    atomic_fetch_add(&s->maxdata.evicted, outcome == EVICTED);
    return outcome;
}

/* ---- Rounds ---- */

/* maxdata, less a part of it that is no larger than `margin`. */
static uint64_t below_bound(struct set *s, uint64_t margin)
{
    uint64_t bytes = atomic_load(&s->maxdata.bytes), ahead = bytes / AHEAD_PART;

    return bytes - (ahead < margin ? ahead : margin);
}

/* What may stay. */
static uint64_t most(struct set *s)
{
    return below_bound(s, AHEAD_BYTES_MAX);
}

static bool is_wanted(struct set *s)
{
    return atomic_load(&s->maxdata.bytes) != 0 && !atomic_load(&s->following) && atomic_load(&s->maxdata.policy) != SET_NOEVICTION &&
           data_bytes(s) > most(s);
}

/*
 * One round. It evicts one key for each maxmemory-samples that it keeps. When half of the free margin is used up it evicts more, up to half
 * of the sample, because reading the sample is most of the work. False: nothing was found that may go.
 */
static bool evict_round(struct evictor *v)
{
    struct set *s = v->set;
    enum set_policy policy = (enum set_policy)atomic_load(&s->maxdata.policy);
    unsigned samples = atomic_load(&s->maxdata.samples);
    bool progress = false, behind = data_bytes(s) > (most(s) + atomic_load(&s->maxdata.bytes)) / 2;
    size_t chosen;

    if (policy == SET_NOEVICTION)
        return true;
    sample_take(&v->sample, policy, (size_t)samples * LOOKED_PER_SAMPLE, behind ? WIDTH_BEHIND : 1);
    chosen = v->sample.count * (behind ? SHARE_BEHIND : 1) / (samples + 1);
    chosen = (chosen < v->sample.count / 2 ? chosen : v->sample.count / 2) + 1;
    if (behind && chosen < v->sample.oldest) /* a larger sample would not find better ones than these */
        chosen = v->sample.oldest;
    if (chosen > v->sample.stale) /* the next sample has better ones than keys that are still in use */
        chosen = v->sample.stale;
    for (size_t i = 0; i < v->sample.count && (i < chosen || !progress) && data_bytes(s) > most(s); i++)
        progress |= evict(v, &v->sample.list[i], policy) != KEPT;
    return progress || data_bytes(s) <= most(s);
}

/* Returns how long to pause afterwards. */
static msec_t evict_cycle(struct evictor *v)
{
    struct set *s = v->set;
    int64_t until_us = clock_us(CLOCK_MONOTONIC) + WEIGH_US;
    bool found = true;

    weigh_some(s, &v->weighing, until_us);
    until_us += EVICT_US;
    while (found && !s->stopping && is_wanted(s) && clock_us(CLOCK_MONOTONIC) < until_us) {
        found = evict_round(v);
        if (data_bytes(s) <= below_bound(s, ROOM_BYTES_MAX))
            maxdata_wake_writers(s);
    }
    sample_rest(&v->sample);
    atomic_store(&s->maxdata.barren, !found);
    maxdata_wake_writers(s);
    return !found ? IDLE_MS : is_wanted(s) ? 0 : CYCLE_MS;
}

void *evictor_run(void *set)
{
    struct set *s = set;
    struct evictor v = {.set = s, .txn = s->evictor_txn, .sample = {.set = s, .rng = txn_rng(s->evictor_txn)}};
    struct quiet quiet = {0};

    while (!s->stopping) {
        bool indexing = key_index_maintain(s, &v.fill, clock_us(CLOCK_MONOTONIC) + INDEX_US);
        msec_t pause_ms = IDLE_MS;

        if (atomic_load(&s->maxdata.bytes) != 0) {
            pause_ms = evict_cycle(&v);
        } else {
            atomic_store(&s->weighs, false);
            v.weighing = (struct weighing){0};
            if (!indexing && quiet_look(&quiet, s)) {
                quiet_rest(s);
                continue;
            }
        }
        if (pause_ms > 0 && !indexing)
            maxdata_pause(s, pause_ms);
    }
    buf_free(&v.fill.resume);
    sample_fini(&v.sample);
    return NULL;
}
