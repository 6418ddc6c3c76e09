/*
 * cache.c - the bodies of scripts by their SHA1, for EVALSHA.
 *
 * What SCRIPT LOAD brought stays until SCRIPT FLUSH. What EVAL brought makes room, least recently used first, when there is too much of
 * it: programs that build every script anew would fill the memory. Interpreters drop what they compiled when `generation` changes: after
 * a flush, and whenever the evicted scripts add up to half of the limit.
 *
 * Only the first use of a script after each addition to the cache takes the lock, so a steady set of scripts runs without it.
 */
#include "server/script/script_priv.h"

#include <openssl/sha.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"

enum { EVALUATED_MAX = 10000, BUCKETS = 1024, SHA_BYTES = 20 };

struct entry {
    struct entry *next;              /* in its bucket */
    struct entry *newer, *older;     /* of those that EVAL brought */
    bool kept;
    struct script *script;
};

struct cache {
    struct node *node;
    pthread_mutex_t lock;
    struct entry *buckets[BUCKETS];
    struct entry *newest, *oldest;
    size_t count, evaluated, bytes;
    size_t evaluated_bytes, evicted_bytes; /* the latter in this generation */
    atomic_size_t evaluated_bytes_max;
    uint64_t flushed_generation;           /* the one that the last flush began */
    atomic_uint_fast64_t generation, additions, evictions;
};

void script_sha(struct slice body, char out[SCRIPT_SHA + 1])
{
    static const char digits[] = "0123456789abcdef";
    unsigned char sum[SHA_BYTES];

    SHA1(body.data, body.size, sum);
    for (int i = 0; i < SHA_BYTES; i++) {
        out[2 * i] = digits[sum[i] >> 4];
        out[2 * i + 1] = digits[sum[i] & 15];
    }
    out[SCRIPT_SHA] = '\0';
}

void script_unref(struct script *s)
{
    if (s != NULL && atomic_fetch_sub(&s->references, 1) == 1)
        free(s);
}

static struct script *ref(struct script *s)
{
    atomic_fetch_add(&s->references, 1);
    return s;
}

struct cache *cache_new(struct node *n)
{
    struct cache *c = xcalloc(1, sizeof *c);

    c->node = n;
    pthread_mutex_init(&c->lock, NULL);
    atomic_init(&c->generation, 1);
    return c;
}

/* ---- Under the lock ---- */

static int digit(char c)
{
    return c <= '9' ? c - '0' : (c | 0x20) - 'a' + 10;
}

static struct entry **place_of(struct cache *c, const char *sha)
{
    unsigned bucket = (unsigned)(digit(sha[0]) << 8 | digit(sha[1]) << 4 | digit(sha[2])) % BUCKETS;
    struct entry **at = &c->buckets[bucket];

    while (*at != NULL && strncasecmp((*at)->script->sha, sha, SCRIPT_SHA) != 0)
        at = &(*at)->next;
    return at;
}

static void unlink_age(struct cache *c, struct entry *e)
{
    if (e->kept)
        return;
    *(e->newer != NULL ? &e->newer->older : &c->newest) = e->older;
    *(e->older != NULL ? &e->older->newer : &c->oldest) = e->newer;
    c->evaluated--;
    c->evaluated_bytes -= e->script->size;
}

static void link_newest(struct cache *c, struct entry *e)
{
    if (e->kept)
        return;
    e->newer = NULL;
    e->older = c->newest;
    *(e->older != NULL ? &e->older->newer : &c->oldest) = e;
    c->newest = e;
    c->evaluated++;
    c->evaluated_bytes += e->script->size;
}

static void drop(struct cache *c, struct entry **at)
{
    struct entry *e = *at;

    check(e != NULL);
    *at = e->next;
    unlink_age(c, e);
    c->count--;
    atomic_store(&e->script->used_at, 0);
    c->bytes -= e->script->size;
    script_unref(e->script);
    free(e);
}

static void drop_all(struct cache *c)
{
    for (unsigned i = 0; i < BUCKETS; i++)
        while (c->buckets[i] != NULL)
            drop(c, &c->buckets[i]);
}

static struct entry *add(struct cache *c, struct entry **at, struct slice body, const char *sha, bool kept)
{
    struct entry *e = xcalloc(1, sizeof *e);
    struct script *s = xmalloc(sizeof *s + body.size);

    *s = (struct script){.references = 1, .flushes = (reach_of_names(c->node, body) & REACH_FLUSH) != 0, .size = body.size};
    memcpy(s->sha, sha, sizeof s->sha);
    memcpy(s->body, body.data, body.size);
    *e = (struct entry){.script = s, .kept = kept};
    *at = e;
    c->count++;
    c->bytes += body.size;
    link_newest(c, e);
    atomic_fetch_add(&c->additions, 1);
    return e;
}

/* The newest script stays, however long it is. */
static void make_room(struct cache *c)
{
    size_t bytes_max = atomic_load_explicit(&c->evaluated_bytes_max, memory_order_relaxed);

    while (c->evaluated > EVALUATED_MAX || (c->evaluated > 1 && c->evaluated_bytes > bytes_max)) {
        atomic_fetch_add(&c->evictions, 1);
        c->evicted_bytes += c->oldest->script->size;
        drop(c, place_of(c, c->oldest->script->sha));
    }
    if (c->evicted_bytes > bytes_max / 2) {
        c->evicted_bytes = 0;
        atomic_fetch_add(&c->generation, 1);
    }
}

/* ---- Any thread ---- */

void cache_set_evaluated_max(struct cache *c, size_t bytes)
{
    atomic_store_explicit(&c->evaluated_bytes_max, bytes, memory_order_relaxed);
}

void cache_free(struct cache *c)
{
    if (c == NULL)
        return;
    drop_all(c);
    pthread_mutex_destroy(&c->lock);
    free(c);
}

static bool is_sha(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (!((text.data[i] >= '0' && text.data[i] <= '9') || ((text.data[i] | 0x20) >= 'a' && (text.data[i] | 0x20) <= 'f')))
            return false;
    return text.size == SCRIPT_SHA;
}

struct script *cache_find(struct cache *c, struct slice sha)
{
    struct script *found = NULL;
    const struct entry *e;

    if (!is_sha(sha))
        return NULL;
    pthread_mutex_lock(&c->lock);
    e = *place_of(c, (const char *)sha.data);
    if (e != NULL)
        found = ref(e->script);
    pthread_mutex_unlock(&c->lock);
    return found;
}

struct script *cache_add(struct cache *c, struct slice body, bool kept)
{
    char sha[SCRIPT_SHA + 1];
    struct script *found;
    struct entry **at, *e;

    script_sha(body, sha);
    pthread_mutex_lock(&c->lock);
    at = place_of(c, sha);
    e = *at != NULL ? *at : add(c, at, body, sha, kept);
    if (kept && !e->kept) {
        unlink_age(c, e);
        e->kept = true;
    }
    found = ref(e->script);
    make_room(c);
    pthread_mutex_unlock(&c->lock);
    return found;
}

void cache_note_use(struct cache *c, struct script *s, uint64_t generation)
{
    struct entry **at;

    if (atomic_load_explicit(&s->used_at, memory_order_relaxed) == atomic_load_explicit(&c->additions, memory_order_relaxed))
        return;
    pthread_mutex_lock(&c->lock);
    at = place_of(c, s->sha);
    if (*at != NULL) {
        unlink_age(c, *at);
        link_newest(c, *at);
    } else if (generation >= c->flushed_generation) {
        (void)add(c, at, slice_of(s->body, s->size), s->sha, false);
        make_room(c);
    }
    atomic_store(&s->used_at, atomic_load(&c->additions));
    pthread_mutex_unlock(&c->lock);
}

void cache_flush(struct cache *c)
{
    pthread_mutex_lock(&c->lock);
    drop_all(c);
    c->flushed_generation = atomic_fetch_add(&c->generation, 1) + 1;
    pthread_mutex_unlock(&c->lock);
}

uint64_t cache_generation(const struct cache *c)
{
    return atomic_load_explicit(&c->generation, memory_order_acquire);
}

uint64_t cache_evictions(const struct cache *c)
{
    return atomic_load(&c->evictions);
}

void cache_reset_evictions(struct cache *c)
{
    atomic_store(&c->evictions, 0);
}

void cache_figures(struct cache *c, size_t *count, size_t *bytes)
{
    pthread_mutex_lock(&c->lock);
    *count = c->count;
    *bytes = c->bytes;
    pthread_mutex_unlock(&c->lock);
}
