/*
 * edit.c - applies changes in place: first the sizes and counts of the arrays and objects around them, then the bytes.
 */
#include "engine/json/edit.h"

#include "base/array.h"
#include "engine/json/parse.h"

static struct json_edit *all_of(const struct json_edits *e)
{
    return (struct json_edit *)(void *)e->list.data;
}

static int64_t growth_of(const struct json_edit *edit)
{
    return (int64_t)edit->with.size - (int64_t)edit->remove;
}

static void add(struct json_edits *e, struct json_edit edit)
{
    buf_append(&e->list, &edit, sizeof edit);
    e->count++;
}

void json_edits_free(struct json_edits *e)
{
    buf_free(&e->bytes);
    buf_free(&e->list);
    e->count = 0;
}

void json_edit_replace(struct json_edits *e, const uint8_t *document, const uint8_t *value, struct json_run with)
{
    add(e, (struct json_edit){(size_t)(value - document), json_size(value), with, (size_t)(value - document), 0, false});
}

void json_edit_extend(struct json_edits *e, const uint8_t *document, const uint8_t *string, struct json_run with)
{
    json_edit_replace(e, document, string, with);
    all_of(e)[e->count - 1].extends = true;
}

void json_edit_touch(struct json_edits *e)
{
    add(e, (struct json_edit){.at = JSON_HEAD_BYTES, .anchor = 1});
}

void json_edit_splice(struct json_edits *e, const uint8_t *document, const uint8_t *container, const uint8_t *from, const uint8_t *to,
                      struct json_run with, int64_t more)
{
    if (from < to || with.size > 0)
        add(e, (struct json_edit){(size_t)(from - document), (size_t)(to - from), with, (size_t)(container - document) + 1, more, false});
}

static int order_of(size_t a, size_t b)
{
    return (a > b) - (a < b);
}

/*
 * At one offset, insertions come before the edit that removes the bytes there. Where an inner container ends, its own new children come
 * before those of the outer one. Of two removals, the one that contains the other comes first. The rest only makes the order total.
 */
static int by_place(const void *left, const void *right)
{
    const struct json_edit *a = left, *b = right;

    if (a->at != b->at)
        return order_of(a->at, b->at);
    if ((a->remove == 0) != (b->remove == 0))
        return order_of(a->remove, b->remove);
    if (a->remove != b->remove)
        return order_of(b->remove, a->remove);
    if (a->remove > 0 && a->anchor != b->anchor)
        return order_of(a->anchor, b->anchor);
    return a->anchor != b->anchor ? order_of(b->anchor, a->anchor) : order_of(a->with.at, b->with.at);
}

static int by_anchor(const void *left, const void *right)
{
    return order_of(((const struct json_edit *)left)->anchor, ((const struct json_edit *)right)->anchor);
}

enum err json_edits_settle(struct json_edits *e, const uint8_t *document)
{
    struct json_edit *all = all_of(e);
    size_t kept = 0, gone_from = 0, gone_to = 0;
    int64_t size = (int64_t)json_size(document);

    if (e->count > 1)
        array_sort(all, e->count, sizeof *all, by_place);
    for (size_t i = 0; i < e->count; i++) {
        if (all[i].at < gone_to || (all[i].anchor >= gone_from && all[i].anchor < gone_to))
            continue;
        gone_from = all[i].at;
        gone_to = all[i].at + all[i].remove;
        size += growth_of(&all[i]);
        all[kept++] = all[i];
    }
    e->count = kept;
    e->list.size = kept * sizeof *all;
    e->size = (size_t)size;
    return size <= JSON_BYTES_MAX ? OK : err_set(ERR_INVALID, "ERR " JSON_TOO_LARGE);
}

/* Takes the edits, sorted by anchor, that lie inside a container, and returns how much it grows. JSON_DEPTH_MAX bounds the recursion. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static int64_t resize(uint8_t *document, size_t container, const struct json_edit **next, const struct json_edit *last)
{
    uint8_t *v = document + container;
    size_t end = container + json_size(v), child = container + JSON_HEAD_BYTES;
    int64_t growth = 0, more = 0;
    uint32_t head[2];

    while (*next < last && (*next)->anchor < end) {
        size_t anchor = (*next)->anchor, size;

        if (anchor <= child) {
            growth += growth_of(*next);
            more += (*next)++->more;
            continue;
        }
        size = json_size(document + child);
        if (anchor < child + size)
            growth += resize(document, child, next, last);
        child += size;
    }
    head[0] = (uint32_t)((int64_t)json_size(v) + growth);
    head[1] = (uint32_t)(json_count(v) + more);
    memcpy(v + 1, head, sizeof head);
    return growth;
}

/* The bytes behind an edit, up to the next one, move by the growth of all edits so far. */
static void move_gap(const struct json_edits *e, uint8_t *document, size_t old_size, size_t i, int64_t shift)
{
    const struct json_edit *all = all_of(e);
    size_t from = all[i].at + all[i].remove, to = i + 1 < e->count ? all[i + 1].at : old_size;

    memmove(document + from + shift, document + from, to - from);
}

void json_edits_apply(struct json_edits *e, uint8_t *document)
{
    struct json_edit *all = all_of(e);
    const struct json_edit *next = all;
    size_t old_size = json_size(document);
    bool resizes = false;
    int64_t shift = 0;

    for (size_t i = 0; i < e->count; i++)
        resizes |= all[i].anchor > 0 && (growth_of(&all[i]) != 0 || all[i].more != 0);
    if (resizes) {
        array_sort(all, e->count, sizeof *all, by_anchor);
        (void)resize(document, 0, &next, all + e->count);
        array_sort(all, e->count, sizeof *all, by_place);
    }
    /* What moves left goes first, from the front. What moves right follows, from the back. Then nothing is overwritten too early. */
    for (size_t i = 0; i < e->count; i++)
        if ((shift += growth_of(&all[i])) < 0)
            move_gap(e, document, old_size, i, shift);
    for (size_t i = e->count; i-- > 0; shift -= growth_of(&all[i]))
        if (shift > 0)
            move_gap(e, document, old_size, i, shift);
    for (size_t i = 0; i < e->count; shift += growth_of(&all[i++]))
        if (all[i].with.size > 0)
            memcpy(document + all[i].at + shift, e->bytes.data + all[i].with.at, all[i].with.size);
}
