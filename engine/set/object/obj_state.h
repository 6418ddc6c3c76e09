/*
 * obj_state.h - the state and the accounting of an object, which the working set keeps and the data types do not see.
 */
#ifndef CAIRN_ENGINE_SET_OBJECT_OBJ_STATE_H
#define CAIRN_ENGINE_SET_OBJECT_OBJ_STATE_H

#include "base/prefetch.h"
#include "engine/set/object/obj.h"

enum obj_state {
    STATE_DIRTY = 1,      /* not (wholly) in the store; marked in its slot's table */
    STATE_FLYING = 2,     /* picked by the writer, not yet in the store */
    STATE_TOMB = 4,       /* deleted; stays until the deletion is in the store */
    STATE_REFERENCED = 8, /* used since the eviction hand last passed */
    STATE_HELD = 32,      /* the writer has its address: stays dirty, and so in memory, until the writer has settled it */
    STATE_BLIND = 64,     /* made in replay without asking the store, which may have a BIG record of the key */
    STATE_SURE = 16,      /* the store surely has no row of this key: its tombstone need not be drained */
    STATE_AGAIN = 128,    /* changed since the writer picked it */
};

#define NEVER_MS INT64_MAX

/* Of a BIG collection, what is in memory; NULL: nothing. */
static inline struct elements *obj_elements(const struct obj *o)
{
    return o->has_body ? o->body->elements : NULL;
}
void obj_elements_set(struct obj *o, struct elements *e);

/* Bytes of memory that are accounted for it: obj_memory as it was at the last obj_mark_charged, 0 before the first. */
size_t obj_charged(const struct obj *o);
void obj_mark_charged(struct obj *o);

/* Bytes that it counts in the data set (weight.c). */
static inline uint32_t obj_weight(const struct obj *o)
{
    return o->has_body ? o->body->weight : o->small.weight;
}
void obj_weight_set(struct obj *o, uint32_t weight);

/* Into the processor's cache: the header and a usual key, without reading them; later, when they are there, the value. */
static inline void obj_prefetch(const struct obj *o)
{
    prefetch_bytes(o, sizeof *o + 24);
}

static inline void obj_prefetch_value(const struct obj *o)
{
    size_t size = o->value_size < 1024 ? o->value_size + 1 : 1024;

    if (o->has_body)
        prefetch_bytes(o->body, sizeof *o->body + size);
    else
        prefetch_bytes(obj_bytes(o), size);
}

#endif
