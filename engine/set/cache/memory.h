/*
 * index_limit.h - how much memory the indexes of cold keys (key_index.h) may take.
 */
#ifndef CAIRN_ENGINE_SET_INDEX_LIMIT_H
#define CAIRN_ENGINE_SET_INDEX_LIMIT_H

#include <stdint.h>

struct set;

/*
 * At first the limit is two fifths of the set's budget. It does not follow set_budget, which falls for a moment whenever memory is short:
 * a dropped index costs a pass over the store, and loses the keys' times of use. Any thread.
 */
void set_index_limit(struct set *s, uint64_t bytes);

#endif
