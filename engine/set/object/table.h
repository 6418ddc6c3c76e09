/*
 * table.h - a slot's objects by key, and a mark for each.
 *
 * The caller guards it. All zero is an empty table.
 */
#ifndef CAIRN_ENGINE_SET_OBJECT_TABLE_H
#define CAIRN_ENGINE_SET_OBJECT_TABLE_H

#include "engine/set/object/obj.h"

/* A scan sets this bit in the cell of a tombstone, so that later scans need not read the object. */
#define TABLE_CELL_TOMB UINT64_C(1)

struct table {
    uint64_t *cells;   /* the upper 16 bits of the hash over the low 48 bits of the pointer; 0: empty */
    uint64_t *marks;   /* a bit for each cell; NULL until the first is set */
    uint32_t capacity; /* 0 or a power of two */
    uint32_t used;
};

struct obj *table_find(const struct table *t, uint32_t hash, struct slice key);
void table_add(struct table *t, struct obj *o);          /* must not be there */
void table_remove(struct table *t, const struct obj *o); /* must be there, without a mark */
void table_revive(struct table *t, const struct obj *o); /* must be called when it stops being a tombstone */
void table_free(struct table *t);                        /* not the objects */

/* NULL: the cell is empty. Adding and removing moves objects to other cells. */
static inline struct obj *table_at(const struct table *t, uint32_t i)
{
    return (struct obj *)(uintptr_t)(t->cells[i] & UINT64_C(0xffffffffffff) & ~TABLE_CELL_TOMB);
}

/* The object must be there. Its mark moves with it. */
void table_mark(struct table *t, const struct obj *o);
void table_unmark(struct table *t, const struct obj *o);

/* The first marked cell from i on; the capacity if there is none. */
uint32_t table_next_marked(const struct table *t, uint32_t i);

#endif
