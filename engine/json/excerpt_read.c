/*
 * excerpt_read.c - puts an excerpt together from pages. JSON_DEPTH_MAX bounds the recursion.
 */
#include "engine/json/excerpt.h"

#include "base/array.h"

#include <stdlib.h>

/* NOLINTBEGIN(misc-no-recursion) */

struct origin {
    uint32_t at; /* in the excerpt; the list is in this order */
    struct json_btree tree;
};

struct reader {
    struct json_excerpt *excerpt;
    const struct json_pager *pager;
    const struct json_need *needs; /* sorted by depth and kind */
    size_t need_count;
    unsigned whole_depth; /* everything is needed from this depth on */
};

static enum err read_tree(const struct reader *r, struct json_btree tree, unsigned depth);

/* ---- Needs ---- */

static int by_depth_and_kind(const void *left, const void *right)
{
    const struct json_need *a = left, *b = right;

    return a->depth != b->depth ? (int)a->depth - (int)b->depth : (int)a->kind - (int)b->kind;
}

static size_t needs_before(const struct reader *r, const struct json_need *key, bool includes_equal)
{
    size_t low = 0, high = r->need_count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (by_depth_and_kind(&r->needs[middle], key) < (int)includes_equal)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_needed(const struct reader *r, unsigned depth, enum json_need_kind kind)
{
    const struct json_need key = {.depth = depth, .kind = kind};

    return depth >= r->whole_depth || needs_before(r, &key, false) < needs_before(r, &key, true);
}

static struct json_item range_of(const struct json_need *need, uint32_t count)
{
    int64_t from, to;

    if (need->kind == JSON_NEED_MEMBER)
        return (struct json_item){.key = (uint64_t)need->from, .size = 1};
    from = json_nearest_index(need->from, count);
    to = json_nearest_index(need->to, count);
    return (struct json_item){.key = (uint64_t)(from < to ? from : to), .size = (uint32_t)llabs(to - from) + 1};
}

static enum err read_entries(const struct reader *r, const struct json_btree *tree, unsigned depth, struct buf *out)
{
    const struct json_need key = {.depth = depth, .kind = tree->kind == JSON_OBJECT ? JSON_NEED_MEMBER : JSON_NEED_ELEMENTS};
    size_t first = needs_before(r, &key, false), end = needs_before(r, &key, true);
    struct buf ranges = {0};
    enum err e;

    if (end - first >= tree->count || is_needed(r, depth, JSON_NEED_CHILDREN))
        return json_btree_read(r->pager, tree, NULL, out);
    for (size_t i = first; i < end; i++) {
        struct json_item range = range_of(&r->needs[i], tree->count);

        buf_append(&ranges, &range, sizeof range);
    }
    json_items_sort(&ranges);
    e = json_btree_read(r->pager, tree, &ranges, out);
    buf_free(&ranges);
    return e;
}

/* ---- Values ---- */

/* Appends a run of stored values. */
static enum err expand(const struct reader *r, struct slice stored, unsigned depth)
{
    size_t copied = 0;

    for (size_t at = 0; at < stored.size; at += json_size(stored.data + at)) {
        if (stored.data[at] != JSON_BTREE)
            continue;
        buf_append(&r->excerpt->value, stored.data + copied, at - copied);
        TRY(read_tree(r, json_btree_at(stored.data + at), depth));
        copied = at + sizeof(struct json_btree);
    }
    buf_append(&r->excerpt->value, stored.data + copied, stored.size - copied);
    return OK;
}

/* Most arrays have only short elements, which are read straight into their place. */
static enum err read_elements(const struct reader *r, const struct json_btree *tree, unsigned depth)
{
    struct buf *out = &r->excerpt->value, rest = {0};
    size_t at = out->size;
    enum err e;

    TRY(read_entries(r, tree, depth, out));
    while (at < out->size && out->data[at] != JSON_BTREE)
        at += json_size(out->data + at);
    if (at == out->size)
        return OK;
    buf_append(&rest, out->data + at, out->size - at);
    out->size = at;
    e = expand(r, buf_slice(&rest), depth + 1);
    buf_free(&rest);
    return e;
}

static enum err read_members(const struct reader *r, const struct json_btree *tree, unsigned depth)
{
    struct buf entries = {0}, members = {0};
    enum err e = read_entries(r, tree, depth, &entries);

    for (size_t at = 0; e == OK && at < entries.size;) {
        const uint8_t *name = entries.data + at + JSON_MEMBER_HEAD_BYTES;
        struct json_item member = {.at = (uint32_t)(name - entries.data), .size = (uint32_t)(json_end(json_end(name)) - name)};

        memcpy(&member.key, entries.data + at + JSON_HASH_BYTES, JSON_SERIAL_BYTES);
        buf_append(&members, &member, sizeof member);
        at = (size_t)member.at + member.size;
    }
    json_items_sort(&members);
    for (size_t at = 0; e == OK && at < members.size; at += sizeof(struct json_item)) {
        const struct json_item *member = (const void *)(members.data + at);

        e = expand(r, slice_of(entries.data + member->at, member->size), depth + 1);
    }
    buf_free(&entries);
    buf_free(&members);
    return e;
}

static enum err read_tree(const struct reader *r, struct json_btree tree, unsigned depth)
{
    struct buf *out = &r->excerpt->value;
    size_t opened = out->size;

    buf_append(&r->excerpt->origins, &(struct origin){(uint32_t)opened, tree}, sizeof(struct origin));
    if (depth == r->whole_depth)
        (void)buf_reserve(out, tree.bytes);
    if (tree.kind == JSON_STRING) {
        bool has_text = is_needed(r, depth, JSON_NEED_TEXT);

        json_put_string_head(out, has_text ? tree.count : 0);
        return has_text ? json_btree_read(r->pager, &tree, NULL, out) : OK;
    }
    (void)json_put_open(out, (enum json_kind)tree.kind);
    TRY(tree.kind == JSON_OBJECT ? read_members(r, &tree, depth) : read_elements(r, &tree, depth));
    json_put_close(out, opened, tree.count);
    return OK;
}

enum err json_excerpt_read(struct json_excerpt *x, const struct json_pager *p, const struct json_btree *root, struct buf *needs)
{
    struct reader r = {.excerpt = x, .pager = p, .whole_depth = needs != NULL ? JSON_DEPTH_MAX + 1 : 0};

    if (needs != NULL && needs->size > 0) {
        r.needs = (const void *)needs->data;
        r.need_count = needs->size / sizeof *r.needs;
        array_sort(needs->data, r.need_count, sizeof *r.needs, by_depth_and_kind);
    }
    for (size_t i = r.need_count; i-- > 0;)
        if (r.needs[i].kind == JSON_NEED_WHOLE)
            r.whole_depth = r.needs[i].depth;
    buf_clear(&x->value);
    buf_clear(&x->origins);
    return read_tree(&r, *root, 0);
}

void json_excerpt_free(struct json_excerpt *x)
{
    buf_free(&x->value);
    buf_free(&x->origins);
}

static int by_offset(const void *left, const void *right)
{
    const struct origin *a = left, *b = right;

    return (a->at > b->at) - (a->at < b->at);
}

const struct json_btree *json_excerpt_origin(const struct json_excerpt *x, const uint8_t *v)
{
    const struct origin key = {.at = (uint32_t)(v - x->value.data)};
    const struct origin *found = bsearch(&key, x->origins.data, x->origins.size / sizeof key, sizeof key, by_offset);

    return found != NULL ? &found->tree : NULL;
}

/* NOLINTEND(misc-no-recursion) */
