/*
 * obj_priv.h - the parts of an object that only the working set uses.
 */
#ifndef CAIRN_ENGINE_SET_OBJ_PRIV_H
#define CAIRN_ENGINE_SET_OBJ_PRIV_H

#include "base/prefetch.h"
#include "engine/set/object/obj.h"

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
