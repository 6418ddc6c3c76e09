/*
 * intset.c - compares integers by their texts, which is faster than parsing them.
 */
#include "engine/type/common/intset.h"

#include "base/num.h"
#include "engine/set/object/sequence.h"
#include "engine/type/common/packed.h"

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

/*
 * An entry is its size and then its digits, so those of positive numbers are ordered as their bytes are. Comparing eight bytes at once
 * avoids branches that cannot be predicted. False means that this does not decide it.
 */
static inline bool is_surely_less(struct slice a, struct slice b, const uint8_t *end)
{
    uint64_t x, y;

    if ((size_t)(end - b.data) < sizeof y || a.data[0] == '-' || b.data[0] == '-')
        return false;
    memcpy(&x, a.data - 1, sizeof x);
    memcpy(&y, b.data - 1, sizeof y);
    return __builtin_bswap64(x) < __builtin_bswap64(y);
}

bool intset_is_sorted(struct slice run)
{
    struct slice before = entry_at(run, 0), entry;

    for (size_t at = before.size + 1; before.size > 0 && (entry = entry_at(run, at)).size > 0; at += entry.size + 1, before = entry)
        if (!is_surely_less(before, entry, run.data + run.size) && intset_compare(before, entry) > 0)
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

uint64_t intset_sort_key(void *context, uint32_t hash, struct slice name, struct slice value)
{
    int64_t number;

    (void)context, (void)hash, (void)value;
    return num_parse_i64(name, &number) ? (uint64_t)number - (uint64_t)INT64_MIN : 0;
}

void intset_sort_leading(struct element_list *members, size_t count)
{
    struct element_place *places = element_list_places(members);
    struct slice name, place;
    struct sequence *s;
    size_t sorted = 1;

    while (sorted < count && intset_compare(element_list_name(members, sorted - 1), element_list_name(members, sorted)) < 0)
        sorted++;
    if (sorted >= count)
        return;
    s = sequence_new();
    for (size_t i = 0; i < count; i++)
        sequence_add_copy(s, 0, element_list_name(members, i), slice_of(&places[i], sizeof *places));
    sequence_sort(s, NULL, intset_sort_key);
    while (sequence_next(s, &name, &place))
        memcpy(places++, place.data, place.size);
    sequence_free(s);
}
