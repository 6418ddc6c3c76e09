/*
 * rank_queue.h - the sorted sets that wait for their rank counts. Queries add them, and the background thread builds the counts.
 */
#ifndef CAIRN_ENGINE_SET_SLOT_RANK_QUEUE_H
#define CAIRN_ENGINE_SET_SLOT_RANK_QUEUE_H

#include "base/buf.h"
#include "engine/set/object/obj.h"

struct rank_request {
    unsigned db;
    struct buf key;
};

struct rank_queue *rank_queue_new(void);
void rank_queue_free(struct rank_queue *q);

/* Any thread may call this. A full queue drops the request, and the next query repeats it. */
void rank_queue_add(struct rank_queue *q, const struct obj *o);

/* For one thread. The oldest request, or NULL if there is none, stays valid until that thread removes it. */
const struct rank_request *rank_queue_first(struct rank_queue *q);
void rank_queue_remove_first(struct rank_queue *q);

#endif
