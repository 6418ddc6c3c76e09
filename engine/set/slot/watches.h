/*
 * watches.h - notices that a key which does not exist is created or deleted, for WATCH.
 *
 * A key that exists has the position of its last change, which is enough to see any later change. A missing key has no such place, so
 * whoever watches one registers its name here.
 */
#ifndef CAIRN_ENGINE_SET_SLOT_WATCHES_H
#define CAIRN_ENGINE_SET_SLOT_WATCHES_H

#include "engine/set/object/obj.h"

#include <pthread.h>
#include <stdatomic.h>

enum { WATCH_BUCKETS = 1 << 14, WATCH_LOCKS = 64 };

struct watches {
    _Atomic(struct key_watch *) buckets[WATCH_BUCKETS]; /* by the key's hash; each list is under one of the locks */
    pthread_mutex_t locks[WATCH_LOCKS];                 /* leaves */
};

/* The key's slot must be locked. The name is copied. */
struct key_watch *watches_add(struct watches *all, unsigned db, struct slice key);

/* Any thread, with or without slots locked. Accepts NULL. */
void key_watch_free(struct key_watch *w);

/* Whether the key was created, or deleted before its time, since the watch began. The key's slot must be locked. */
bool key_watch_touched(const struct key_watch *w);

/* The key of o was created or deleted. */
void watches_touch(struct watches *all, const struct obj *o);
/* False: no missing key with that hash_name is watched. */
static inline bool watches_may_have(struct watches *all, uint32_t hash)
{
    return atomic_load_explicit(&all->buckets[hash % WATCH_BUCKETS], memory_order_relaxed) != NULL;
}
static inline void watches_note(struct watches *all, const struct obj *o)
{
    if (__builtin_expect(watches_may_have(all, o->hash), 0))
        watches_touch(all, o);
}

#endif
