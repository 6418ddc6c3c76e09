/*
 * hot_keys.c - the most costly keys in bounded memory: a weighted Misra-Gries summary for each bucket of a hash table.
 *
 * (1) A key that finds its bucket full takes the same credit from all entries there and from itself, until one has none left.
 *     So a key that causes more than a fifth of its bucket's cost is in the table at the end.
 * (2) An entry's cost is what was added since it came in: a lower bound.
 * One lock guards everything; commands take it only during a recording.
 */
#include "server/run/hot_keys.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/rng.h"

enum { BUCKETS = 1024, WAYS = 4, ENTRIES = BUCKETS * WAYS };

struct entry {
    uint64_t hash, credit;
    struct hot_key key;
};

struct clocks {
    msec_t steady_ms, user_ms, system_ms;
};

struct recording {
    struct hot_report report; /* without durations and keys */
    struct clocks began, ended;
    struct rng rng;
    struct entry tables[HOT_METRICS][ENTRIES];
};

struct hot_keys {
    atomic_bool active; /* changed under lock */
    pthread_mutex_t lock;
    struct recording *recording;
};

static struct clocks clocks_now(void)
{
    struct rusage used;

    getrusage(RUSAGE_SELF, &used);
    return (struct clocks){clock_steady_ms(), used.ru_utime.tv_sec * 1000 + used.ru_utime.tv_usec / 1000,
                           used.ru_stime.tv_sec * 1000 + used.ru_stime.tv_usec / 1000};
}

static void forget(struct hot_keys *h)
{
    for (size_t m = 0; m < HOT_METRICS && h->recording != NULL; m++)
        for (size_t i = 0; i < ENTRIES; i++)
            buf_free(&h->recording->tables[m][i].key.name);
    free(h->recording);
    h->recording = NULL;
}

struct hot_keys *hot_keys_new(void)
{
    struct hot_keys *h = xcalloc(1, sizeof *h);

    pthread_mutex_init(&h->lock, NULL);
    return h;
}

void hot_keys_free(struct hot_keys *h)
{
    if (h == NULL)
        return;
    forget(h);
    pthread_mutex_destroy(&h->lock);
    free(h);
}

/* ---- Start and end ---- */

bool hot_keys_active(const struct hot_keys *h)
{
    return atomic_load_explicit(&h->active, memory_order_relaxed);
}

bool hot_keys_start(struct hot_keys *h, const struct hot_options *options)
{
    bool idle;

    pthread_mutex_lock(&h->lock);
    idle = !atomic_exchange(&h->active, true);
    if (idle) {
        forget(h);
        h->recording = xcalloc(1, sizeof *h->recording);
        h->recording->report.options = *options;
        h->recording->report.began_ms = clock_ms(CLOCK_REALTIME);
        h->recording->began = clocks_now();
        rng_seed(&h->recording->rng, 1);
    }
    pthread_mutex_unlock(&h->lock);
    return idle;
}

static bool is_over(const struct recording *r)
{
    return r->report.options.duration_ms != 0 && clock_steady_ms() - r->began.steady_ms >= r->report.options.duration_ms;
}

static bool stop(struct hot_keys *h, bool only_if_over)
{
    bool stops;

    pthread_mutex_lock(&h->lock);
    stops = hot_keys_active(h) && (!only_if_over || is_over(h->recording));
    if (stops) {
        h->recording->ended = clocks_now();
        atomic_store(&h->active, false);
    }
    pthread_mutex_unlock(&h->lock);
    return stops;
}

bool hot_keys_stop(struct hot_keys *h)
{
    return stop(h, false);
}

void hot_keys_tick(void *hot_keys, msec_t now_ms)
{
    (void)now_ms;
    (void)stop(hot_keys, true);
}

bool hot_keys_reset(struct hot_keys *h)
{
    bool idle;

    pthread_mutex_lock(&h->lock);
    idle = !hot_keys_active(h);
    if (idle)
        forget(h);
    pthread_mutex_unlock(&h->lock);
    return idle;
}

/* ---- Counting ---- */

static void count_key(struct entry table[ENTRIES], struct slice key, uint64_t cost)
{
    uint64_t hash = hash_sum(key), taken;
    struct entry *bucket = &table[hash % BUCKETS * WAYS], *poorest = bucket;

    for (struct entry *e = bucket; e < bucket + WAYS; e++) {
        if (e->hash == hash) {
            e->credit += cost;
            e->key.cost += cost;
            return;
        }
        if (e->credit < poorest->credit)
            poorest = e;
    }
    taken = cost < poorest->credit ? cost : poorest->credit;
    for (struct entry *e = bucket; e < bucket + WAYS; e++)
        e->credit -= taken;
    if (taken == cost)
        return;
    poorest->hash = hash;
    poorest->credit = cost - taken;
    poorest->key.cost = cost;
    buf_clear(&poorest->key.name);
    buf_append(&poorest->key.name, key.data, key.size < HOT_NAME_BYTES_MAX ? key.size : HOT_NAME_BYTES_MAX);
}

static void count_command(struct recording *r, const struct slice *keys, size_t count, const uint64_t cost[HOT_METRICS])
{
    const struct hot_options *o = &r->report.options;
    bool selected = !o->some_slots || o->slots[hash_slot(keys[0])];
    bool sampled = selected && rng_below(&r->rng, o->sample) == 0;

    for (size_t m = 0; m < HOT_METRICS; m++) {
        r->report.by[m].all += cost[m];
        r->report.by[m].selected += selected ? cost[m] : 0;
        r->report.by[m].sampled += sampled ? cost[m] : 0;
        for (size_t i = 0; sampled && o->metrics[m] && i < count; i++)
            count_key(r->tables[m], keys[i], cost[m] / count);
    }
}

void hot_keys_add(struct hot_keys *h, const struct slice *keys, size_t count, const uint64_t cost[HOT_METRICS])
{
    pthread_mutex_lock(&h->lock);
    if (hot_keys_active(h))
        count_command(h->recording, keys, count, cost);
    pthread_mutex_unlock(&h->lock);
}

/* ---- Reports ---- */

static void rank(const struct entry table[ENTRIES], size_t most, struct hot_ranking *out)
{
    const struct hot_key *top[HOT_KEYS_MAX + 1];
    size_t count = 0;

    for (const struct entry *e = table; e < table + ENTRIES; e++) {
        size_t at = count;

        for (; at > 0 && top[at - 1]->cost < e->key.cost; at--)
            top[at] = top[at - 1];
        top[at] = &e->key;
        if (count < most && e->key.cost > 0)
            count++;
    }
    for (out->count = 0; out->count < count; out->count++) {
        out->keys[out->count].cost = top[out->count]->cost;
        buf_append_slice(&out->keys[out->count].name, buf_slice(&top[out->count]->name));
    }
}

static struct hot_report *report_of(const struct recording *r, bool active)
{
    const struct clocks end = active ? clocks_now() : r->ended;
    struct hot_report *report = xmalloc(sizeof *report);

    *report = r->report;
    report->active = active;
    report->duration_ms = end.steady_ms - r->began.steady_ms;
    report->user_ms = end.user_ms - r->began.user_ms;
    report->system_ms = end.system_ms - r->began.system_ms;
    for (size_t m = 0; m < HOT_METRICS; m++)
        rank(r->tables[m], report->options.count, &report->by[m]);
    return report;
}

struct hot_report *hot_report_new(struct hot_keys *h)
{
    struct hot_report *report;

    pthread_mutex_lock(&h->lock);
    report = h->recording != NULL ? report_of(h->recording, hot_keys_active(h)) : NULL;
    pthread_mutex_unlock(&h->lock);
    return report;
}

void hot_report_free(struct hot_report *r)
{
    for (size_t m = 0; m < HOT_METRICS && r != NULL; m++)
        for (size_t i = 0; i < r->by[m].count; i++)
            buf_free(&r->by[m].keys[i].name);
    free(r);
}
