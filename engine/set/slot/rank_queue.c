/*
 * rank_queue.c - a short array of requests without duplicates.
 */
#include "engine/set/slot/rank_queue.h"

#include "base/alloc.h"

#include <pthread.h>
#include <stdlib.h>

enum { QUEUE_MAX = 64 };

struct rank_queue {
    pthread_mutex_t lock; /* a leaf; only the background thread changes or removes the first request */
    struct rank_request requests[QUEUE_MAX];
    size_t count;
};

struct rank_queue *rank_queue_new(void)
{
    struct rank_queue *q = xcalloc(1, sizeof *q);

    pthread_mutex_init(&q->lock, NULL);
    return q;
}

void rank_queue_free(struct rank_queue *q)
{
    if (q == NULL)
        return;
    for (size_t i = 0; i < q->count; i++)
        buf_free(&q->requests[i].key);
    pthread_mutex_destroy(&q->lock);
    free(q);
}

void rank_queue_add(struct rank_queue *q, const struct obj *o)
{
    bool known = false;

    pthread_mutex_lock(&q->lock);
    for (size_t i = 0; i < q->count && !known; i++)
        known = q->requests[i].db == o->db && slice_equal(buf_slice(&q->requests[i].key), obj_key(o));
    if (!known && q->count < QUEUE_MAX) {
        q->requests[q->count] = (struct rank_request){.db = o->db};
        buf_append_slice(&q->requests[q->count++].key, obj_key(o));
    }
    pthread_mutex_unlock(&q->lock);
}

const struct rank_request *rank_queue_first(struct rank_queue *q)
{
    const struct rank_request *first;

    pthread_mutex_lock(&q->lock);
    first = q->count > 0 ? &q->requests[0] : NULL;
    pthread_mutex_unlock(&q->lock);
    return first;
}

void rank_queue_remove_first(struct rank_queue *q)
{
    pthread_mutex_lock(&q->lock);
    buf_free(&q->requests[0].key);
    memmove(q->requests, q->requests + 1, --q->count * sizeof *q->requests);
    pthread_mutex_unlock(&q->lock);
}
