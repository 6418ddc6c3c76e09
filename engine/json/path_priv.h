/*
 * path_priv.h - a parsed path: nodes that name each other by their numbers. Number 0 is nobody.
 */
#ifndef CAIRN_ENGINE_JSON_PATH_PRIV_H
#define CAIRN_ENGINE_JSON_PATH_PRIV_H

#include "engine/json/path.h"

enum path_kind {
    PATH_STEP,    /* left: its first selector; next: the step after it */
    PATH_DESCENT, /* the same, for the value and everything inside it */
    /* Selectors; next: another one in the same brackets */
    PATH_NAME, /* literal */
    PATH_INDEX, /* from */
    PATH_SLICE,
    PATH_ALL,
    PATH_FILTER, /* left: the condition */
    /* Conditions */
    PATH_OR,  /* left: the first of a list, which goes on by next */
    PATH_AND, /* the same */
    PATH_NOT, /* left */
    PATH_EXISTS, /* left: a term */
    PATH_EQUAL,  /* this and the following: left and right are terms */
    PATH_LESS,
    PATH_LESS_EQUAL,
    PATH_GREATER,
    PATH_GREATER_EQUAL,
    PATH_MATCHES,
    /* Terms */
    PATH_LITERAL,
    PATH_CURRENT, /* left: the first step */
    PATH_ROOT,    /* the same */
};

struct path_node {
    enum path_kind kind;
    uint32_t next, left, right;
    uint32_t literal; /* offset of a value in the path's literals */
    bool has_from, has_to;
    int64_t from, to, step;
};

static inline struct path_node *path_node(const struct json_path *p, uint32_t number)
{
    return (struct path_node *)(void *)p->nodes.data + (number - 1);
}

#endif
