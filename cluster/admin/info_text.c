/*
 * info_text.c - fields, lists and words of the nodes' reports.
 */
#include "cluster/admin/info_text.h"

#include "base/num.h"

static struct slice value_of(struct slice text, char separator, const char *name, const char *sign)
{
    while (text.size > 0) {
        struct slice part = slice_take(&text, separator);

        if (slice_skip(&part, name) && slice_skip(&part, sign))
            return slice_take(&part, '\r');
    }
    return (struct slice){0};
}

static uint64_t number_of(struct slice text)
{
    uint64_t number;

    return text.size > 0 && num_parse_u64(text, &number) ? number : 0;
}

struct slice info_text_field(struct slice info, const char *name)
{
    return value_of(info, '\n', name, ":");
}

bool info_text_is(struct slice info, const char *name, const char *value)
{
    const struct slice found = info_text_field(info, name);

    return found.data != NULL && slice_equal(found, slice_str(value));
}

uint64_t info_text_number(struct slice info, const char *name)
{
    return number_of(info_text_field(info, name));
}

struct slice info_text_item(struct slice list, const char *name)
{
    return value_of(list, ',', name, "=");
}

uint64_t info_text_item_number(struct slice list, const char *name)
{
    return number_of(info_text_item(list, name));
}

bool info_text_lists(struct slice list, const char *word)
{
    while (list.size > 0)
        if (slice_equal(slice_take(&list, ','), slice_str(word)))
            return true;
    return false;
}

void info_text_copy(char *out, size_t size, struct slice text)
{
    size_t i = 0;

    for (; i < text.size && i + 1 < size; i++)
        out[i] = (char)(text.data[i] < ' ' || text.data[i] == 0x7f ? '?' : text.data[i]);
    out[i] = '\0';
}
