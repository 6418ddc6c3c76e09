/*
 * element_limit.c - the limits on one name and on one element, and which words of a command are which.
 */
#include "server/run/element_limit.h"

#include "base/keyword.h"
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

/* All words of XADD make one entry. The words after IDMP or IDMPAUTO are names if the id "*" follows, which that option needs. */
static void note_entry(const struct call *c, struct element_sizes *sizes)
{
    uint64_t longest = 0;

    for (size_t i = 2; i < c->argc; i++)
        sizes->value_bytes += c->argv[i].size;
    for (size_t i = 2; i + 2 < c->argc; i++) {
        size_t names = keyword_is(c->argv[i], "IDMP") ? 2 : keyword_is(c->argv[i], "IDMPAUTO") ? 1 : 0;

        if (keyword_is(c->argv[i], "*")) {
            note(&sizes->name_bytes, longest);
            return;
        }
        for (; names > 0; names--)
            note(&longest, c->argv[++i].size);
    }
}

/* The other commands that write a stream may create a group or a consumer. */
static void note_stream_words(const struct call *c, struct element_sizes *sizes)
{
    bool has_names = (c->command->flags & FACT_DENYOOM) != 0 || (c->command->how & COMMAND_ADDS_NAMES) != 0;

    for (size_t i = 2; i < c->argc && has_names; i++)
        note(&sizes->name_bytes, c->argv[i].size);
}

/* 1 if the fields have odd indexes, else 0. Commands that add to a hash end with pairs, but options may follow those of HSETEX. */
static size_t field_parity(const struct call *c)
{
    for (size_t i = 2; i < c->argc && c->command->access == ACCESS_FIELDS_VALUES; i++)
        if (keyword_is(c->argv[i], "FIELDS"))
            return i % 2;
    return c->argc % 2;
}

/* Options are short, so they may count as anything. */
static void note_elements(const struct call *c, struct element_sizes *sizes)
{
    uint64_t categories = c->command->facts->categories;
    size_t parity = field_parity(c);

    for (size_t i = 2; i < c->argc; i++) {
        bool is_field = (categories & CATEGORY_HASH) != 0 && i % 2 == parity;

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
    if (c->command->access == ACCESS_ENTRY)
        note_entry(c, &sizes);
    else if ((c->command->facts->categories & CATEGORY_STREAM) != 0)
        note_stream_words(c, &sizes);
    else if ((c->command->flags & FACT_DENYOOM) != 0)
        note_elements(c, &sizes);
    return sizes;
}
