/*
 * summed_text.h - a text whose first line is "<kind> <format>", and whose last line is "sum <16 hex>" with the XXH3 of all lines before.
 */
#ifndef CAIRN_PERSISTENCE_SUMMED_TEXT_H
#define CAIRN_PERSISTENCE_SUMMED_TEXT_H

#include "base/buf.h"
#include "base/err.h"

struct summed_text_kind {
    const char *word;        /* of the first line */
    const char *description; /* for errors */
    unsigned newest_format;
};

/* Appends the last line of the text that begins at the offset `from`. */
void summed_text_close(struct buf *text, size_t from);

/* Finds the lines between the first and the last. ERR_CORRUPT: the text was altered or cut. ERR_INVALID: it has a later format. */
enum err summed_text_open(struct slice text, struct summed_text_kind kind, struct slice *lines) WARN_UNUSED;

#endif
