/*
 * rdb_quote.c - see rdb_quote.h.
 */
#include "persistence/rdb/rdb_quote.h"

void rdb_quote(struct slice key, size_t shown_max, struct buf *out)
{
    buf_clear(out);
    buf_append_byte(out, '"');
    for (size_t i = 0; i < key.size && i < shown_max; i++) {
        if (key.data[i] == '"' || key.data[i] == '\\')
            buf_append_format(out, "\\%c", key.data[i]);
        else if (key.data[i] >= ' ' && key.data[i] < 127)
            buf_append_byte(out, key.data[i]);
        else
            buf_append_format(out, "\\x%02x", key.data[i]);
    }
    buf_append_str(out, key.size > shown_max ? "\"..." : "\"");
    buf_append_byte(out, 0);
}
