/*
 * insertion_order.h - the order in which the names of a small BIG hash or set were added.
 *
 * The rows are ordered by hash, so the record lists a fingerprint of each name, after struct obj_big. On disk: never change.
 *
 *   list    | 1 | entry | entry ...                          Its size is odd, unlike that of a tag (obj_timed_tag).
 *   short   | 0, fingerprint |                               Each cell is 16 bits, little endian, and begins with the bit that is shown.
 *   long    | 1, fingerprint | 1, sum | 1, sum | 1, sum |
 *
 * The fingerprint is the low 15 bits of hash_name. A name gets a long entry if another name has its short one. The sum is the low 45 bits
 * of hash_sum, lowest first.
 *
 * Any bytes are a usable list: entries without an element are ignored, and elements without an entry come last. That matters because
 * versions that do not know the list keep it unchanged while they add and remove elements.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_INSERTION_ORDER_H
#define CAIRN_ENGINE_TYPE_COMMON_INSERTION_ORDER_H

#include "engine/set/object/obj.h"

enum {
    INSERTION_CELLS_MAX = 2048, /* enough for 512 long entries; also the position of a name without an entry */
    INSERTION_BUCKETS = 2048,
};

/* `record` is the value of a BIG hash or set. */
static inline bool insertion_order_exists(struct slice record)
{
    return record.size > sizeof(struct obj_big) && record.size % 2 == 1;
}

/* Gives a BIG object an empty list, unless it has OBJ_MARK_LARGE. Calling txn_changed is left to the caller, also for the others. */
void insertion_order_begin(struct obj *o);

/* These do nothing to an object without a list. Appending drops the list of an object that has OBJ_MARK_LARGE by now. */
void insertion_order_append(struct obj *o, struct slice name);
void insertion_order_remove(struct obj *o, struct slice name);
void insertion_order_move_last(struct obj *o, struct slice name);
void insertion_order_move_first(struct obj *o, struct slice name);
void insertion_order_drop(struct obj *o);

/* An index for looking up many names. It borrows the record. The fields are private. */
struct insertion_index {
    const uint8_t *cells;
    uint16_t first[INSERTION_BUCKETS], next[INSERTION_CELLS_MAX]; /* chains of positions plus 1 */
};

void insertion_index_init(struct insertion_index *index, struct slice record);

/* Earlier names have lower positions. `hash` is hash_name(name). */
unsigned insertion_index_position(const struct insertion_index *index, uint32_t hash, struct slice name);

#endif
