/*
 * watches.c - a hash table of the missing keys that clients watch.
 *
 * (1) A watch is added with its key's slot locked. So a transaction that changes the key sees a bucket that is not empty, and one that
 *     finds the bucket empty takes no lock.
 * (2) `touched` is written and read with the key's slot locked.
 */
#include "engine/set/slot/watches.h"

#include "base/alloc.h"
#include "base/hash.h"

#include <stdlib.h>

struct key_watch {
    struct watches *all;
    struct key_watch *previous, *next; /* Under the bucket's lock */
    uint32_t hash;
    unsigned db;
    bool touched;
    size_t key_size;
    uint8_t key[];
};

static pthread_mutex_t *lock_of(struct watches *all, uint32_t hash)
{
    return &all->locks[hash % WATCH_BUCKETS % WATCH_LOCKS];
}

struct key_watch *watches_add(struct watches *all, unsigned db, struct slice key)
{
    struct key_watch *w = xmalloc(sizeof *w + key.size);

    *w = (struct key_watch){.all = all, .hash = hash_name(key), .db = db, .key_size = key.size};
    if (key.size > 0)
        memcpy(w->key, key.data, key.size);
    pthread_mutex_lock(lock_of(all, w->hash));
    w->next = atomic_load(&all->buckets[w->hash % WATCH_BUCKETS]);
    if (w->next != NULL)
        w->next->previous = w;
    atomic_store(&all->buckets[w->hash % WATCH_BUCKETS], w);
    pthread_mutex_unlock(lock_of(all, w->hash));
    return w;
}

void key_watch_free(struct key_watch *w)
{
    if (w == NULL)
        return;
    pthread_mutex_lock(lock_of(w->all, w->hash));
    if (w->previous != NULL)
        w->previous->next = w->next;
    else
        atomic_store(&w->all->buckets[w->hash % WATCH_BUCKETS], w->next);
    if (w->next != NULL)
        w->next->previous = w->previous;
    pthread_mutex_unlock(lock_of(w->all, w->hash));
    free(w);
}

bool key_watch_touched(const struct key_watch *w)
{
    return w->touched;
}

void watches_touch(struct watches *all, const struct obj *o)
{
    pthread_mutex_lock(lock_of(all, o->hash));
    for (struct key_watch *w = atomic_load(&all->buckets[o->hash % WATCH_BUCKETS]); w != NULL; w = w->next)
        if (w->hash == o->hash && w->db == o->db && slice_equal(slice_of(w->key, w->key_size), obj_key(o)))
            w->touched = true;
    pthread_mutex_unlock(lock_of(all, o->hash));
}
