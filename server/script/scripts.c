/*
 * scripts.c - all of the server's scripts and interpreters, and what INFO says of them.
 */
#include "server/conf/config.h"
#include "server/script/library_priv.h"

#include <stdlib.h>
#include <sys/random.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clamp.h"
#include "base/machine.h"
#include "server/node/node.h"
#include "server/script/vm/legacy/depth.h"
#include "server/stat/watch.h"

enum { LOAD_TIMEOUT_MS = 500 };

/* maxmemory is 0 if none is set. */
static void limit_memory(struct scripts *s, int64_t maxmemory)
{
    uint64_t total = maxmemory > 0 ? (uint64_t)maxmemory : s->machine_bytes / 2;

    atomic_store_explicit(&s->memory_max, clamp_u64(total / 4, SCRIPT_MEMORY_LEAST, SCRIPT_MEMORY_MOST), memory_order_relaxed);
    atomic_store_explicit(&s->spare_max, clamp_u64(total / 1024, SCRIPT_SPARE_LEAST, SCRIPT_SPARE_MOST), memory_order_relaxed);
    cache_set_evaluated_max(s->cache, clamp_u64(total / 32, SCRIPT_CACHE_LEAST, SCRIPT_CACHE_MOST));
}

struct scripts *scripts_new(struct node *n)
{
    struct scripts *s = xcalloc(1, sizeof *s);

    s->node = n;
    atomic_init(&s->load_timeout_ms, LOAD_TIMEOUT_MS);
    s->machine_bytes = machine_here().memory_bytes;
    check(getrandom(&s->random_secret, sizeof s->random_secret, 0) == sizeof s->random_secret);
    s->cache = cache_new(n);
    limit_memory(s, 0);
    s->libraries = libraries_new();
    pthread_mutex_init(&s->lock, NULL);
    watch_open();
    depth_open();
    return s;
}

void scripts_configure(struct node *n)
{
    struct scripts *s = node_scripts(n);

    atomic_store_explicit(&s->threshold_ms, config_int(node_config(n), "busy-reply-threshold"), memory_order_relaxed);
    limit_memory(s, config_int(node_config(n), "maxmemory"));
}

void scripts_free(struct scripts *s)
{
    if (s == NULL)
        return;
    check(s->interpreters == NULL); /* their executors are gone */
    cache_free(s->cache);
    libraries_free(s->libraries);
    pthread_mutex_destroy(&s->lock);
    free(s);
}

void scripts_set_load_timeout(struct node *n, msec_t timeout_ms)
{
    atomic_store(&node_scripts(n)->load_timeout_ms, timeout_ms > 0 ? timeout_ms : LOAD_TIMEOUT_MS);
}

void scripts_allow_all(struct node *n, bool allow)
{
    atomic_store(&node_scripts(n)->allow_all, allow);
}

bool script_exists(struct scripts *s, struct slice sha)
{
    struct script *found = cache_find(s->cache, sha);

    script_unref(found);
    return found != NULL;
}

enum err script_show(struct call *c, struct slice sha)
{
    struct script *found = cache_find(node_scripts(c->node)->cache, sha);
    enum err e = found != NULL ? reply_bulk(c, slice_of(found->body, found->size)) : reply_error(c, "NOSCRIPT No matching script.");

    script_unref(found);
    return e;
}

void script_flush(struct scripts *s)
{
    cache_flush(s->cache);
}

/* ---- INFO ---- */

static uint64_t interpreter_bytes(void *scripts)
{
    struct scripts *s = scripts;
    uint64_t bytes = 0;

    pthread_mutex_lock(&s->lock);
    for (const struct interpreter *it = s->interpreters; it != NULL; it = it->next)
        bytes += atomic_load_explicit(&it->bytes_shown, memory_order_relaxed);
    pthread_mutex_unlock(&s->lock);
    return bytes;
}

static uint64_t cached_count(void *scripts)
{
    size_t count, bytes;

    cache_figures(((struct scripts *)scripts)->cache, &count, &bytes);
    return count;
}

static uint64_t cached_bytes(void *scripts)
{
    size_t count, bytes;

    cache_figures(((struct scripts *)scripts)->cache, &count, &bytes);
    return bytes;
}

static uint64_t evicted_count(void *scripts)
{
    return cache_evictions(((struct scripts *)scripts)->cache);
}

void scripts_reset_figures(struct scripts *s)
{
    cache_reset_evictions(s->cache);
}

static uint64_t library_count(void *scripts)
{
    size_t libraries, functions;

    function_counts(((struct scripts *)scripts)->node, &libraries, &functions);
    return libraries;
}

static uint64_t function_count(void *scripts)
{
    size_t libraries, functions;

    function_counts(((struct scripts *)scripts)->node, &libraries, &functions);
    return functions;
}

void scripts_report(struct node *n)
{
    struct watch *w = node_watch(n);
    struct scripts *s = node_scripts(n);

    watch_gauge_add(w, "used_memory_lua", interpreter_bytes, s);
    watch_gauge_add(w, "used_memory_scripts_eval", cached_bytes, s);
    watch_gauge_add(w, "number_of_cached_scripts", cached_count, s);
    watch_gauge_add(w, "evicted_scripts", evicted_count, s);
    watch_gauge_add(w, "number_of_libraries", library_count, s);
    watch_gauge_add(w, "number_of_functions", function_count, s);
}
