/*
 * net_line.h - takes a line out of received bytes.
 */
#ifndef CAIRN_BASE_NET_NET_LINE_H
#define CAIRN_BASE_NET_NET_LINE_H

#include "base/buf.h"

/* Borrows the line at offset *at, without its LF or CR LF, and moves *at past it. Returns false if the line is not complete yet. */
static inline bool net_line_take(const struct buf *in, size_t *at, struct slice *line)
{
    const uint8_t *end = in->size > *at ? memchr(in->data + *at, '\n', in->size - *at) : NULL;

    if (end == NULL)
        return false;
    *line = slice_of(in->data + *at, (size_t)(end - in->data) - *at);
    *at += line->size + 1;
    if (line->size > 0 && end[-1] == '\r')
        line->size--;
    return true;
}

#endif
