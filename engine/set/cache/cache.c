/*
 * cache.c - sets up the cache, and keeps the list of accounts.
 */
#include "engine/set/cache/cache.h"

#include "base/thread.h"
#include "engine/set/cache/key_index.h"
#include "engine/set/cache/weight.h"

#include <sys/random.h>

void cache_init(struct set *s, uint64_t budget_bytes)
{
    struct cache *c = cache_of(s);

    c->opened_s = (uint32_t)(clock_ms(CLOCK_REALTIME) / 1000);
    atomic_init(&c->budget_bytes, budget_bytes);
    atomic_init(&c->share_bytes, budget_bytes);
    atomic_init(&c->key_index.bytes_max, (int64_t)(budget_bytes / 5 * 2));
    check(getrandom(&c->key_index.secret, sizeof c->key_index.secret, 0) == sizeof c->key_index.secret);
    pthread_mutex_init(&c->accounts.lock, NULL);
    pthread_mutex_init(&c->maxdata.lock, NULL);
    thread_cond_init(&c->maxdata.room);
}

void cache_fini(struct set *s)
{
    struct space *space;

    check(cache_of(s)->accounts.first == NULL); /* every transaction is freed before its set */
    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;)
        for (unsigned i = 0; (i = slot_bits_next(&space->indexed, i)) < SLOTS; i++)
            key_index_drop(s, &space->slots[i]);
}

void account_open(struct account *a, struct set *s)
{
    struct accounts *all = &cache_of(s)->accounts;

    a->set = s;
    pthread_mutex_lock(&all->lock);
    a->next = all->first;
    all->first = a;
    pthread_mutex_unlock(&all->lock);
}

void account_close(struct account *a)
{
    struct accounts *all = &cache_of(a->set)->accounts;
    struct account **at;

    pthread_mutex_lock(&all->lock);
    for (at = &all->first; *at != a; at = &(*at)->next)
        check(*at != NULL);
    *at = a->next;
    all->hits += atomic_load(&a->hits);
    all->misses += atomic_load(&a->misses);
    pthread_mutex_unlock(&all->lock);
    delta_pass_on(a, true);
    weight_pass_on(a);
}

struct account_totals account_totals(struct set *s)
{
    struct accounts *all = &cache_of(s)->accounts;
    struct account_totals totals;

    pthread_mutex_lock(&all->lock);
    totals = (struct account_totals){.hits = all->hits, .misses = all->misses, .active_since = UINT64_MAX};
    for (const struct account *a = all->first; a != NULL; a = a->next) {
        lsn_t active = atomic_load(&a->active_since);

        if (active != 0 && active < totals.active_since)
            totals.active_since = active;
        totals.hits += atomic_load_explicit(&a->hits, memory_order_relaxed);
        totals.misses += atomic_load_explicit(&a->misses, memory_order_relaxed);
        totals.weight_delta += atomic_load_explicit(&a->weight_delta, memory_order_relaxed);
    }
    pthread_mutex_unlock(&all->lock);
    return totals;
}
