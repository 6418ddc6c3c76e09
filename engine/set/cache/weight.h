/*
 * weight.h - the size of the data set in bytes, which maxdata limits.
 */
#ifndef CAIRN_ENGINE_SET_CACHE_WEIGHT_H
#define CAIRN_ENGINE_SET_CACHE_WEIGHT_H

#include "engine/set/cache/cache.h"

struct weighing { /* the progress of weighing */
    unsigned slot, turn;
    msec_t retry_ms; /* after a read error, the next pass waits until then */
};
uint32_t weight_of(const struct obj *o); /* as obj_weight has it */
uint64_t weight_bytes(const struct obj *o);
uint32_t weight_of_string(size_t key_size, size_t value_size);                          /* of a PLAIN one */
void weigh_change(struct account *a, struct space *space, struct obj *o, bool renamed); /* at the commit */
void weight_pass_on(struct account *a);
void weight_forget(struct set *s, struct slot *slot);  /* the slot is emptied: it is locked */
void weight_unknown(struct set *s, struct slot *slot); /* keys have come that no transaction made */
void weigh_some(struct set *s, struct weighing *w, int64_t until_us);

#endif
