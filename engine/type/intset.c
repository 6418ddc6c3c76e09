/*
 * intset.c - compares integers by their texts, which is faster than parsing them.
 */
#include "engine/type/intset.h"

#include "base/num.h"
#include "engine/type/packed.h"

#include <stdlib.h>

enum { INTEGER_TEXT_MAX = 20 };

bool intset_accepts(struct slice member)
{
    int64_t number;

    return member.size <= INTEGER_TEXT_MAX && num_parse_i64(member, &number);
}

inline int intset_compare(struct slice a, struct slice b)
{
    bool is_negative = a.data[0] == '-';
    int order = (int)a.size - (int)b.size;

    if (is_negative != (b.data[0] == '-'))
        return is_negative ? -1 : 1;
    for (size_t i = 0; order == 0 && i < a.size; i++)
        order = a.data[i] - b.data[i];
    return is_negative ? -order : order;
}

/* The size of such a short entry is one byte. Returns an empty slice at the end of the run, and for a damaged entry. */
static inline struct slice entry_at(struct slice run, size_t at)
{
    return at < run.size && run.data[at] < run.size - at ? slice_of(run.data + at + 1, run.data[at]) : (struct slice){0};
}

bool intset_is_sorted(struct slice run)
{
    struct slice before = entry_at(run, 0), entry;

    for (size_t at = before.size + 1; before.size > 0 && (entry = entry_at(run, at)).size > 0; at += entry.size + 1, before = entry)
        if (intset_compare(before, entry) > 0)
            return false;
    return true;
}

bool intset_find(struct slice run, struct slice member, size_t *at)
{
    struct packed place;
    struct slice entry;
    size_t offset = 0;

    while ((entry = entry_at(run, offset)).size > 0 && intset_compare(entry, member) < 0)
        offset += entry.size + 1;
    *at = offset;
    return packed_find(slice_of(run.data + offset, run.size - offset), member, 1, &place); /* the run may be unsorted */
}

size_t intset_count_leading(const struct element_list *members)
{
    size_t count = 0;

    while (count < members->count && intset_accepts(element_list_name(members, count)))
        count++;
    return count;
}

static int ascending(const void *a, const void *b, void *bytes)
{
    const struct element_place *x = a, *y = b;

    return intset_compare(slice_of((uint8_t *)bytes + x->at, x->name_size), slice_of((uint8_t *)bytes + y->at, y->name_size));
}

void intset_sort_leading(struct element_list *members, size_t count)
{
    size_t sorted = 1;

    while (sorted < count && intset_compare(element_list_name(members, sorted - 1), element_list_name(members, sorted)) < 0)
        sorted++;
    if (sorted < count)
        qsort_r(element_list_places(members), count, sizeof(struct element_place), ascending, members->bytes.data);
}
