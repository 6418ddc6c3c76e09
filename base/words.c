/*
 * words.c - an array of bulk strings. Every logged change passes here, so numbers are written without printf.
 */
#include "base/words.h"

#include "base/num.h"

enum { HEAD_MAX = NUM_TEXT_MAX + 3 };

/* Returns the end. Most sizes are small. */
static inline uint8_t *head_at(uint8_t *p, char kind, size_t n)
{
    *p++ = (uint8_t)kind;
    if (n >= 1000) {
        p += num_format_u64((char *)p, n);
    } else {
        if (n >= 100)
            *p++ = (uint8_t)('0' + n / 100);
        if (n >= 10)
            *p++ = (uint8_t)('0' + n / 10 % 10);
        *p++ = (uint8_t)('0' + n % 10);
    }
    memcpy(p, "\r\n", 2);
    return p + 2;
}

static void head(struct buf *out, char kind, size_t n)
{
    uint8_t *p = buf_reserve(out, HEAD_MAX);

    out->size += (size_t)(head_at(p, kind, n) - p);
}

void words_head(struct buf *out, size_t count)
{
    head(out, '*', count);
}

void words_size(struct buf *out, size_t size)
{
    head(out, '$', size);
}

void words_add(struct buf *out, struct slice word)
{
    uint8_t *p = head_at(buf_reserve(out, HEAD_MAX + word.size + 2), '$', word.size);

    if (word.size > 0)
        memcpy(p, word.data, word.size);
    memcpy(p + word.size, "\r\n", 2);
    out->size = (size_t)(p - out->data) + word.size + 2;
}

void words_add_number(struct buf *out, int64_t number)
{
    char text[NUM_TEXT_MAX];

    words_add(out, slice_of(text, num_format_i64(text, number)));
}

size_t words_append(struct buf *out, const struct slice *words, size_t count)
{
    size_t before = out->size;

    head(out, '*', count);
    for (size_t i = 0; i < count; i++)
        words_add(out, words[i]);
    return out->size - before;
}

size_t words_append_str(struct buf *out, const char *const *words, size_t count)
{
    size_t before = out->size;

    head(out, '*', count);
    for (size_t i = 0; i < count; i++)
        words_add(out, slice_str(words[i]));
    return out->size - before;
}

/* "$3\r\nSET\r\n" or "*2\r\n": the number behind `mark`; false if there is none. */
static bool number_take(struct slice *rest, char mark, uint64_t *number)
{
    const uint8_t *end;

    if (rest->size < 4 || rest->data[0] != (uint8_t)mark || (end = memchr(rest->data, '\r', rest->size - 1)) == NULL)
        return false;
    if (end[1] != '\n' || !num_parse_u64(slice_of(rest->data + 1, (size_t)(end - rest->data) - 1), number))
        return false;
    *rest = slice_of(end + 2, rest->size - (size_t)(end - rest->data) - 2);
    return true;
}

bool words_take_head(struct slice *rest, uint64_t *count)
{
    return number_take(rest, '*', count);
}

bool words_take(struct slice *rest, struct slice *word)
{
    uint64_t size;

    if (!number_take(rest, '$', &size) || rest->size < 2 || size > rest->size - 2)
        return false;
    *word = slice_of(rest->data, size);
    *rest = slice_of(rest->data + size + 2, rest->size - size - 2);
    return true;
}
