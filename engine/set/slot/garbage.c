/*
 * garbage.c - the queue is an unordered array. It is not saved, because every entry has a garbage row in the store.
 */
#include "engine/set/slot/garbage.h"

#include "base/alloc.h"

#include <pthread.h>
#include <stdlib.h>

struct garbage_queue {
    pthread_mutex_t lock; /* guards the rest; a leaf */
    struct garbage *list;
    size_t count, capacity;
};

struct garbage_queue *garbage_queue_new(void)
{
    struct garbage_queue *q = xcalloc(1, sizeof *q);

    pthread_mutex_init(&q->lock, NULL);
    return q;
}

void garbage_queue_free(struct garbage_queue *q)
{
    if (q != NULL)
        free(q->list);
    free(q);
}

void garbage_add(struct garbage_queue *q, const struct garbage *g)
{
    pthread_mutex_lock(&q->lock);
    ALLOC_GROW(q->list, q->count, q->capacity, 64);
    q->list[q->count++] = *g;
    pthread_mutex_unlock(&q->lock);
}

size_t garbage_count(struct garbage_queue *q)
{
    size_t count;

    pthread_mutex_lock(&q->lock);
    count = q->count;
    pthread_mutex_unlock(&q->lock);
    return count;
}

void garbage_forget(struct garbage_queue *q, unsigned uid)
{
    size_t kept = 0;

    pthread_mutex_lock(&q->lock);
    for (size_t i = 0; i < q->count; i++)
        if (q->list[i].uid != uid)
            q->list[kept++] = q->list[i];
    q->count = kept;
    pthread_mutex_unlock(&q->lock);
}

bool garbage_first(struct garbage_queue *q, struct garbage *out)
{
    bool found;

    pthread_mutex_lock(&q->lock);
    found = q->count > 0;
    if (found)
        *out = q->list[0];
    pthread_mutex_unlock(&q->lock);
    return found;
}

void garbage_remove(struct garbage_queue *q, const struct garbage *g)
{
    pthread_mutex_lock(&q->lock);
    for (size_t i = 0; i < q->count; i++)
        if (garbage_equal(&q->list[i], g)) {
            q->list[i] = q->list[--q->count];
            break;
        }
    pthread_mutex_unlock(&q->lock);
}
