/*
 * element_list.h - a list of names with values that a command owns: a sample, a range, the result of a union.
 *
 * Zeroed is empty. A list may be larger than the memory, because its buffers are spooled (base/spool.h). Go through it in order.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_ELEMENT_LIST_H
#define CAIRN_ENGINE_TYPE_COMMON_ELEMENT_LIST_H

#include "base/buf.h"
#include "base/err.h"

struct txn;

struct element_place {
    size_t at; /* the name; the value follows it */
    uint32_t name_size, value_size;
};

struct element_list {
    size_t count;      /* may be lowered, which removes elements from the end */
    struct buf places; /* struct element_place */
    struct buf bytes;
};

void element_list_free(struct element_list *l); /* leaves an empty one */
void element_list_add(struct element_list *l, struct slice name, struct slice value);
void element_list_again(struct element_list *l, size_t i); /* the element at i once more, without a copy */
void element_list_swap(struct element_list *l, size_t a, size_t b);

/*
 * Call this while a command fills the list. ERR_INVALID, with a text for the client: the list fits neither the memory nor the disk, and
 * should not grow any further. ERR_BUSY: the command is deferred (engine/set/txn/permit.h).
 */
enum err element_list_check(struct txn *t, const struct element_list *l) WARN_UNUSED;

static inline bool element_list_is_spooled(const struct element_list *l)
{
    return buf_is_spooled(&l->places) || buf_is_spooled(&l->bytes);
}

static inline struct element_place *element_list_places(const struct element_list *l)
{
    return (struct element_place *)(void *)l->places.data;
}

/* Borrowed until the next add. */
static inline struct slice element_list_name(const struct element_list *l, size_t i)
{
    const struct element_place *place = &element_list_places(l)[i];

    return slice_of(l->bytes.data + place->at, place->name_size);
}

static inline struct slice element_list_value(const struct element_list *l, size_t i)
{
    const struct element_place *place = &element_list_places(l)[i];

    return slice_of(l->bytes.data + place->at + place->name_size, place->value_size);
}

struct element_pair {
    struct slice name, value;
};

/* Negative if a comes first, positive if b does. */
typedef int element_order(const struct element_pair *a, const struct element_pair *b, const void *context);

/* Equal elements keep the order in which they were added. A spooled list is sorted by an external merge sort. */
void element_list_sort(struct element_list *l, element_order *order, const void *context);

#endif
