/*
 * json_document.c - the two forms of a document. Changed pages are collected first, and become rows only when nothing can fail any more.
 */
#include "engine/type/json/json_document.h"

#include "base/alloc.h"
#include "base/check.h"
#include "engine/json/parse.h"
#include "engine/set/txn/move.h"
#include "engine/set/txn/work_budget.h"

#include <stdlib.h>

enum { PAGE_BYTES = 4000 }; /* with its heads in memory, a full page takes about 4 kB */

/* It follows struct obj_big in the record. On disk: never change. */
struct __attribute__((packed)) head {
    uint64_t last_page;
    struct json_btree root;
};

/* A state of a paged document, with the pages in which it differs from the state before. */
struct version {
    struct json_pager pager;
    struct json_btree root;
    struct json_page_map pages;
};

struct json_paging {
    struct json_excerpt excerpt;
    struct version current; /* the key or its draft */
    struct version prepared;
};

/* ---- Pages ---- */

static enum err head_parse(struct slice record, struct head *out)
{
    if (record.size != sizeof(struct obj_big) + sizeof *out)
        return err_set(ERR_CORRUPT, "the record of a JSON document has %zu bytes", record.size);
    memcpy(out, record.data + sizeof(struct obj_big), sizeof *out);
    return OK;
}

static void head_write(struct obj *o, const struct version *v)
{
    const struct head head = {v->pager.last_page, v->root};
    struct obj_big big = obj_big_get(o);

    big.spare = v->root.bytes;
    obj_big_set(o, &big);
    obj_value_splice(o, sizeof big, o->value_size - sizeof big, slice_of(&head, sizeof head));
    obj_count_set(o, v->pager.page_count);
}

static enum err row_get(void *document, uint64_t number, struct slice *page)
{
    const struct json_document *d = document;

    TRY(txn_index_get(d->txn, d->o, number, page));
    return work_charge(d->txn, WORK_BYTE, page->size);
}

static void row_put(void *document, uint64_t number, struct slice page)
{
    const struct json_document *d = document;

    if (page.size > 0)
        txn_index_put(d->txn, d->o, number, page);
    else
        txn_index_delete(d->txn, d->o, number);
}

static enum err page_get(void *document, uint64_t number, struct slice *page)
{
    struct json_paging *p = ((struct json_document *)document)->paging;

    if (json_page_map_get(&p->prepared.pages, number, page) == OK || json_page_map_get(&p->current.pages, number, page) == OK)
        return OK;
    return row_get(document, number, page);
}

static void page_put(void *document, uint64_t number, struct slice page)
{
    json_page_map_put(&((struct json_document *)document)->paging->prepared.pages, number, page);
}

static enum err read_whole(const struct json_pager *pager, struct json_btree root, struct buf *out)
{
    struct json_excerpt whole = {.value = *out};
    enum err e = json_excerpt_read(&whole, pager, &root, NULL);

    *out = whole.value;
    whole.value = (struct buf){0};
    json_excerpt_free(&whole);
    return e;
}

/* ---- Reading ---- */

void json_document_fini(struct json_document *d)
{
    if (d->paging != NULL) {
        json_excerpt_free(&d->paging->excerpt);
        json_page_map_free(&d->paging->current.pages);
        json_page_map_free(&d->paging->prepared.pages);
        free(d->paging);
        d->paging = NULL;
    }
    if (d->has_draft)
        buf_free(&d->packed_draft);
    d->has_draft = false;
}

enum err json_document_read(struct json_document *d, struct buf *needs)
{
    struct json_paging *p = d->paging != NULL ? d->paging : (d->paging = xcalloc(1, sizeof *p));
    struct head head = {0};

    if (!d->has_draft) {
        TRY(head_parse(obj_value(d->o), &head));
        p->current.pager = (struct json_pager){head.last_page, obj_count(d->o), PAGE_BYTES, d, page_get, page_put};
        p->current.root = head.root;
    }
    json_page_map_free(&p->prepared.pages);
    return json_excerpt_read(&p->excerpt, &p->current.pager, &p->current.root, needs);
}

const uint8_t *json_document_value(const struct json_document *d)
{
    if (json_document_is_paged(d))
        return d->paging->excerpt.value.data;
    return d->has_draft ? d->packed_draft.data : obj_bytes(d->o);
}

static const struct json_btree *origin_of(const struct json_document *d, const uint8_t *v)
{
    return json_document_is_paged(d) ? json_excerpt_origin(&d->paging->excerpt, v) : NULL;
}

size_t json_document_size(const struct json_document *d, const uint8_t *v)
{
    const struct json_btree *origin = origin_of(d, v);

    return origin != NULL ? origin->bytes : json_size(v);
}

size_t json_document_length(const struct json_document *d, const uint8_t *v)
{
    const struct json_btree *origin = origin_of(d, v);

    return origin != NULL ? origin->count : json_is_container(v) ? json_count(v) : json_string(v).size;
}

/* A view of the store gives rows only in their order. */
static enum err gather_from_view(struct value_walk *w, struct json_btree root)
{
    struct json_page_map pages = {0};
    enum err e = value_rows_indexed(w, 0);

    while (e == OK && (e = value_row(w)) == OK)
        json_page_map_put(&pages, w->row.index, w->row.value);
    if (e == ERR_NOT_FOUND)
        e = read_whole(&(struct json_pager){.context = &pages, .get = json_page_map_get}, root, &w->whole);
    json_page_map_free(&pages);
    return e;
}

enum err json_document_gather(struct value_walk *w)
{
    struct json_document d = {.txn = w->txn, .o = w->o};
    struct head head = {0};

    TRY(head_parse(w->value, &head));
    if (w->txn == NULL)
        return gather_from_view(w, head.root);
    return read_whole(&(struct json_pager){.context = &d, .get = row_get}, head.root, &w->whole);
}

/* ---- Changing ---- */

enum err json_document_format(struct txn *t, size_t bytes)
{
    return bytes > JSON_PACKED_BYTES_MAX ? txn_format_json_pages(t) : txn_format(t, OBJ_JSON);
}

void json_document_fill(struct txn *t, struct obj *o, const uint8_t *value)
{
    struct json_document d = {.txn = t, .o = o};
    struct version v = {.pager = {.page_bytes = PAGE_BYTES, .context = &d, .put = row_put}};

    txn_changed(t, o);
    if (o->form != OBJ_BIG && json_size(value) <= JSON_PACKED_BYTES_MAX) {
        obj_value_set(o, json_bytes(value));
        obj_count_set(o, 1);
        return;
    }
    if (o->form != OBJ_BIG) {
        obj_value_set(o, (struct slice){0}); /* frees the space of an earlier value */
        check(txn_make_big(t, o) == OK);
    }
    v.root = json_excerpt_write_new(&v.pager, value);
    head_write(o, &v);
}

/* The new document if the edits replace all of the old one, or else NULL. */
static const uint8_t *replacement_of(const struct json_edits *edits)
{
    const struct json_edit *first = edits->count > 0 ? json_edits_at(edits, 0) : NULL;

    return first != NULL && first->anchor == 0 && !first->extends ? edits->bytes.data + first->with.at : NULL;
}

static bool changes_pages(const struct json_document *d, const struct json_edits *edits)
{
    return json_document_is_paged(d) && replacement_of(edits) == NULL;
}

enum err json_document_prepare(struct json_document *d, struct json_edits *edits)
{
    struct json_paging *p = d->paging;

    TRY(json_edits_settle(edits, json_document_value(d)));
    if (!changes_pages(d, edits))
        return edits->count > 0 && edits->size > JSON_PACKED_BYTES_MAX ? json_document_format(d->txn, edits->size) : OK;
    TRY(work_check(d->txn, WORK_BYTE, edits->size));
    TRY(txn_own_rows(d->txn, d->o));
    p->prepared.pager = p->current.pager;
    p->prepared.root = p->current.root;
    TRY(json_excerpt_write(&p->excerpt, &p->prepared.pager, edits, &p->prepared.root));
    edits->size = p->prepared.root.bytes;
    return edits->size <= JSON_BYTES_MAX ? OK : err_set(ERR_INVALID, "ERR " JSON_TOO_LARGE);
}

struct growth {
    struct json_page_map *draft;
    size_t bytes;
};

static void growth_add(void *growth, uint64_t number, struct slice page)
{
    struct growth *g = growth;
    struct slice counted = {0};

    if (json_page_map_get(g->draft, number, &counted) != OK || page.size > counted.size)
        g->bytes += page.size - counted.size;
}

size_t json_document_growth(const struct json_document *d, const struct json_edits *edits)
{
    size_t before = json_document_is_paged(d) ? 0 : json_size(json_document_value(d));
    struct growth g = {0};

    if (!changes_pages(d, edits))
        return edits->size > before ? edits->size - before : 0;
    g.draft = &d->paging->current.pages;
    json_page_map_each(&d->paging->prepared.pages, &g, growth_add);
    return g.bytes;
}

/* Edits a copy of the value. If `copy` is not empty, it is that copy already. */
static void edit_copy(const struct json_document *d, struct json_edits *edits, struct buf *copy)
{
    if (copy->size == 0)
        buf_append_slice(copy, json_bytes(json_document_value(d)));
    if (edits->size > copy->size)
        (void)buf_reserve(copy, edits->size - copy->size);
    json_edits_apply(edits, copy->data);
    copy->size = edits->size;
}

enum err json_document_preview(struct json_document *d, struct json_edits *edits, struct buf *out)
{
    if (changes_pages(d, edits))
        return read_whole(&d->paging->prepared.pager, d->paging->prepared.root, out);
    edit_copy(d, edits, out);
    return OK;
}

static void replace(struct json_document *d, struct json_edits *edits)
{
    const uint8_t *value = replacement_of(edits);
    struct buf copy = {0};

    if (value == NULL) {
        edit_copy(d, edits, &copy);
        value = copy.data;
    }
    check(value != NULL);
    txn_reset_value(d->txn, d->o, OBJ_JSON);
    json_document_fill(d->txn, d->o, value);
    buf_free(&copy);
}

enum err json_document_apply(struct json_document *d, struct json_edits *edits)
{
    struct obj *o = d->o;

    TRY(txn_permit(d->txn, changes_pages(d, edits) ? d->paging->prepared.pages.bytes.size : edits->size));
    if (changes_pages(d, edits)) {
        json_page_map_each(&d->paging->prepared.pages, d, row_put);
        head_write(o, &d->paging->prepared);
    } else if (o->form == OBJ_BIG || edits->size > JSON_PACKED_BYTES_MAX) {
        replace(d, edits);
    } else {
        json_edits_apply(edits, obj_value_reserve(o, edits->size > o->value_size ? edits->size : o->value_size));
        o->value_size = (uint32_t)edits->size;
    }
    txn_changed(d->txn, o);
    return OK;
}

void json_document_apply_to_draft(struct json_document *d, struct json_edits *edits)
{
    struct json_paging *p = d->paging;

    if (edits->count == 0)
        return;
    if (changes_pages(d, edits)) {
        json_page_map_each(&p->prepared.pages, &p->current.pages, json_page_map_put);
        p->current.pager = p->prepared.pager;
        p->current.root = p->prepared.root;
    } else {
        edit_copy(d, edits, &d->packed_draft);
    }
    d->has_draft = true;
}
