/*
 * text.c - see text.h.
 */
#include "base/text.h"

/* The size of the character at the beginning, 1 to 4 bytes; 0: it is not UTF-8. */
static size_t character(struct slice s)
{
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    uint8_t first = s.data[0];
    size_t size = first < 0x80 ? 1 : first >> 5 == 6 ? 2 : first >> 4 == 14 ? 3 : first >> 3 == 30 ? 4 : 0;
    uint32_t code = size == 1 ? first : first & (0x7Fu >> size);

    if (size == 0 || size > s.size)
        return 0;
    for (size_t i = 1; i < size; i++) {
        if (s.data[i] >> 6 != 2)
            return 0;
        code = code << 6 | (s.data[i] & 0x3F);
    }
    return code >= least[size] && code <= 0x10FFFF && (code < 0xD800 || code > 0xDFFF) ? size : 0;
}

#define REPLACEMENT "\xEF\xBF\xBD" /* U+FFFD */

/* `escape` writes the bytes below 0x80 that cannot stand for themselves; false: this one can. */
static void quoted(struct buf *out, struct slice text, bool (*escape)(struct buf *out, uint8_t byte))
{
    buf_append_byte(out, '"');
    while (text.size > 0) {
        size_t size = character(text);

        if (size == 0)
            buf_append_str(out, REPLACEMENT);
        else if (size > 1 || !escape(out, text.data[0]))
            buf_append(out, text.data, size);
        size += size == 0;
        text = slice_of(text.data + size, text.size - size);
    }
    buf_append_byte(out, '"');
}

static bool escape_label(struct buf *out, uint8_t byte)
{
    if (byte == '\n')
        buf_append_str(out, "\\n");
    else if (byte == 0) /* Prometheus would take it for the end of the page */
        buf_append_str(out, REPLACEMENT);
    else if (byte == '"' || byte == '\\')
        buf_append_format(out, "\\%c", byte);
    else
        return false;
    return true;
}

static bool escape_json(struct buf *out, uint8_t byte)
{
    if (byte == '"' || byte == '\\')
        buf_append_format(out, "\\%c", byte);
    else if (byte < 0x20 || byte == 0x7F)
        buf_append_format(out, "\\u%04x", byte);
    else
        return false;
    return true;
}

void text_label(struct buf *out, struct slice text)
{
    quoted(out, text, escape_label);
}

void text_json(struct buf *out, struct slice text)
{
    quoted(out, text, escape_json);
}
