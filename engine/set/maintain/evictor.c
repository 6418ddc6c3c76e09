/*
 * evictor.c - keeps the data set below maxdata: a thread that deletes keys as the policy has it.
 *
 * (1) It begins a little before the bound, so that writers seldom wait for it.
 * (2) A round takes a sample of the keys (sample.h) and evicts the few that suit the policy best. If it needs only some of them, the
 *     next rounds take the others, unless those have been used in the meantime.
 * (3) An eviction is a transaction like any other: it is logged as DEL, and reported as "evicted".
 * (4) Replicas evict nothing: the DELs of their master come to them. Slots on their way to or from another node are left alone.
 *
 * The same thread does the two other jobs that read all keys: weighing them (weight.c) and indexing them (key_index_fill.c).
 */
#include "engine/set/cache/maxdata.h"
#include "engine/set/maintain/maintain_priv.h"

#include "base/clock.h"
#include "base/log.h"
#include "engine/set/cache/key_index.h"
#include "engine/set/cache/weight.h"
#include "engine/set/maintain/lru.h"
#include "engine/set/maintain/sample.h"
#include "engine/set/slot/counts.h"
#include "engine/set/txn/overwrite.h"
#include "engine/set/writer/quiet.h"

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
    WIDTH_LARGE = 4,      /* of a sample, when the evictor is behind, and under LRU, which takes all old keys of the slots that it passes */
    SHARE_BEHIND = 3,     /* so many times as much of a sample is evicted when the evictor is behind */
    SAMPLE_MS_MAX = 5000, /* for which the chosen keys of a sample are kept */
};

struct evictor {
    struct set *set;
    struct txn *txn;
    struct weighing weighing;
    struct key_index_fill fill;
    struct sample sample;
    struct lru_survey survey;
    size_t next, chosen; /* the candidates between these are still to be evicted */
};

/* ---- One key ---- */

enum outcome { KEPT, EVICTED, HINT_IS_STALE, HINT_IS_PASSED, SLOT_IS_BUSY };

/* The hint must stay, so later samples look beyond it (rule 4 of sample.c). */
static enum outcome pass_field_hint(struct slot *slot, msec_t hint_ms)
{
    if (hint_ms <= slot->field_hint_ms)
        return KEPT;
    slot->field_hint_ms = hint_ms;
    return HINT_IS_PASSED;
}

static enum outcome delete_candidate(struct txn *t, const struct candidate *c, struct slice key, enum set_policy policy)
{
    struct obj *o = NULL;
    enum err e = policy_is_volatile(policy) ? txn_peek(t, key, &o) : txn_overwrite(t, key, 0, &o);

    if (e != OK)
        return e == ERR_NOT_FOUND && c->hint_ms != 0 ? HINT_IS_STALE : KEPT;
    if (c->hint_ms != 0 && c->hint_ms != o->expire_ms && o->type != OBJ_HASH_TIMED)
        return HINT_IS_STALE;
    if (c->hint_ms != 0 && sample_is_field_hint(policy, o, c->hint_ms))
        return pass_field_hint(&txn_space(t)->slots[c->slot], c->hint_ms);
    if (o->expire_ms == 0 && policy_is_volatile(policy))
        return KEPT;
    txn_delete(t, o);
    return EVICTED;
}

/* Otherwise each sample would begin with the same stale hints until they come due or are pruned. */
static void remove_hint(struct set *s, struct txn *t, const struct candidate *c, struct slice key)
{
    struct batch *b = batch_new();
    struct buf row = {0};

    row_expiry(&row, c->slot, c->hint_ms, key);
    batch_delete(b, set_family(s, txn_space(t)), buf_slice(&row));
    if (store_write(s->store, b) != OK)
        log_event(LOG_WARNING, "evictor: expiry hint in slot %u: %s", c->slot, err_text());
    hints_uncount_one(&txn_space(t)->slots[c->slot]);
    batch_free(b);
    buf_free(&row);
}

static enum outcome evict_next(struct evictor *v, msec_t now_ms, bool is_left_over)
{
    const struct candidate *c = &v->sample.list[v->next++];
    const struct txn_options options = {.now_ms = now_ms, .db = c->db, .may_wait = true, .skips_long = true};
    struct slice key = sample_key(&v->sample, c);
    enum outcome outcome = KEPT;
    struct set *s = v->set;
    struct txn *t = v->txn;
    lsn_t end;

    if (txn_begin(t, &c->slot, 1, &options) != OK)
        return SLOT_IS_BUSY;
    if (txn_space(t) != NULL && !atomic_load(&s->modes.still[c->slot]) && set_may_remove_keys(s) &&
        !(is_left_over && sample_was_used(&v->sample, c, txn_space(t))))
        outcome = delete_candidate(t, c, key, v->sample.policy);
    txn_command_end(t, (struct slice){0}, NULL, 0);
    if (txn_commit(t, &end) != OK)
        log_event(LOG_WARNING, "evictor: cannot commit: %s", err_text());
    else if ((outcome == EVICTED || outcome == HINT_IS_STALE) && c->hint_ms != 0)
        remove_hint(s, t, c, key);
    weight_pass_on(txn_account_of(t));
    txn_end(t);
    atomic_fetch_add(&cache_of(s)->maxdata.evicted, outcome == EVICTED);
    return outcome;
}

/* ---- Rounds ---- */

/* maxdata, less a part of it that is no larger than `margin`. */
static uint64_t below_bound(struct set *s, uint64_t margin)
{
    uint64_t bytes = atomic_load(&cache_of(s)->maxdata.bytes), ahead = bytes / AHEAD_PART;

    return bytes - (ahead < margin ? ahead : margin);
}

/* What may stay. */
static uint64_t most(struct set *s)
{
    return below_bound(s, AHEAD_BYTES_MAX);
}

static bool is_wanted(struct set *s)
{
    return atomic_load(&cache_of(s)->maxdata.bytes) != 0 && set_may_remove_keys(s) &&
           atomic_load(&cache_of(s)->maxdata.policy) != SET_NOEVICTION && data_bytes(s) > most(s);
}

/*
 * How many keys of a new sample to evict. Except under LRU, that is one for each maxmemory-samples that are kept. Reading the sample is
 * most of the work, so it is up to half of the sample when the evictor is behind.
 */
static size_t count_chosen(struct evictor *v, unsigned samples, bool behind)
{
    size_t part = v->sample.count * (behind ? SHARE_BEHIND : 1) / (samples + 1), half = (v->sample.count + 1) / 2;

    if (!policy_is_lru(v->sample.policy))
        return part < half ? part + 1 : half;
    lru_survey_refresh(&v->survey, &v->sample);
    return lru_count_chosen(&v->survey, &v->sample, samples, behind);
}

/* Goes on with the previous sample. Returns false if nothing of it can be used any more. */
static bool evict_left_over(struct evictor *v, enum set_policy policy)
{
    msec_t now_ms = clock_ms(CLOCK_REALTIME);

    if (v->next >= v->chosen || policy != v->sample.policy || now_ms - v->sample.now_ms > SAMPLE_MS_MAX)
        return false;
    while (v->next < v->chosen && is_wanted(v->set))
        (void)evict_next(v, now_ms, true);
    return true;
}

/* Begins with a new sample. Returns false if it has found nothing to do. */
static bool evict_chosen(struct evictor *v, unsigned samples, bool behind)
{
    bool progress = false;

    v->chosen = count_chosen(v, samples, behind);
    for (v->next = 0; v->next < v->sample.count && (v->next < v->chosen || !progress) && is_wanted(v->set);)
        progress |= evict_next(v, v->sample.now_ms, false) != KEPT;
    return progress || !is_wanted(v->set);
}

/* One round. The evictor is behind when half of the free margin is used up. False: nothing was found that may go. */
static bool evict_round(struct evictor *v)
{
    struct set *s = v->set;
    enum set_policy policy = (enum set_policy)atomic_load(&cache_of(s)->maxdata.policy);
    unsigned samples = atomic_load(&cache_of(s)->maxdata.samples);
    bool behind = data_bytes(s) > (most(s) + atomic_load(&cache_of(s)->maxdata.bytes)) / 2;

    if (policy == SET_NOEVICTION || evict_left_over(v, policy))
        return true;
    sample_take(&v->sample, policy, (size_t)samples * LOOKED_PER_SAMPLE, behind || policy_is_lru(policy) ? WIDTH_LARGE : 1);
    if (evict_chosen(v, samples, behind))
        return true;
    if (!v->sample.passed_hints)
        return false;
    sample_search(&v->sample, policy, (size_t)samples * LOOKED_PER_SAMPLE, WIDTH_LARGE);
    return evict_chosen(v, samples, behind);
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
    atomic_store(&cache_of(s)->maxdata.barren, !found);
    maxdata_wake_writers(s);
    return !found ? IDLE_MS : is_wanted(s) ? 0 : CYCLE_MS;
}

void evictor_run(void *set)
{
    struct set *s = set;
    struct evictor v = {.set = s, .txn = s->maintenance->evictor_txn, .sample = {.set = s, .rng = txn_rng(s->maintenance->evictor_txn)}};
    struct quiet quiet = {0};

    while (!s->stopping) {
        bool indexing = key_index_maintain(s, &v.fill, clock_us(CLOCK_MONOTONIC) + INDEX_US);
        msec_t pause_ms = IDLE_MS;

        if (atomic_load(&cache_of(s)->maxdata.bytes) != 0) {
            pause_ms = evict_cycle(&v);
        } else {
            atomic_store(&cache_of(s)->maxdata.weighs, false);
            v.weighing = (struct weighing){0};
            if (!indexing && quiet_look(&quiet, s)) {
                (void)background_wait(&cache_of(s)->maxdata.evictor, QUIET_REST_MS);
                continue;
            }
        }
        if (pause_ms > 0 && !indexing)
            maxdata_pause(s, pause_ms);
    }
    key_index_fill_fini(&v.fill);
    sample_fini(&v.sample);
}
