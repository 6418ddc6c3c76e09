/*
 * fields.c - see fields.h.
 */
#include "server/http/fields.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/num.h"

static void add(struct fields *f, size_t *capacity, struct slice line)
{
    const uint8_t *colon = line.size > 0 ? memchr(line.data, ':', line.size) : NULL;
    size_t name;

    if (colon == NULL || line.data[0] == '#')
        return;
    ALLOC_GROW(f->list, f->count, *capacity, 512);
    name = (size_t)(colon - line.data);
    f->list[f->count++] = (struct field){slice_of(line.data, name), slice_of(colon + 1, line.size - name - 1)};
}

void fields_parse(struct fields *f, struct buf *take_text)
{
    size_t capacity = 0, at = 0;

    *f = (struct fields){.text = *take_text};
    *take_text = (struct buf){0};
    while (at < f->text.size) {
        const uint8_t *line = f->text.data + at, *end = memchr(line, '\n', f->text.size - at);
        size_t size = end != NULL ? (size_t)(end - line) : f->text.size - at;

        at += size + 1;
        if (size > 0 && line[size - 1] == '\r')
            size--;
        add(f, &capacity, slice_of(line, size));
    }
}

void fields_free(struct fields *f)
{
    buf_free(&f->text);
    free(f->list);
    *f = (struct fields){0};
}

bool fields_find(struct fields *f, const char *name, struct slice *value)
{
    struct slice wanted = slice_str(name);

    for (size_t i = 0; i < f->count; i++) {
        size_t at = (f->next + i) % f->count;

        if (slice_equal(f->list[at].name, wanted)) {
            *value = f->list[at].value;
            f->next = at + 1;
            return true;
        }
    }
    return false;
}

struct slice field_part(struct slice value, const char *name)
{
    size_t size = strlen(name);

    while (value.size > 0) {
        const uint8_t *comma = memchr(value.data, ',', value.size);
        size_t part = comma != NULL ? (size_t)(comma - value.data) : value.size;

        if (part > size && value.data[size] == '=' && memcmp(value.data, name, size) == 0)
            return slice_of(value.data + size + 1, part - size - 1);
        if (comma == NULL)
            break;
        value = slice_of(comma + 1, value.size - part - 1);
    }
    return (struct slice){0};
}

bool field_number(struct slice value, double *number)
{
    static const struct {
        const char *word;
        double number;
    } words[] = {{"ok", 1}, {"up", 1}, {"yes", 1}, {"err", 0}, {"down", 0}, {"fail", 0}, {"no", 0}};

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (slice_is(value, words[i].word)) {
            *number = words[i].number;
            return true;
        }
    return num_parse_double(value, number);
}
