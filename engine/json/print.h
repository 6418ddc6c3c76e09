/*
 * print.h - a value as JSON text. Reading that text gives the same value again.
 */
#ifndef CAIRN_ENGINE_JSON_PRINT_H
#define CAIRN_ENGINE_JSON_PRINT_H

#include "engine/json/value.h"

enum { JSON_TEXT_MAX = 512 << 20 }; /* the compact text of any one document is shorter */

/* Zeroed, with `out`, prints compactly. */
struct json_printer {
    struct buf *out;
    struct slice indent, newline, space;
    unsigned level;
    bool is_reply;
};

/* Printing stops when `out` is longer than JSON_TEXT_MAX, or when a reply fits neither the memory nor the disk. */
static inline bool json_print_is_full(const struct json_printer *p)
{
    return p->out->size > JSON_TEXT_MAX || (p->is_reply && p->out->starved);
}

void json_print(struct json_printer *p, const uint8_t *v);

/* For an array or object that exists only as text. Call json_print_next before each child, and then json_print_name in an object. */
void json_print_open(struct json_printer *p, char bracket);
void json_print_next(struct json_printer *p, bool first);
void json_print_name(struct json_printer *p, struct slice name);
void json_print_close(struct json_printer *p, char bracket, bool empty);

#endif
