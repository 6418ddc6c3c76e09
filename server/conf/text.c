/*
 * text.c - byte-order marks, UTF-16, line ends, and characters that word processors and web pages put into settings.
 */
#include "server/conf/text.h"

#include <string.h>

/* ---- Encodings ---- */

static void utf8_append(struct buf *out, uint32_t c)
{
    if (c < 0x80) {
        buf_append_byte(out, (uint8_t)c);
        return;
    }
    if (c < 0x800) {
        buf_append_byte(out, (uint8_t)(0xc0 | c >> 6));
    } else {
        if (c < 0x10000) {
            buf_append_byte(out, (uint8_t)(0xe0 | c >> 12));
        } else {
            buf_append_byte(out, (uint8_t)(0xf0 | c >> 18));
            buf_append_byte(out, (uint8_t)(0x80 | (c >> 12 & 0x3f)));
        }
        buf_append_byte(out, (uint8_t)(0x80 | (c >> 6 & 0x3f)));
    }
    buf_append_byte(out, (uint8_t)(0x80 | (c & 0x3f)));
}

static enum err utf16_decode(struct slice bytes, bool big_endian, struct buf *out)
{
    uint32_t high = 0;

    if (bytes.size % 2 != 0)
        return err_set(ERR_INVALID, "the file looks like UTF-16, but has an odd number of bytes: save it as UTF-8");
    for (size_t i = 0; i < bytes.size; i += 2) {
        uint32_t unit = big_endian ? (uint32_t)bytes.data[i] << 8 | bytes.data[i + 1]
                                   : (uint32_t)bytes.data[i + 1] << 8 | bytes.data[i];
        bool is_low = unit >= 0xdc00 && unit < 0xe000;

        if (is_low != (high != 0))
            return err_set(ERR_INVALID, "the file looks like UTF-16, but is damaged at byte %zu: save it as UTF-8", i);
        if (unit >= 0xd800 && unit < 0xdc00) {
            high = unit;
            continue;
        }
        utf8_append(out, high != 0 ? 0x10000 + ((high - 0xd800) << 10) + (unit - 0xdc00) : unit);
        high = 0;
    }
    return high == 0 ? OK : err_set(ERR_INVALID, "the file looks like UTF-16, but ends within a character: save it as UTF-8");
}

static bool begins(struct slice s, const char *mark, size_t size)
{
    return s.size >= size && memcmp(s.data, mark, size) == 0;
}

/* ASCII text in UTF-16 without a mark: every other byte of the beginning is zero. */
static bool zeros_at(struct slice bytes, size_t first)
{
    size_t looked_at = 0;

    for (size_t i = 0; i < bytes.size && i < 64; i++, looked_at++)
        if ((bytes.data[i] == 0) != (i % 2 == first))
            return false;
    return looked_at >= 2;
}

/* Old Mac editors, and some that run on other systems still. */
static void lines_settle(struct buf *text, size_t from)
{
    if (text->size == from || memchr(text->data + from, '\n', text->size - from) != NULL)
        return;
    for (size_t i = from; i < text->size; i++)
        if (text->data[i] == '\r')
            text->data[i] = '\n';
}

enum err text_decode(struct slice bytes, struct buf *out)
{
    size_t from = out->size;
    const uint8_t *zero;

    if (begins(bytes, "\xff\xfe\0\0", 4) || begins(bytes, "\0\0\xfe\xff", 4))
        return err_set(ERR_INVALID, "the file is saved as UTF-32: save it as UTF-8");
    if (begins(bytes, "\xff\xfe", 2) || begins(bytes, "\xfe\xff", 2)) {
        TRY(utf16_decode(slice_of(bytes.data + 2, bytes.size - 2), bytes.data[0] == 0xfe, out));
    } else if (zeros_at(bytes, 0) || zeros_at(bytes, 1)) {
        TRY(utf16_decode(bytes, zeros_at(bytes, 0), out));
    } else {
        buf_append_slice(out, begins(bytes, "\xef\xbb\xbf", 3) ? slice_of(bytes.data + 3, bytes.size - 3) : bytes);
    }
    zero = out->size > from ? memchr(out->data + from, 0, out->size - from) : NULL;
    if (zero != NULL)
        return err_set(ERR_INVALID, "the file is not text: it contains a zero byte at offset %zu", (size_t)(zero - out->data) - from);
    lines_settle(out, from);
    return OK;
}

size_t text_utf8_end(struct slice text)
{
    size_t i = 0;

    while (i < text.size) {
        uint8_t c = text.data[i];
        size_t more = c < 0x80 ? 0 : c >= 0xc2 && c < 0xe0 ? 1 : (c & 0xf0) == 0xe0 ? 2 : c >= 0xf0 && c < 0xf5 ? 3 : 4;

        if (more == 4 || i + more >= text.size)
            return i;
        for (size_t k = 1; k <= more; k++)
            if ((text.data[i + k] & 0xc0) != 0x80)
                return i;
        i += more + 1;
    }
    return i;
}

/* ---- Characters that look like others ---- */

const char *text_lookalike(struct slice line, size_t *at)
{
    static const struct {
        const char *bytes, *name;
    } marks[] = {
        {"\x1b", "an escape character (U+001B), as programs write to colour a terminal"},
        {"\xc2\xa0", "a no-break space (U+00A0) where a space belongs"},
        {"\xe2\x80\x87", "a figure space (U+2007) where a space belongs"},
        {"\xe2\x80\xaf", "a narrow no-break space (U+202F) where a space belongs"},
        {"\xe3\x80\x80", "a wide space (U+3000) where a space belongs"},
        {"\xe2\x80\x8b", "an invisible character (U+200B)"},
        {"\xef\xbb\xbf", "an invisible byte-order mark (U+FEFF)"},
        {"\xe2\x80\x9c", "a typographic quote (U+201C) where \" belongs"},
        {"\xe2\x80\x9d", "a typographic quote (U+201D) where \" belongs"},
        {"\xe2\x80\x9e", "a typographic quote (U+201E) where \" belongs"},
        {"\xe2\x80\x98", "a typographic quote (U+2018) where ' belongs"},
        {"\xe2\x80\x99", "a typographic quote (U+2019) where ' belongs"},
        {"\xe2\x80\x93", "a dash (U+2013) where - belongs"},
        {"\xe2\x80\x94", "a dash (U+2014) where - belongs"},
        {"\xe2\x88\x92", "a minus sign (U+2212) where - belongs"},
    };

    for (size_t i = 0; i < line.size; i++)
        for (size_t m = 0; (line.data[i] >= 0x80 || line.data[i] < ' ') && m < sizeof marks / sizeof *marks; m++)
            if (begins(slice_of(line.data + i, line.size - i), marks[m].bytes, strlen(marks[m].bytes))) {
                if (at != NULL)
                    *at = i;
                return marks[m].name;
            }
    return NULL;
}
