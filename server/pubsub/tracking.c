/*
 * tracking.c - client side caching: who keeps which keys, and telling them that a key has changed.
 *
 * (1) A key is remembered with its slot locked, before the reply leaves, and a command's changes are reported with their slots locked: none
 *     is missed. The message is sent when the transaction commits. It goes through the client's own worker and follows the
 *     reply that brought the key.
 * (2) A client is told of a key once; then the key is forgotten until it is read again.
 * (3) The table holds tracking-table-max-keys at most: beyond it keys are forgotten at random, and told as if they had changed.
 * (4) As in Redis a key is its name: the same name in another database counts as the same key.
 *
 * Locks: a shard's, or the list's; then a tracker's; then a queue's (delivery.c).
 */
#include "server/pubsub/tracking.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/words.h"
#include "engine/set/events.h"
#include "engine/set/set.h"
#include "engine/set/txn.h"
#include "server/conf/config.h"
#include "server/client/clients.h"
#include "server/node/node.h"
#include "server/pubsub/pubsub_priv.h"
#include "server/run/session.h"
#include "server/stat/watch.h"

enum { SHARDS = 64, CELLS_MIN = 16 };

struct tracker {
    atomic_uint references; /* the session's, and those of keys that it keeps */
    atomic_bool on;
    atomic_uint flags;
    struct client *client;  /* a reference */
    pthread_mutex_t lock;   /* guards what follows */
    struct client *redirect; /* a reference, or NULL */

    struct tracker *previous, *next; /* Under the list's lock, as all below */
    struct prefix **prefixes; /* of BCAST, in order */
    size_t prefix_count;
};

struct prefix {
    struct prefix *next;
    struct buf name;
    struct tracker **who;
    size_t count;
};

/* A key, and who keeps it: sorted by address. */
struct kept {
    struct kept *next;
    uint32_t hash;
    slot_t slot;
    struct tracker **who;
    uint32_t count, capacity;
    size_t size;
    uint8_t name[];
};

struct shard {
    pthread_mutex_t lock;
    struct kept **cells;
    size_t capacity, count;
};

struct tracking {
    struct shard shards[SHARDS];
    atomic_size_t keys, items; /* in the table; pairs of key and client */
    atomic_size_t keys_max;    /* 0: no limit */
    pthread_rwlock_t lock;     /* guards the list */
    struct tracker *first;
    struct prefix *first_prefix;
    atomic_size_t trackers, prefixes;
};

/* ---- Trackers ---- */

static struct tracker *tracker_of(const struct session *s)
{
    return s->tracking;
}

static void tracker_unref(struct tracker *who)
{
    if (atomic_fetch_sub(&who->references, 1) != 1)
        return;
    client_unref(who->client);
    client_unref(who->redirect);
    pthread_mutex_destroy(&who->lock);
    free(who);
}

/* keys: an array on the wire; empty: a null. client: who changed them. */
static void tell(struct pubsub *p, struct tracker *who, struct slice keys, const void *client)
{
    struct client *to;
    bool redirected; /* perhaps to itself */

    if (!atomic_load(&who->on))
        return;
    pthread_mutex_lock(&who->lock);
    redirected = who->redirect != NULL;
    to = client_ref(redirected ? who->redirect : who->client);
    pthread_mutex_unlock(&who->lock);
    if (client_is_open(to)) {
        delivery_direct(p, to, redirected ? DIRECT_REDIRECTED : DIRECT_INVALIDATE, keys, to == client);
    } else if (to != who->client) {
        struct buf id = {0};

        buf_append_format(&id, ":%llu\r\n", (unsigned long long)client_id(to));
        atomic_fetch_or(&who->flags, TRACKING_BROKEN);
        client_set_flag(who->client, CLIENT_FLAG_BROKEN_REDIRECT, true);
        delivery_direct(p, who->client, DIRECT_BROKEN, buf_slice(&id), who->client == client);
        buf_free(&id);
    }
    client_unref(to);
}

static void tell_key(struct pubsub *p, struct tracker *who, struct slice key, const void *client)
{
    struct buf text = {0};

    words_head(&text, 1);
    words_add(&text, key);
    tell(p, who, buf_slice(&text), client);
    buf_free(&text);
}

/* ---- The table ---- */

static struct shard *shard_of(struct tracking *t, uint32_t hash)
{
    return &t->shards[hash % SHARDS];
}

static struct kept **cell_of(struct shard *shard, uint32_t hash)
{
    return &shard->cells[hash / SHARDS & (shard->capacity - 1)];
}

static void shard_grow(struct shard *shard)
{
    struct shard old = *shard;

    shard->capacity = old.capacity != 0 ? 2 * old.capacity : CELLS_MIN;
    shard->cells = calloc(shard->capacity, sizeof *shard->cells);
    check(shard->cells != NULL);
    for (size_t i = 0; i < old.capacity; i++)
        for (struct kept *k = old.cells[i], *next; k != NULL; k = next) {
            struct kept **cell = cell_of(shard, k->hash);

            next = k->next;
            k->next = *cell;
            *cell = k;
        }
    free(old.cells);
}

/* Where the key is or would be linked. */
static struct kept **kept_find(struct shard *shard, uint32_t hash, struct slice key)
{
    struct kept **at = cell_of(shard, hash);

    while (*at != NULL && ((*at)->hash != hash || !slice_equal(slice_of((*at)->name, (*at)->size), key)))
        at = &(*at)->next;
    return at;
}

static void kept_add(struct tracking *t, struct kept *k, struct tracker *who)
{
    uint32_t low = 0, high = k->count;

    while (low < high) {
        uint32_t middle = (low + high) / 2;

        if (k->who[middle] == who)
            return;
        if (k->who[middle] < who)
            low = middle + 1;
        else
            high = middle;
    }
    if (k->count == k->capacity) {
        k->capacity = k->capacity != 0 ? 2 * k->capacity : 1;
        k->who = realloc(k->who, k->capacity * sizeof(struct tracker *));
        check(k->who != NULL);
    }
    memmove(&k->who[low + 1], &k->who[low], (k->count - low) * sizeof(struct tracker *));
    k->who[low] = who;
    k->count++;
    atomic_fetch_add_explicit(&who->references, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&t->items, 1, memory_order_relaxed);
}

/* Unlinks it; its owner tells and frees it when the shard is free again. */
static struct kept *kept_take(struct tracking *t, struct shard *shard, struct kept **at)
{
    struct kept *k = *at;

    *at = k->next;
    shard->count--;
    atomic_fetch_sub_explicit(&t->keys, 1, memory_order_relaxed);
    atomic_fetch_sub_explicit(&t->items, k->count, memory_order_relaxed);
    return k;
}

/* client: who changed the key. */
static void kept_tell(struct pubsub *p, struct kept *k, const struct client *client)
{
    for (uint32_t i = 0; i < k->count; i++) {
        struct tracker *who = k->who[i];
        unsigned flags = atomic_load(&who->flags);

        if ((flags & TRACKING_BCAST) == 0 && ((flags & TRACKING_NOLOOP) == 0 || who->client != client))
            tell_key(p, who, slice_of(k->name, k->size), client);
        tracker_unref(who);
    }
    free(k->who);
    free(k);
}

/* One key that happens to be there. */
static void forget_some(struct pubsub *p, uint32_t chance)
{
    struct tracking *t = p->tracking;

    for (unsigned i = 0; i < SHARDS; i++) {
        struct shard *shard = &t->shards[(chance + i) % SHARDS];
        struct kept *k = NULL;

        pthread_mutex_lock(&shard->lock);
        for (size_t n = 0; shard->count > 0 && k == NULL; n++) {
            struct kept **cell = &shard->cells[(chance / SHARDS + n) & (shard->capacity - 1)];

            if (*cell != NULL)
                k = kept_take(t, shard, cell);
        }
        pthread_mutex_unlock(&shard->lock);
        if (k != NULL) {
            kept_tell(p, k, NULL);
            return;
        }
    }
}

static void remember(struct pubsub *p, struct tracker *who, struct slice key)
{
    struct tracking *t = p->tracking;
    uint32_t hash = hash_name(key);
    struct shard *shard = shard_of(t, hash);
    size_t max = atomic_load_explicit(&t->keys_max, memory_order_relaxed);
    struct kept **at;

    pthread_mutex_lock(&shard->lock);
    if (shard->count >= shard->capacity)
        shard_grow(shard);
    at = kept_find(shard, hash, key);
    if (*at == NULL) {
        struct kept *k = calloc(1, sizeof *k + key.size);

        check(k != NULL);
        k->hash = hash;
        k->slot = hash_slot(key);
        k->size = key.size;
        memcpy(k->name, key.data, key.size);
        *at = k;
        shard->count++;
        atomic_fetch_add_explicit(&t->keys, 1, memory_order_relaxed);
    }
    kept_add(t, *at, who);
    pthread_mutex_unlock(&shard->lock);
    for (int i = 0; i < 2 && max != 0 && atomic_load_explicit(&t->keys, memory_order_relaxed) > max; i++)
        forget_some(p, hash * 2654435761u + (uint32_t)i);
}

/* ---- What the node reports ---- */

/* A command that reads has run, and its slots are locked. */
static void on_read(void *context, struct session *s, struct slice key)
{
    struct tracker *who = tracker_of(s);
    unsigned flags = atomic_load_explicit(&who->flags, memory_order_relaxed);

    if ((flags & TRACKING_BCAST) != 0 || ((flags & TRACKING_OPTIN) != 0 && !s->caching) ||
        ((flags & TRACKING_OPTOUT) != 0 && s->caching))
        return;
    remember(context, who, key);
}

/* What a transaction has changed under a prefix, as an array; its size. */
static size_t keys_under(struct slice prefix, const struct set_changes *changes, struct buf *keys, struct buf *out)
{
    struct slice key;
    size_t count = 0;

    buf_clear(keys);
    buf_clear(out);
    for (size_t at = 0; set_changes_next(changes, &at, &key);)
        if (key.size >= prefix.size && (prefix.size == 0 || memcmp(key.data, prefix.data, prefix.size) == 0)) {
            words_add(keys, key);
            count++;
        }
    words_head(out, count);
    buf_append_slice(out, buf_slice(keys));
    return count;
}

/* BCAST: one message for each prefix. */
static void tell_prefixes(struct pubsub *p, const struct set_changes *changes)
{
    struct tracking *t = p->tracking;
    struct buf keys = {0}, text = {0};

    pthread_rwlock_rdlock(&t->lock);
    for (const struct prefix *prefix = t->first_prefix; prefix != NULL; prefix = prefix->next) {
        if (keys_under(buf_slice(&prefix->name), changes, &keys, &text) == 0)
            continue;
        for (size_t i = 0; i < prefix->count; i++)
            if ((atomic_load(&prefix->who[i]->flags) & TRACKING_NOLOOP) == 0 ||
                prefix->who[i]->client != set_changes_client(changes))
                tell(p, prefix->who[i], buf_slice(&text), set_changes_client(changes));
    }
    pthread_rwlock_unlock(&t->lock);
    buf_free(&keys);
    buf_free(&text);
}

/* What a transaction has to tell when it commits. */
struct invalidation {
    struct txn_output output;
    struct pubsub *pubsub;
    const struct client *client; /* who changed the keys */
    struct kept *first;          /* taken out of the table; NULL: databases were flushed */
};

static void invalidation_release(struct txn_output *output, bool logged)
{
    struct invalidation *v = (struct invalidation *)output;

    (void)logged;
    if (v->first == NULL)
        tracking_flushed(v->pubsub);
    for (struct kept *k = v->first, *next; k != NULL; k = next) {
        next = k->next;
        kept_tell(v->pubsub, k, v->client);
    }
    free(v);
}

/* The table has forgotten these keys, so their clients must forget them too. */
static void invalidation_discard(struct txn_output *output)
{
    invalidation_release(output, false);
}

static struct txn_output *invalidation_new(struct pubsub *p, const struct client *client, struct kept *take_keys)
{
    struct invalidation *v = malloc(sizeof *v);

    check(v != NULL);
    *v = (struct invalidation){{invalidation_release, invalidation_discard}, p, client, take_keys};
    return &v->output;
}

void tracking_flushed_by(struct pubsub *p, struct txn *t)
{
    if (txn_is_open(t))
        txn_add_output(t, invalidation_new(p, NULL, NULL));
    else
        tracking_flushed(p);
}

/* The keys leave the table now, because a later command of the same transaction may read them again. */
void tracking_changed(struct pubsub *p, const struct set_changes *changes)
{
    struct tracking *t = p->tracking;
    struct kept *first = NULL, **last = &first;
    struct slice key;

    for (size_t at = 0; atomic_load_explicit(&t->keys, memory_order_relaxed) > 0 && set_changes_next(changes, &at, &key);) {
        uint32_t hash = hash_name(key);
        struct shard *shard = shard_of(t, hash);
        struct kept *k = NULL, **cell;

        pthread_mutex_lock(&shard->lock);
        if (shard->count > 0 && *(cell = kept_find(shard, hash, key)) != NULL)
            k = kept_take(t, shard, cell);
        pthread_mutex_unlock(&shard->lock);
        if (k != NULL) {
            *last = k;
            last = &k->next;
        }
    }
    *last = NULL;
    if (first != NULL)
        set_changes_add_output(changes, invalidation_new(p, set_changes_client(changes), first));
}

void tracking_committed(struct pubsub *p, const struct set_changes *changes)
{
    if (atomic_load_explicit(&p->tracking->prefixes, memory_order_relaxed) > 0)
        tell_prefixes(p, changes);
}

/* Takes all keys that are `gone` (NULL: all) out of the table; their clients are told of each if `telling`. */
static void sweep(struct pubsub *p, pubsub_gone *gone, void *context, bool telling)
{
    struct tracking *t = p->tracking;

    for (int i = 0; i < SHARDS; i++) {
        struct shard *shard = &t->shards[i];
        struct kept *taken = NULL, *next;

        pthread_mutex_lock(&shard->lock);
        for (size_t n = 0; n < shard->capacity; n++)
            for (struct kept **at = &shard->cells[n]; *at != NULL;)
                if (gone == NULL || gone(context, (*at)->slot)) {
                    struct kept *k = kept_take(t, shard, at);

                    k->next = taken;
                    taken = k;
                } else {
                    at = &(*at)->next;
                }
        pthread_mutex_unlock(&shard->lock);
        for (; taken != NULL; taken = next) {
            next = taken->next;
            if (!telling)
                for (uint32_t k = 0; k < taken->count; k++) {
                    tracker_unref(taken->who[k]);
                    taken->who[k] = NULL;
                }
            if (!telling)
                taken->count = 0;
            kept_tell(p, taken, NULL);
        }
    }
}

void tracking_flushed(struct pubsub *p)
{
    struct tracking *t = p->tracking;

    sweep(p, NULL, NULL, false);
    pthread_rwlock_rdlock(&t->lock);
    for (struct tracker *who = t->first; who != NULL; who = who->next)
        tell(p, who, (struct slice){0}, NULL);
    pthread_rwlock_unlock(&t->lock);
}

void tracking_slots_gone(struct pubsub *p, pubsub_gone *gone, void *context)
{
    if (atomic_load(&p->tracking->keys) > 0)
        sweep(p, gone, context, true);
}

void tracking_close_of(struct pubsub *p, size_t worker)
{
    struct tracking *t = p->tracking;

    pthread_rwlock_rdlock(&t->lock);
    for (struct tracker *who = t->first; who != NULL; who = who->next) {
        if (client_worker(who->client) == worker)
            client_close(who->client);
        pthread_mutex_lock(&who->lock);
        if (who->redirect != NULL && client_worker(who->redirect) == worker)
            client_close(who->redirect);
        pthread_mutex_unlock(&who->lock);
    }
    pthread_rwlock_unlock(&t->lock);
}

/* ---- Sessions ---- */

static struct prefix *prefix_make(struct tracking *t, struct slice name)
{
    struct prefix *prefix = t->first_prefix;

    while (prefix != NULL && !slice_equal(buf_slice(&prefix->name), name))
        prefix = prefix->next;
    if (prefix != NULL)
        return prefix;
    prefix = calloc(1, sizeof *prefix);
    check(prefix != NULL);
    buf_append_slice(&prefix->name, name);
    prefix->next = t->first_prefix;
    t->first_prefix = prefix;
    atomic_fetch_add(&t->prefixes, 1);
    return prefix;
}

static void prefix_join(struct tracking *t, struct tracker *who, struct slice name)
{
    struct prefix *prefix = prefix_make(t, name);
    size_t at = 0;

    while (at < who->prefix_count && slice_compare(buf_slice(&who->prefixes[at]->name), name) < 0)
        at++;
    if (at < who->prefix_count && who->prefixes[at] == prefix)
        return;
    who->prefixes = realloc(who->prefixes, (who->prefix_count + 1) * sizeof(struct prefix *));
    prefix->who = realloc(prefix->who, (prefix->count + 1) * sizeof(struct tracker *));
    check(who->prefixes != NULL && prefix->who != NULL);
    memmove(&who->prefixes[at + 1], &who->prefixes[at], (who->prefix_count - at) * sizeof(struct prefix *));
    who->prefixes[at] = prefix;
    who->prefix_count++;
    prefix->who[prefix->count++] = who;
}

static void prefix_leave(struct tracking *t, struct tracker *who, struct prefix *prefix)
{
    struct prefix **link = &t->first_prefix;

    for (size_t i = 0; i < prefix->count; i++)
        if (prefix->who[i] == who)
            prefix->who[i] = prefix->who[--prefix->count];
    if (prefix->count > 0)
        return;
    while (*link != prefix)
        link = &(*link)->next;
    *link = prefix->next;
    atomic_fetch_sub(&t->prefixes, 1);
    buf_free(&prefix->name);
    free(prefix->who);
    free(prefix);
}

static struct tracker *tracker_add(struct tracking *t, struct client *client)
{
    struct tracker *who = calloc(1, sizeof *who);

    check(who != NULL);
    atomic_init(&who->references, 1);
    atomic_init(&who->on, true);
    who->client = client_ref(client);
    pthread_mutex_init(&who->lock, NULL);
    who->next = t->first;
    if (who->next != NULL)
        who->next->previous = who;
    t->first = who;
    atomic_fetch_add(&t->trackers, 1);
    return who;
}

void tracking_on(struct pubsub *p, struct session *s, const struct tracking_options *options)
{
    struct tracking *t = p->tracking;
    struct client *before;
    struct tracker *who;

    pthread_rwlock_wrlock(&t->lock);
    if (s->tracking == NULL)
        s->tracking = tracker_add(t, s->client);
    who = tracker_of(s);
    atomic_store(&who->flags, options->flags);
    for (size_t i = 0; i < options->prefix_count; i++)
        prefix_join(t, who, options->prefixes[i]);
    if ((options->flags & TRACKING_BCAST) != 0 && options->prefix_count == 0)
        prefix_join(t, who, SLICE_LITERAL(""));
    pthread_mutex_lock(&who->lock);
    before = who->redirect;
    who->redirect = options->redirect;
    pthread_mutex_unlock(&who->lock);
    pthread_rwlock_unlock(&t->lock);
    client_unref(before);
    client_set_tracking(s->client, true, (options->flags & TRACKING_BCAST) != 0,
                        options->redirect != NULL ? client_id(options->redirect) : 0);
    keyspace_listen(p);
}

void tracking_off(struct pubsub *p, struct session *s)
{
    struct tracking *t = p->tracking;
    struct tracker *who = tracker_of(s);

    if (who == NULL)
        return;
    pthread_rwlock_wrlock(&t->lock);
    *(who->previous != NULL ? &who->previous->next : &t->first) = who->next;
    if (who->next != NULL)
        who->next->previous = who->previous;
    atomic_store(&who->on, false);
    atomic_fetch_sub(&t->trackers, 1);
    for (size_t i = 0; i < who->prefix_count; i++)
        prefix_leave(t, who, who->prefixes[i]);
    free(who->prefixes);
    who->prefixes = NULL;
    who->prefix_count = 0;
    pthread_rwlock_unlock(&t->lock);
    s->tracking = NULL;
    s->caching = false;
    client_set_tracking(s->client, false, false, 0);
    tracker_unref(who); /* keys that it keeps have references until they change */
    keyspace_listen(p);
}

unsigned tracking_flags(const struct session *s)
{
    return atomic_load(&tracker_of(s)->flags);
}

uint64_t tracking_redirect(const struct session *s)
{
    struct tracker *who = tracker_of(s);

    return who->redirect != NULL ? client_id(who->redirect) : 0; /* only its own session changes it */
}

size_t tracking_prefix_count(const struct session *s)
{
    return tracker_of(s)->prefix_count;
}

struct slice tracking_prefix(const struct session *s, size_t i)
{
    return buf_slice(&tracker_of(s)->prefixes[i]->name);
}

bool tracking_any(const struct pubsub *p)
{
    return atomic_load(&p->tracking->trackers) > 0;
}

bool tracking_has_keys(const struct pubsub *p)
{
    return atomic_load_explicit(&p->tracking->keys, memory_order_relaxed) > 0;
}

void tracking_keys_max(struct pubsub *p, size_t keys)
{
    atomic_store(&p->tracking->keys_max, keys);
    for (uint32_t chance = 0; keys != 0 && atomic_load(&p->tracking->keys) > keys; chance += 2654435761u)
        forget_some(p, chance);
}

/* ---- Life ---- */

static void on_session_end(void *context, struct session *s)
{
    tracking_off(context, s);
}

static uint64_t keys_gauge(void *context)
{
    return atomic_load(&((struct tracking *)context)->keys);
}

static uint64_t items_gauge(void *context)
{
    return atomic_load(&((struct tracking *)context)->items);
}

static uint64_t prefixes_gauge(void *context)
{
    return atomic_load(&((struct tracking *)context)->prefixes);
}

void tracking_open(struct pubsub *p)
{
    struct tracking *t = calloc(1, sizeof *t);

    check(t != NULL);
    p->tracking = t;
    for (int i = 0; i < SHARDS; i++)
        pthread_mutex_init(&t->shards[i].lock, NULL);
    pthread_rwlock_init(&t->lock, NULL);
    node_set_read(p->node, on_read, p);
    node_add_session_end(p->node, on_session_end, p);
    watch_gauge_add(node_watch(p->node), "tracking_total_keys", keys_gauge, t);
    watch_gauge_add(node_watch(p->node), "tracking_total_items", items_gauge, t);
    watch_gauge_add(node_watch(p->node), "tracking_total_prefixes", prefixes_gauge, t);
    if (node_config(p->node) != NULL)
        tracking_keys_max(p, (size_t)config_int(node_config(p->node), "tracking-table-max-keys"));
}

void tracking_close(struct pubsub *p)
{
    struct tracking *t = p->tracking;

    sweep(p, NULL, NULL, false);
    check(t->first == NULL);
    for (int i = 0; i < SHARDS; i++) {
        pthread_mutex_destroy(&t->shards[i].lock);
        free(t->shards[i].cells);
    }
    pthread_rwlock_destroy(&t->lock);
    free(t);
}
