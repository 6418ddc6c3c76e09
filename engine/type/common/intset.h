/*
 * intset.h - small sets of integers, which Redis keeps in ascending order. The members are stored as their decimal texts.
 *
 * New members of a PACKED set are inserted in order. A run from an earlier version or from an RDB file may have any order.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_INTSET_H
#define CAIRN_ENGINE_TYPE_COMMON_INTSET_H

#include "engine/set/object/obj.h"
#include "engine/type/common/element_list.h"

static inline bool intset_is(unsigned type, unsigned marks)
{
    return type == OBJ_SET && (marks & (OBJ_MARK_MIXED | OBJ_MARK_LARGE)) == 0;
}

/* Whether the member is the canonical text of a 64-bit integer. */
bool intset_accepts(struct slice member);

/* Compares two accepted members by their numbers. */
int intset_compare(struct slice a, struct slice b);

/* A sequence_key for the same order. */
uint64_t intset_sort_key(void *context, uint32_t hash, struct slice name, struct slice value);

bool intset_is_sorted(struct slice run);

/* Whether the packed run has the accepted member. If not, *at is the offset at which it belongs. */
bool intset_find(struct slice run, struct slice member, size_t *at);

/* How many members at the start of the list are accepted, and sorting so many. */
size_t intset_count_leading(const struct element_list *members);
void intset_sort_leading(struct element_list *members, size_t count);

#endif
