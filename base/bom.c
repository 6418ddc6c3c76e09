/*
 * bom.c - iconv is not used, because small container images lack its module for UTF-16.
 */
#include "base/bom.h"

static void append_utf8(struct buf *out, uint32_t point)
{
    static const uint8_t leads[] = {0x00, 0xC0, 0xE0, 0xF0};
    int more = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);

    buf_append_byte(out, (uint8_t)(leads[more] | point >> 6 * more));
    while (more-- > 0)
        buf_append_byte(out, (uint8_t)(0x80 | (point >> 6 * more & 0x3F)));
}

static bool append_utf16(struct slice text, bool big_endian, struct buf *out)
{
    uint32_t high = 0; /* a surrogate that waits for its other half */

    for (size_t at = 0; at + 1 < text.size; at += 2) {
        uint32_t unit = (uint32_t)text.data[at + !big_endian] << 8 | text.data[at + big_endian];

        if ((high != 0) != (unit >> 10 == 0xDC00 >> 10))
            return false;
        if (unit >> 10 == 0xD800 >> 10) {
            high = unit;
            continue;
        }
        append_utf8(out, high != 0 ? 0x10000 + ((high & 0x3FF) << 10 | (unit & 0x3FF)) : unit);
        high = 0;
    }
    return high == 0 && text.size % 2 == 0;
}

bool bom_decode(struct slice file, struct buf *out)
{
    (void)buf_reserve(out, 2 * file.size + 1);
    if (file.size >= 2 && (memcmp(file.data, "\xFF\xFE", 2) == 0 || memcmp(file.data, "\xFE\xFF", 2) == 0))
        return append_utf16(slice_of(file.data + 2, file.size - 2), file.data[0] == 0xFE, out);
    if (file.size >= 3 && memcmp(file.data, "\xEF\xBB\xBF", 3) == 0)
        file = slice_of(file.data + 3, file.size - 3);
    buf_append_slice(out, file);
    return true;
}
