/*
 * info_text.h - takes apart the texts of INFO, CLUSTER INFO and CLUSTER NODES. Any bytes are accepted, and the results are borrowed.
 */
#ifndef CAIRN_CLUSTER_ADMIN_INFO_TEXT_H
#define CAIRN_CLUSTER_ADMIN_INFO_TEXT_H

#include "base/slice.h"

/* The value of the line "name:value". Its data is NULL if there is no such line. */
struct slice info_text_field(struct slice info, const char *name);
bool info_text_is(struct slice info, const char *name, const char *value);
uint64_t info_text_number(struct slice info, const char *name); /* 0 if the field is missing or no number */

/* The value of "name=value" in a list with commas. Its data is NULL if there is no such item. */
struct slice info_text_item(struct slice list, const char *name);
uint64_t info_text_item_number(struct slice list, const char *name);

/* Whether a list with commas has this word. */
bool info_text_lists(struct slice list, const char *word);

/* Copies as much as fits, with a terminator, and with "?" in place of control characters. */
void info_text_copy(char *out, size_t size, struct slice text);

#endif
