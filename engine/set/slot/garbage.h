/*
 * garbage.h - the queue of deleted collections whose rows are still in the store. Any thread adds to it, and the reaper empties it.
 */
#ifndef CAIRN_ENGINE_SET_SLOT_GARBAGE_H
#define CAIRN_ENGINE_SET_SLOT_GARBAGE_H

#include "base/types.h"

#include <stddef.h>

struct garbage { /* Elements that the reaper has to remove */
    unsigned uid;
    slot_t slot;
    uint64_t id;
};

static inline bool garbage_equal(const struct garbage *a, const struct garbage *b)
{
    return a->id == b->id && a->uid == b->uid && a->slot == b->slot;
}

struct garbage_queue *garbage_queue_new(void);
void garbage_queue_free(struct garbage_queue *q);

void garbage_add(struct garbage_queue *q, const struct garbage *g);
void garbage_remove(struct garbage_queue *q, const struct garbage *g);
size_t garbage_count(struct garbage_queue *q);

/* Returns false if the queue is empty. The first entry stays the same until it is removed. */
bool garbage_first(struct garbage_queue *q, struct garbage *out);

/* Removes the entries of a family that is gone. All slots are locked. */
void garbage_forget(struct garbage_queue *q, unsigned uid);

#endif
