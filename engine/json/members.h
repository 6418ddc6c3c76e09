/*
 * members.h - a temporary hash table of an object's names, for work that looks up all of them.
 */
#ifndef CAIRN_ENGINE_JSON_MEMBERS_H
#define CAIRN_ENGINE_JSON_MEMBERS_H

#include "engine/json/value.h"

enum { JSON_MEMBERS_FEW = 32 };

struct json_members_cell {
    uint32_t first, last; /* offsets in the object of the first and the last member with this name; 0: the cell is free */
};

/* It must stay where it is, and so must the object. */
struct json_members {
    const uint8_t *object;
    struct json_members_cell *cells, few[JSON_MEMBERS_FEW];
    size_t mask, distinct;
};

void json_members_index(struct json_members *m, const uint8_t *object);
void json_members_free(struct json_members *m);

/* The member's value, or NULL. */
const uint8_t *json_members_find(const struct json_members *m, struct slice name);

/* json_put_close for an object from outside. A repeated name keeps its first place and its last value. */
void json_put_close_object(struct buf *out, size_t opened, size_t count);

#endif
