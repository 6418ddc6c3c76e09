/*
 * lru.c - see lru.h.
 *
 * (1) A key is old if it belongs to the least recently used share of all keys. The share is one key for each maxmemory-samples that stay,
 *     and half as much again when eviction is behind. Keys of the same second are treated alike.
 * (2) A key is spared if it is at most half as old as the middle of that share. The middle is used because a few very old keys must not
 *     make all others look young: hundreds of keys would then be read for each one that is evicted.
 * (3) When eviction is behind, a small part of every sample is evicted in any case.
 */
#include "engine/set/maintain/lru.h"

#include "engine/set/cache/key_index.h"

#include <stdlib.h>

enum {
    SURVEY_MS_MAX = 1000,
    SURVEY_EVICTED_PART = 32, /* of all keys, after whose eviction a survey is out of date */
    SURVEY_KEYS_MIN = LRU_SURVEY_KEYS / 4,
    CELL_TRIES = 32,
    LEAST_PART = 3, /* of the usual share, for rule (3) */
};

/* ---- The survey ---- */

/* The usage of a random key of the locked slot. Returns false if that key does not count. */
static bool draw(const struct sample *v, const struct slot *slot, uint32_t *usage)
{
    bool expires = false;

    if (rng_below(v->rng, slot->keys) >= slot->live) {
        *usage = key_index_random_usage(v->set, slot, v->rng, &expires);
        return expires || !policy_is_volatile(v->policy);
    }
    for (int i = 0; i < CELL_TRIES; i++) {
        const struct obj *o = table_at(&slot->table, (uint32_t)rng_below(v->rng, slot->table.capacity));

        if (o != NULL && (o->state & STATE_TOMB) == 0) {
            *usage = o->usage;
            return o->expire_ms != 0 || !policy_is_volatile(v->policy);
        }
    }
    return false;
}

static uint64_t count_keys(struct set *s)
{
    struct space *space;
    uint64_t keys = 0;

    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;)
        keys += db < SET_DATABASES_MAX ? atomic_load(&space->keys) : 0;
    return keys;
}

/* Draws from the locked slot in proportion to its part of all `keys`. *owed carries the fraction of a draw on to the next slot. */
static void survey_slot(struct lru_survey *survey, const struct sample *v, slot_t number, uint64_t keys, uint64_t *owed)
{
    struct space *space;
    uint32_t usage;

    for (unsigned turn = 0, db; (space = set_space_next(v->set, &turn, &db)) != NULL;) {
        if (db >= SET_DATABASES_MAX || atomic_load_explicit(&space->keys, memory_order_relaxed) == 0)
            continue;
        *owed += space->slots[number].keys * LRU_SURVEY_KEYS;
        for (; *owed >= keys; *owed -= keys)
            if (survey->count < LRU_SURVEY_KEYS && draw(v, &space->slots[number], &usage))
                survey->idle_s[survey->count++] = usage_idle_s(usage, (uint32_t)(v->now_ms / 1000));
    }
}

static int longest_first(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

    return (x < y) - (x > y);
}

static bool is_up_to_date(const struct lru_survey *survey, const struct sample *v)
{
    return survey->policy == v->policy && v->now_ms >= survey->taken_ms && v->now_ms - survey->taken_ms <= SURVEY_MS_MAX &&
           atomic_load(&cache_of(v->set)->maxdata.evicted) < survey->valid_until_evicted;
}

void lru_survey_refresh(struct lru_survey *survey, const struct sample *v)
{
    struct set *s = v->set;
    uint64_t keys, owed = 0;

    if (is_up_to_date(survey, v))
        return;
    keys = count_keys(s);
    survey->count = 0;
    survey->policy = v->policy;
    survey->taken_ms = v->now_ms;
    survey->valid_until_evicted = atomic_load(&cache_of(s)->maxdata.evicted) + keys / SURVEY_EVICTED_PART;
    if (v->count == 0 || keys <= v->count) /* there is nothing to judge, or the sample has all keys */
        return;
    for (unsigned number = 0; number < SLOTS; number++) {
        if (v->empty[number] || atomic_load(&s->modes.still[number]) || atomic_load(&s->modes.hidden[number]) ||
            !slot_lock_soon(s, (slot_t)number))
            continue;
        survey_slot(survey, v, (slot_t)number, keys, &owed);
        lock_table_unlock(&s->locks, number);
    }
    if (survey->count < SURVEY_KEYS_MIN)
        survey->count = 0;
    qsort(survey->idle_s, survey->count, sizeof *survey->idle_s, longest_first);
}

/* ---- The choice ---- */

static uint64_t idle_of(const struct candidate *c)
{
    return c->rank >> 32;
}

/* The idle time that this share of all keys had reached when the sample was taken. */
static uint64_t idle_of_share(const struct lru_survey *survey, const struct sample *v, double share)
{
    if (survey->count == 0)
        return idle_of(&v->list[(size_t)(share * (double)v->count)]);
    return survey->idle_s[(size_t)(share * (double)survey->count)] + (uint64_t)(v->now_ms / 1000 - survey->taken_ms / 1000);
}

size_t lru_count_chosen(const struct lru_survey *survey, const struct sample *v, unsigned samples, bool behind)
{
    double share = (behind ? 1.5 : 1.0) / (samples + 1);
    size_t chosen = behind ? v->count / (samples + 1) / LEAST_PART : 0;
    uint64_t old_s, middle_s;

    if (v->count == 0)
        return 0;
    old_s = idle_of_share(survey, v, share);
    middle_s = idle_of_share(survey, v, share / 2);
    if (middle_s == 0) /* nearly all keys were used in this very second, so age cannot decide */
        chosen = (size_t)(share * (double)v->count);
    while (chosen < v->count && idle_of(&v->list[chosen]) >= old_s && 2 * idle_of(&v->list[chosen]) > middle_s)
        chosen++;
    return chosen;
}
