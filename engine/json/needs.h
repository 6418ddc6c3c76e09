/*
 * needs.h - which parts of a document a command may look at. It follows from the request alone.
 *
 * Needs are kept by depth, and apply to every value at that depth whose parent is needed. So they may name too much, but never too little.
 */
#ifndef CAIRN_ENGINE_JSON_NEEDS_H
#define CAIRN_ENGINE_JSON_NEEDS_H

#include "engine/json/path.h"

/* The head of a value is its kind, size and count. Where a need names children, it means their heads. */
enum json_need_kind {
    JSON_NEED_WHOLE,    /* everything inside the value */
    JSON_NEED_TEXT,     /* the bytes of a string */
    JSON_NEED_CHILDREN, /* all members or elements */
    JSON_NEED_MEMBER,   /* the members whose names have the hash `from` */
    JSON_NEED_ELEMENTS, /* those from the element nearest to one index to that nearest to the other; negative ones count from the end */
};

/* A list of needs is a struct buf of these. */
struct json_need {
    unsigned depth;
    enum json_need_kind kind;
    int64_t from, to;
};

/* What a command does with the values that its path selects. Zeroed, it may do anything. */
struct json_use {
    enum {
        JSON_USE_WHOLE,
        JSON_USE_HEAD, /* this suffices to replace or delete a value, or to append to it */
        JSON_USE_CHILDREN,
        JSON_USE_CUTS,    /* it cuts an array beside the elements `from` and `to` */
        JSON_USE_ELEMENT, /* it reads the element `from` */
        JSON_USE_MERGE,
    } kind;
    int64_t from, to;
    const uint8_t *patch;
};

void json_needs_add(struct buf *needs, struct json_need need);
void json_needs_add_member(struct buf *needs, unsigned depth, const uint8_t *name);
void json_needs_add_use(struct buf *needs, unsigned depth, const struct json_use *use);
void json_needs_add_path(struct buf *needs, const struct json_path *path, const struct json_use *use);

#endif
