/*
 * keyword.h - the options of data commands, compared as Redis compares them.
 *
 * Redis and Valkey read an option as a C string. They accept "NX" with a zero byte after it, which a C client sends if it takes the length
 * from sizeof, and their replicas get the option in that form. A command's parser and the search for its keys must compare alike.
 */
#ifndef CAIRN_BASE_KEYWORD_H
#define CAIRN_BASE_KEYWORD_H

#include "base/slice.h"

/* Like slice_is, but the word ends at its first zero byte. */
static inline bool keyword_is(struct slice word, const char *keyword)
{
    size_t size = strlen(keyword);

    return (word.size == size || (word.size > size && word.data[size] == '\0')) && slice_is(slice_of(word.data, size), keyword);
}

/* The word without its first zero byte and what follows that. */
static inline struct slice keyword_text(struct slice word)
{
    return word.size > 0 ? slice_of(word.data, strnlen((const char *)word.data, word.size)) : word;
}

#endif
