/*
 * variables.h - reads variables that were printed for nodes.conf, but are also kept or sent elsewhere: " name value name value".
 */
#ifndef CAIRN_CLUSTER_MODEL_VARIABLES_H
#define CAIRN_CLUSTER_MODEL_VARIABLES_H

#include "base/slice.h"

/* Takes a space and the word after it. The result is empty at the end of the text. */
static inline struct slice variables_take_word(struct slice *rest)
{
    struct slice word;
    size_t end = 1;

    if (rest->size == 0)
        return *rest;
    while (end < rest->size && rest->data[end] != ' ')
        end++;
    word = slice_of(rest->data + 1, end - 1);
    *rest = slice_of(rest->data + end, rest->size - end);
    return word;
}

/* False at the end of the text. */
static inline bool variables_next(struct slice *rest, struct slice *name, struct slice *value)
{
    *name = variables_take_word(rest);
    *value = variables_take_word(rest);
    return value->size > 0;
}

#endif
