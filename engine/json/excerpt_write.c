/*
 * excerpt_write.c - turns the edits of an excerpt into one batch of changes for each tree that they touch, the inner trees first.
 *
 * A value that is longer than half a page gets a tree of its own, and keeps it until it is replaced. So a short value has no tree inside.
 * JSON_DEPTH_MAX bounds the recursion.
 */
#include "engine/json/excerpt.h"

#include "base/check.h"
#include "base/hash.h"

/* NOLINTBEGIN(misc-no-recursion) */

struct batch {
    struct json_pager *pager;
    struct json_btree *tree;
    struct buf changes, bytes;
};

static void store(struct json_pager *p, const uint8_t *v, struct buf *out)
{
    struct json_btree tree;

    if (json_size(v) <= p->page_bytes / 2) {
        buf_append_slice(out, json_bytes(v));
        return;
    }
    tree = json_excerpt_write_new(p, v);
    buf_append(out, &tree, sizeof tree);
}

/* ---- Batches ---- */

/* child: the element at this position, or a member's name. The caller appends the stored value to b->bytes. */
static struct json_item change_begin(struct batch *b, enum json_operation operation, uint64_t position, const uint8_t *child)
{
    struct json_item change = {.key = position, .at = (uint32_t)b->bytes.size, .operation = operation};

    if (b->tree->kind == JSON_OBJECT) {
        uint64_t serial = operation == JSON_INSERT ? b->tree->next_serial++ : 0;

        change.key = hash_name(json_string(child));
        buf_append(&b->bytes, &change.key, JSON_HASH_BYTES);
        buf_append(&b->bytes, &serial, JSON_SERIAL_BYTES);
        buf_append_slice(&b->bytes, json_bytes(child));
    }
    return change;
}

static void change_end(struct batch *b, struct json_item change)
{
    change.size = (uint32_t)(b->bytes.size - change.at);
    buf_append(&b->changes, &change, sizeof change);
}

static void batch_insert(struct batch *b, uint64_t position, struct slice children)
{
    for (const uint8_t *at = children.data, *end = at + children.size; at < end;) {
        struct json_item change = change_begin(b, JSON_INSERT, position, at);
        const uint8_t *last = end;

        if (b->tree->kind == JSON_OBJECT) {
            at = json_end(at);
            last = json_end(at);
        }
        for (; at < last; at = json_end(at))
            store(b->pager, at, &b->bytes);
        change_end(b, change);
    }
}

static void batch_remove(struct batch *b, uint64_t position, const uint8_t *child)
{
    struct json_item change = change_begin(b, JSON_REMOVE, position, child);

    change.size = json_span(child);
    buf_append(&b->changes, &change, sizeof change);
}

/* Makes the changes unless collecting them has failed, and frees them. */
static enum err batch_finish(struct batch *b, enum err e)
{
    if (b->tree->kind == JSON_OBJECT)
        json_items_sort(&b->changes);
    if (e == OK)
        e = json_btree_change(b->pager, b->tree, &b->changes, b->bytes.data);
    buf_free(&b->changes);
    buf_free(&b->bytes);
    return e;
}

static enum err append_text(struct json_pager *p, struct json_btree *tree, struct slice text)
{
    struct json_item change = {.key = tree->count, .size = (uint32_t)text.size, .operation = JSON_INSERT};

    return json_btree_change(p, tree, &(struct buf){.data = (uint8_t *)&change, .size = sizeof change}, text.data);
}

struct json_btree json_excerpt_write_new(struct json_pager *p, const uint8_t *v)
{
    struct json_btree tree = json_btree_empty(json_kind(v));
    struct batch b = {.pager = p, .tree = &tree};

    if (*v == JSON_STRING) {
        check(append_text(p, &tree, json_string(v)) == OK);
    } else {
        check(json_is_container(v));
        batch_insert(&b, 0, slice_of(json_first(v), json_size(v) - JSON_HEAD_BYTES));
        check(batch_finish(&b, OK) == OK);
    }
    return tree;
}

/* ---- Edits ---- */

struct writer {
    const struct json_excerpt *excerpt;
    struct json_pager *pager;
    const struct json_edits *edits;
    size_t next;
    struct json_edits inner; /* the edits of one short value; it borrows the bytes of `edits` */
    struct buf edited;       /* that value */
};

static size_t offset_of(const struct writer *w, const uint8_t *v)
{
    return (size_t)(v - w->excerpt->value.data);
}

/* The next edit if it replaces the value or changes something inside it, or else NULL. */
static const struct json_edit *next_within(const struct writer *w, const uint8_t *v)
{
    const struct json_edit *edit = w->next < w->edits->count ? json_edits_at(w->edits, w->next) : NULL;

    return edit != NULL && edit->anchor >= offset_of(w, v) && edit->anchor < offset_of(w, json_end(v)) ? edit : NULL;
}

static void rewrite_short(struct writer *w, const uint8_t *v, struct buf *out)
{
    size_t added = 0;

    buf_clear(&w->inner.list);
    for (w->inner.count = 0; next_within(w, v) != NULL; w->inner.count++) {
        struct json_edit edit = *json_edits_at(w->edits, w->next++);

        edit.at -= offset_of(w, v);
        edit.anchor -= offset_of(w, v);
        added += edit.with.size;
        buf_append(&w->inner.list, &edit, sizeof edit);
    }
    buf_clear(&w->edited);
    buf_append_slice(&w->edited, json_bytes(v));
    (void)buf_reserve(&w->edited, added);
    json_edits_apply(&w->inner, w->edited.data);
    store(w->pager, w->edited.data, out);
}

static enum err rewrite_tree(struct writer *w, const uint8_t *v, struct json_btree *tree);

/* Takes the edits of a value, of which there is at least one, and appends its new stored form. */
static enum err rewrite(struct writer *w, const uint8_t *v, struct buf *out)
{
    const struct json_btree *origin = json_excerpt_origin(w->excerpt, v);
    const struct json_edit *edit = json_edits_at(w->edits, w->next);
    struct json_btree tree;

    if (origin == NULL) {
        rewrite_short(w, v, out);
        return OK;
    }
    if (edit->anchor == offset_of(w, v) && !edit->extends) {
        w->next++;
        TRY(json_btree_delete(w->pager, origin));
        store(w->pager, w->edits->bytes.data + edit->with.at, out);
        return OK;
    }
    tree = *origin;
    TRY(rewrite_tree(w, v, &tree));
    buf_append(out, &tree, sizeof tree);
    return OK;
}

static const uint8_t *value_of(const uint8_t *container, const uint8_t *child)
{
    return *container == JSON_OBJECT ? json_end(child) : child;
}

static enum err collect_changes(struct writer *w, const uint8_t *v, struct batch *b)
{
    const uint8_t *child = json_first(v);
    uint64_t position = 0;

    for (const struct json_edit *edit; (edit = next_within(w, v)) != NULL;) {
        if (edit->anchor == offset_of(w, v) + 1 && edit->at == offset_of(w, child)) {
            for (; offset_of(w, child) < edit->at + edit->remove; position += json_span(child), child = json_end(value_of(v, child)))
                batch_remove(b, position, child);
            if (edit->with.size > 0)
                batch_insert(b, position, slice_of(w->edits->bytes.data + edit->with.at, edit->with.size));
            w->next++;
            continue;
        }
        check(child < json_end(v));
        if (next_within(w, value_of(v, child)) != NULL) {
            struct json_item change = change_begin(b, JSON_REPLACE, position, child);

            TRY(rewrite(w, value_of(v, child), &b->bytes));
            change_end(b, change);
        }
        position += json_span(child);
        child = json_end(value_of(v, child));
    }
    return OK;
}

static enum err rewrite_tree(struct writer *w, const uint8_t *v, struct json_btree *tree)
{
    struct batch b = {.pager = w->pager, .tree = tree};
    struct slice text;

    if (tree->kind != JSON_STRING)
        return batch_finish(&b, collect_changes(w, v, &b));
    text = json_string(w->edits->bytes.data + json_edits_at(w->edits, w->next++)->with.at);
    return append_text(w->pager, tree, slice_of(text.data + json_string(v).size, text.size - json_string(v).size));
}

enum err json_excerpt_write(const struct json_excerpt *x, struct json_pager *p, const struct json_edits *edits, struct json_btree *root)
{
    struct writer w = {.excerpt = x, .pager = p, .edits = edits, .inner.bytes = edits->bytes};
    enum err e = edits->count > 0 ? rewrite_tree(&w, x->value.data, root) : OK;

    check(e != OK || w.next == edits->count);
    buf_free(&w.inner.list);
    buf_free(&w.edited);
    return e;
}

/* NOLINTEND(misc-no-recursion) */
