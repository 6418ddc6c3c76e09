/*
 * element_limit.c - the limits on one name and on one element, and which words of a command are which.
 */
#include "server/run/element_limit.h"

#include "server/run/keys.h"
#include "server/run/oversize.h"
#include "server/run/reply.h"

#include <inttypes.h>

/* The copies that may exist at one time. The worst name is a member of a sorted set, which is in the keys of two rows: 25 were seen. */
enum { VALUE_COPIES = 4, NAME_COPIES = 28 };

/* ---- The limits ---- */

static struct element_sizes limits_of(const struct call *c)
{
    uint64_t spare = oversize_spare_bytes(c);

    return (struct element_sizes){.name_bytes = spare / NAME_COPIES, .value_bytes = spare / VALUE_COPIES};
}

bool element_limit_allows(const struct call *c, const struct element_sizes *sizes)
{
    struct element_sizes limits;

    if (sizes->name_bytes <= ELEMENT_LIMIT_FROM_BYTES && sizes->value_bytes <= ELEMENT_LIMIT_FROM_BYTES)
        return true;
    limits = limits_of(c);
    return sizes->name_bytes <= limits.name_bytes && sizes->value_bytes <= limits.value_bytes;
}

enum err element_limit_check(struct call *c, const struct element_sizes *sizes)
{
    struct element_sizes limits;
    bool is_name;

    if (element_limit_allows(c, sizes))
        return OK;
    limits = limits_of(c);
    is_name = sizes->name_bytes > limits.name_bytes;
    return reply_error(c, "OOM %s of %" PRIu64 " bytes does not fit into this node's memory, where the limit is %" PRIu64 " bytes",
                       is_name ? "a key, field or member name" : "an element", is_name ? sizes->name_bytes : sizes->value_bytes,
                       is_name ? limits.name_bytes : limits.value_bytes);
}

/* ---- The words of a command ---- */

static void note(uint64_t *longest, uint64_t bytes)
{
    if (bytes > *longest)
        *longest = bytes;
}

/* Keys that may be created: all that are written by a command that adds data, and the target of a move such as RENAME or SMOVE. */
static void note_keys(const struct call *c, struct element_sizes *sizes)
{
    bool adds = (c->command->flags & FACT_DENYOOM) != 0;
    struct key_places keys = {0};

    (void)keys_find(c->command, c->argv, c->argc, &keys);
    for (size_t i = 0; i < keys.count; i++) {
        const struct key_place *key = key_places_at(&keys, i);

        if ((key->flags & (KEY_OW | KEY_INSERT)) != 0 || (adds && (key->flags & KEY_UPDATE) != 0))
            note(&sizes->name_bytes, c->argv[key->index].size);
    }
    key_places_free(&keys);
}

/* All words of XADD make one entry. The other commands that write a stream may create a group or a consumer. */
static void note_stream_words(const struct call *c, struct element_sizes *sizes)
{
    static const char *const naming[] = {"XREADGROUP", "XCLAIM", "XAUTOCLAIM", "XIDMPRECORD"};
    bool is_entry = slice_is(c->argv[0], "XADD"), has_names = !is_entry && (c->command->flags & FACT_DENYOOM) != 0;

    for (size_t i = 0; i < sizeof naming / sizeof *naming; i++)
        has_names |= slice_is(c->argv[0], naming[i]);
    for (size_t i = 2; i < c->argc; i++) {
        if (is_entry)
            sizes->value_bytes += c->argv[i].size;
        if (has_names || (is_entry && (slice_is(c->argv[i - 1], "IDMPAUTO") || slice_is(c->argv[i - 1], "IDMP"))))
            note(&sizes->name_bytes, c->argv[i].size);
    }
}

/* Options are short, so they may count as anything. The commands that add to a hash end with pairs of a field and its value. */
static void note_elements(const struct call *c, struct element_sizes *sizes)
{
    uint64_t categories = c->command->facts->categories;

    for (size_t i = 2; i < c->argc; i++) {
        bool is_field = (categories & CATEGORY_HASH) != 0 && (c->argc - i) % 2 == 0;

        if (is_field || (categories & (CATEGORY_SET | CATEGORY_SORTEDSET | CATEGORY_GEO)) != 0)
            note(&sizes->name_bytes, c->argv[i].size);
        else if ((categories & (CATEGORY_HASH | CATEGORY_LIST)) != 0)
            note(&sizes->value_bytes, c->argv[i].size);
    }
}

struct element_sizes element_sizes_of(const struct call *c)
{
    struct element_sizes sizes = {0};

    if ((c->command->flags & FACT_WRITE) == 0)
        return sizes;
    note_keys(c, &sizes);
    if ((c->command->facts->categories & CATEGORY_STREAM) != 0)
        note_stream_words(c, &sizes);
    else if ((c->command->flags & FACT_DENYOOM) != 0)
        note_elements(c, &sizes);
    return sizes;
}
