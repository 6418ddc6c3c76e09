/*
 * tracking_keys.c - the table of keys that clients cache, and the invalidations that a change of one causes.
 *
 * (1) A client is told of a key once; then the key is forgotten until it is read again.
 * (2) The table holds at most tracking-table-max-keys, in a share of the memory. Beyond either limit keys are forgotten at random, and
 *     reported as if they had changed.
 * (3) As in Redis a key is its name: the same name in another database counts as the same key.
 */
#include "server/pubsub/tracking_priv.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/hash.h"
#include "base/words.h"
#include "engine/set/txn/txn.h"
#include "server/node/node.h"

enum { CELLS_MIN = 16, MEMORY_PARTS = 8, KEY_OVERHEAD_BYTES = 32 /* its cell, and the allocator's rounding */ };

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

static void tell_key(struct pubsub *p, struct tracker *who, struct slice key, const void *client)
{
    struct buf text = {0};

    words_head(&text, 1);
    words_add(&text, key);
    tracker_tell(p, who, buf_slice(&text), client);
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
    shard->cells = xcalloc(shard->capacity, sizeof *shard->cells);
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

static size_t kept_bytes(const struct kept *k)
{
    return sizeof *k + k->size + k->capacity * sizeof(struct tracker *) + KEY_OVERHEAD_BYTES;
}

/* Removes the clients that no longer track, which a key that never changes would collect for ever. Leaves half of the array free. */
static void kept_make_room(struct tracking *t, struct kept *k)
{
    uint32_t count = 0, capacity;

    for (uint32_t i = 0; i < k->count; i++)
        if (atomic_load(&k->who[i]->on))
            k->who[count++] = k->who[i];
        else
            tracker_unref(t, k->who[i]);
    atomic_fetch_sub_explicit(&t->items, k->count - count, memory_order_relaxed);
    k->count = count;
    capacity = count != 0 ? 2 * count : 1;
    if (capacity <= k->capacity)
        return;
    atomic_fetch_add_explicit(&t->bytes, (capacity - k->capacity) * sizeof(struct tracker *), memory_order_relaxed);
    k->capacity = capacity;
    k->who = xrealloc(k->who, capacity * sizeof(struct tracker *));
}

/* The index that the client has, or would get. */
static uint32_t kept_place(const struct kept *k, const struct tracker *who)
{
    uint32_t low = 0, high = k->count;

    while (low < high) {
        uint32_t middle = (low + high) / 2;

        if (k->who[middle] < who)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void kept_add(struct tracking *t, struct kept *k, struct tracker *who)
{
    uint32_t at = kept_place(k, who);

    if (at < k->count && k->who[at] == who)
        return;
    if (k->count == k->capacity) {
        kept_make_room(t, k);
        at = kept_place(k, who);
    }
    memmove(&k->who[at + 1], &k->who[at], (k->count - at) * sizeof(struct tracker *));
    k->who[at] = who;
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
    atomic_fetch_sub_explicit(&t->bytes, kept_bytes(k), memory_order_relaxed);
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
        tracker_unref(p->tracking, who);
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

static bool takes_too_much_memory(const struct pubsub *p)
{
    return tracking_has_keys(p) &&
           atomic_load_explicit(&p->tracking->bytes, memory_order_relaxed) > node_memory_total(p->node) / MEMORY_PARTS;
}

void tracking_remember(struct pubsub *p, struct tracker *who, struct slice key)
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
        struct kept *k = xcalloc(1, sizeof *k + key.size);

        k->hash = hash;
        k->slot = hash_slot(key);
        k->size = key.size;
        memcpy(k->name, key.data, key.size);
        *at = k;
        shard->count++;
        atomic_fetch_add_explicit(&t->keys, 1, memory_order_relaxed);
        atomic_fetch_add_explicit(&t->bytes, kept_bytes(k), memory_order_relaxed);
    }
    kept_add(t, *at, who);
    pthread_mutex_unlock(&shard->lock);
    for (int i = 0; i < 2 && max != 0 && atomic_load_explicit(&t->keys, memory_order_relaxed) > max; i++)
        forget_some(p, hash * 2654435761u + (uint32_t)i);
    for (uint32_t i = 0; max != 0 && takes_too_much_memory(p); i++)
        forget_some(p, (hash + i) * 2654435761u);
}

/* ---- Changes ---- */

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
    struct invalidation *v = xmalloc(sizeof *v);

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
                    tracker_unref(t, taken->who[k]);
                    taken->who[k] = NULL;
                }
            if (!telling)
                taken->count = 0;
            kept_tell(p, taken, NULL);
        }
    }
}

void tracking_forget_all(struct pubsub *p)
{
    sweep(p, NULL, NULL, false);
}

void tracking_slots_gone(struct pubsub *p, pubsub_gone *gone, void *context)
{
    if (atomic_load(&p->tracking->keys) > 0)
        sweep(p, gone, context, true);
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
