/*
 * btree.c - a B-tree with counts, which is read and changed in sorted batches. A batch visits each page at most once.
 *
 * (1) Members with the same hash lie in one leaf, in the order of their serial numbers.
 * (2) A page is deleted when it is empty. Pages are not merged, because a short page takes only the space of its entries.
 * (3) A page repeats the count that its link has, so an outdated page in a damaged store cannot shift positions.
 * Recursion is bounded by the height of the trees and by JSON_DEPTH_MAX.
 */
#include "engine/json/btree.h"

#include "base/check.h"

/* NOLINTBEGIN(misc-no-recursion) */

enum { PAGE_HEAD_BYTES = 5, INNER_PAGE_PART = 4, STRING_HEAD_BYTES = 5, SORT_BY_INSERTION_MAX = 32 };

struct __attribute__((packed)) link {
    uint64_t page;
    uint32_t count, hash;
};

/* A page with the keys that it covers. */
struct place {
    struct link link;
    uint64_t from, to;
};

struct page {
    bool is_leaf;
    struct buf body;
};

/* ---- Sorting ---- */

static void sort_by_insertion(struct json_item *all, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        struct json_item item = all[i];
        size_t at = i;

        for (; at > 0 && all[at - 1].key > item.key; at--)
            all[at] = all[at - 1];
        all[at] = item;
    }
}

void json_items_sort(struct buf *items)
{
    size_t count = items->size / sizeof(struct json_item);
    struct buf spare = {0};
    uint64_t bits = 1;

    if (count <= SORT_BY_INSERTION_MAX) {
        sort_by_insertion((struct json_item *)(void *)items->data, count);
        return;
    }
    (void)buf_reserve(&spare, items->size);
    spare.size = items->size;
    for (unsigned shift = 0; shift < 64 && bits >> shift != 0; shift += 8) {
        const struct buf source = *items;
        const struct json_item *from = (const void *)source.data;
        struct json_item *to = (void *)spare.data;
        size_t places[257] = {0};

        for (size_t i = 0; i < count; i++) {
            places[1 + (from[i].key >> shift & 255)]++;
            bits |= from[i].key;
        }
        for (size_t i = 1; i < 256; i++)
            places[i] += places[i - 1];
        for (size_t i = 0; i < count; i++)
            to[places[from[i].key >> shift & 255]++] = from[i];
        *items = spare;
        spare = source;
    }
    buf_free(&spare);
}

/* ---- Pages and entries ---- */

struct json_btree json_btree_empty(enum json_kind kind)
{
    return (struct json_btree){.tag = JSON_BTREE,
                               .own_bytes = sizeof(struct json_btree),
                               .kind = (uint8_t)kind,
                               .bytes = kind == JSON_STRING ? STRING_HEAD_BYTES : JSON_HEAD_BYTES};
}

static enum err damaged(void)
{
    return err_set(ERR_CORRUPT, "a page of a JSON document is missing or damaged");
}

/* Page 0 is the empty leaf. The caller frees the body. */
static enum err page_read(const struct json_pager *p, struct link link, struct page *out)
{
    struct slice bytes = {0};
    enum err e;

    *out = (struct page){.is_leaf = true};
    if (link.page == 0)
        return OK;
    if ((e = p->get(p->context, link.page, &bytes)) != OK)
        return e == ERR_NOT_FOUND ? damaged() : e;
    if (bytes.size <= PAGE_HEAD_BYTES || json_u32(bytes.data + 1) != link.count)
        return damaged();
    out->is_leaf = bytes.data[0] != 0;
    buf_append(&out->body, bytes.data + PAGE_HEAD_BYTES, bytes.size - PAGE_HEAD_BYTES);
    return OK;
}

static void page_delete(struct json_pager *p, uint64_t number)
{
    if (number == 0)
        return;
    p->put(p->context, number, (struct slice){0});
    p->page_count--;
}

static struct link link_at(const uint8_t *at)
{
    struct link link;

    memcpy(&link, at, sizeof link);
    return link;
}

static struct place root_of(const struct json_btree *tree)
{
    return (struct place){{.page = tree->root, .count = tree->count}, 0, UINT64_MAX};
}

/* Moves *child to the link at offset `at`. Before the first link, child->to is where the parent begins. */
static void child_next(enum json_kind kind, const struct place *parent, const struct buf *links, size_t at, struct place *child)
{
    child->link = link_at(links->data + at);
    child->from = child->to;
    if (at + sizeof(struct link) == links->size)
        child->to = parent->to;
    else
        child->to = kind == JSON_OBJECT ? link_at(links->data + at + sizeof(struct link)).hash : child->from + child->link.count;
}

static inline const uint8_t *entry_value(enum json_kind kind, const uint8_t *entry)
{
    return kind == JSON_OBJECT ? json_end(entry + JSON_MEMBER_HEAD_BYTES) : entry;
}

static inline size_t entry_size(enum json_kind kind, const uint8_t *entry)
{
    return (size_t)(json_end(entry_value(kind, entry)) - entry);
}

/* What these entries add to json_btree.bytes. */
static uint32_t entries_bytes(enum json_kind kind, struct slice entries)
{
    size_t bytes = entries.size;

    for (size_t at = 0; kind != JSON_STRING && at < entries.size; at += entry_size(kind, entries.data + at)) {
        const uint8_t *value = entry_value(kind, entries.data + at);

        if (*value == JSON_BTREE)
            bytes = bytes + json_btree_at(value).bytes - sizeof(struct json_btree);
        bytes -= kind == JSON_OBJECT ? JSON_MEMBER_HEAD_BYTES : 0;
    }
    return (uint32_t)bytes;
}

/* ---- Reading ---- */

struct reading {
    const struct json_pager *pager;
    enum json_kind kind;
    const struct buf *ranges;
    size_t next;       /* the first range that has not been passed */
    uint64_t position; /* in an array: how many elements the output stands for */
    struct buf *out;
};

/* Whether a range has a key from `from` to before `to`. `from` never falls from one call to the next. */
static inline bool is_wanted(struct reading *r, uint64_t from, uint64_t to)
{
    const struct json_item *all = (const void *)r->ranges->data;

    for (; r->next < r->ranges->size / sizeof *all; r->next++)
        if (all[r->next].key + all[r->next].size > from)
            return all[r->next].key < to;
    return false;
}

static void skip_to(struct reading *r, uint64_t position)
{
    if (r->kind == JSON_ARRAY && position > r->position)
        json_put_close(r->out, json_put_open(r->out, JSON_GAP), position - r->position);
}

static void read_entries(struct reading *r, uint64_t position, struct slice entries)
{
    for (size_t at = 0, size; at < entries.size && r->next * sizeof(struct json_item) < r->ranges->size; at += size, position++) {
        uint64_t key = r->kind == JSON_OBJECT ? json_u32(entries.data + at) : position;

        size = entry_size(r->kind, entries.data + at);
        if (is_wanted(r, key, key + 1)) {
            skip_to(r, position);
            buf_append(r->out, entries.data + at, size);
            r->position = position + 1;
        }
    }
}

static enum err read_below(struct reading *r, const struct place *place)
{
    struct place child = {.to = place->from};
    struct page page;
    enum err e = OK;

    if (r->ranges != NULL && !is_wanted(r, place->from, place->to))
        return OK;
    TRY(page_read(r->pager, place->link, &page));
    if (page.is_leaf && r->ranges == NULL)
        buf_append_slice(r->out, buf_slice(&page.body));
    else if (page.is_leaf)
        read_entries(r, place->from, buf_slice(&page.body));
    for (size_t at = 0; !page.is_leaf && e == OK && at < page.body.size; at += sizeof(struct link)) {
        child_next(r->kind, place, &page.body, at, &child);
        e = read_below(r, &child);
    }
    buf_free(&page.body);
    return e;
}

enum err json_btree_read(const struct json_pager *p, const struct json_btree *tree, const struct buf *ranges, struct buf *out)
{
    struct reading r = {.pager = p, .kind = (enum json_kind)tree->kind, .ranges = ranges, .out = out};
    const struct place root = root_of(tree);

    TRY(read_below(&r, &root));
    if (ranges != NULL)
        skip_to(&r, tree->count);
    return OK;
}

/* ---- Deleting ---- */

static enum err delete_value(struct json_pager *p, const uint8_t *stored)
{
    struct json_btree tree;

    if (*stored != JSON_BTREE)
        return OK;
    tree = json_btree_at(stored);
    return json_btree_delete(p, &tree);
}

static enum err delete_below(struct json_pager *p, enum json_kind kind, struct link link)
{
    struct page page;
    enum err e = OK;

    TRY(page_read(p, link, &page));
    for (size_t at = 0; !page.is_leaf && e == OK && at < page.body.size; at += sizeof link)
        e = delete_below(p, kind, link_at(page.body.data + at));
    for (size_t at = 0; page.is_leaf && kind != JSON_STRING && e == OK && at < page.body.size; at += entry_size(kind, page.body.data + at))
        e = delete_value(p, entry_value(kind, page.body.data + at));
    page_delete(p, link.page);
    buf_free(&page.body);
    return e;
}

enum err json_btree_delete(struct json_pager *p, const struct json_btree *tree)
{
    return delete_below(p, (enum json_kind)tree->kind, root_of(tree).link);
}

/* ---- Changing ---- */

struct changing {
    struct json_pager *pager;
    struct json_btree *tree;
    enum json_kind kind;
    struct json_item *next, *end;
    const uint8_t *bytes;
    struct buf scratch;
};

/* Finds the end of a page that takes about `wanted` bytes of `rest`, and fills in its link. */
static size_t page_cut(enum json_kind kind, bool is_leaf, struct slice rest, size_t wanted, struct link *link)
{
    size_t size = 0, last = 0;

    if (!is_leaf) {
        for (link->hash = link_at(rest.data).hash; size < wanted; size += sizeof *link)
            link->count += link_at(rest.data + size).count;
        return size;
    }
    if (kind == JSON_STRING)
        return link->count = (uint32_t)wanted;
    link->hash = kind == JSON_OBJECT ? json_u32(rest.data) : 0;
    while (size < wanted || (kind == JSON_OBJECT && size < rest.size && json_u32(rest.data + size) == json_u32(rest.data + last))) {
        last = size;
        size += entry_size(kind, rest.data + size);
        link->count++;
    }
    return size;
}

/* Writes the content as pages of about equal size in place of page `number`, and appends their links. */
static void pages_write(struct changing *c, uint64_t number, const struct page *content, struct buf *links)
{
    struct json_pager *p = c->pager;
    size_t most = content->is_leaf ? p->page_bytes : p->page_bytes / INNER_PAGE_PART;

    for (struct slice rest = buf_slice(&content->body); rest.size > 0; number = 0) {
        struct link link = {.page = number != 0 ? number : ++p->last_page};
        size_t size = page_cut(c->kind, content->is_leaf, rest, rest.size / ((rest.size + most - 1) / most), &link);

        buf_clear(&c->scratch);
        buf_append_byte(&c->scratch, content->is_leaf);
        buf_append(&c->scratch, &(uint32_t){link.count}, sizeof link.count);
        buf_append(&c->scratch, rest.data, size);
        p->put(p->context, link.page, buf_slice(&c->scratch));
        p->page_count += number == 0;
        buf_append(links, &link, sizeof link);
        rest = slice_of(rest.data + size, rest.size - size);
    }
    page_delete(p, number);
}

static inline bool has_change_before(const struct changing *c, uint64_t key)
{
    return c->next < c->end && c->next->key < key;
}

static void take_entries(struct changing *c, struct buf *out)
{
    struct slice entries = slice_of(c->bytes + c->next->at, c->next->size);

    buf_append_slice(out, entries);
    c->tree->bytes += entries_bytes(c->kind, entries);
    c->next++;
}

static void insert_before(struct changing *c, uint64_t key, struct buf *out)
{
    while (has_change_before(c, key) && c->next->operation == JSON_INSERT)
        take_entries(c, out);
}

static bool is_next_target(const struct changing *c, uint64_t key, const uint8_t *entry)
{
    if (c->next == c->end || c->next->key != key || c->next->operation == JSON_INSERT)
        return false;
    return c->kind != JSON_OBJECT ||
           slice_equal(json_bytes(entry + JSON_MEMBER_HEAD_BYTES), json_bytes(c->bytes + c->next->at + JSON_MEMBER_HEAD_BYTES));
}

static enum err change_entry(struct changing *c, uint64_t key, struct slice entry, struct buf *out)
{
    size_t at;

    insert_before(c, c->kind == JSON_OBJECT ? key : key + 1, out);
    if (!is_next_target(c, key, entry.data)) {
        buf_append_slice(out, entry);
        return OK;
    }
    c->tree->bytes -= entries_bytes(c->kind, entry);
    if (c->next->operation == JSON_REPLACE) {
        at = out->size;
        take_entries(c, out);
        if (c->kind == JSON_OBJECT) /* the member keeps its serial number */
            memcpy(out->data + at, entry.data, JSON_MEMBER_HEAD_BYTES);
        return OK;
    }
    if (c->kind == JSON_OBJECT || --c->next->size == 0)
        c->next++;
    else
        c->next->key++;
    return delete_value(c->pager, entry_value(c->kind, entry.data));
}

static enum err change_leaf(struct changing *c, const struct place *place, struct slice old, struct buf *out)
{
    uint64_t position = place->from, end = c->kind == JSON_OBJECT ? place->to : position + place->link.count;
    size_t copied = 0;

    for (size_t at = 0, size; at < old.size && has_change_before(c, end); at += size, position++) {
        uint64_t key = c->kind == JSON_OBJECT ? json_u32(old.data + at) : position;

        size = entry_size(c->kind, old.data + at);
        if (c->next->key > key)
            continue;
        buf_append(out, old.data + copied, at - copied);
        TRY(change_entry(c, key, slice_of(old.data + at, size), out));
        copied = at + size;
    }
    if (copied < old.size)
        buf_append(out, old.data + copied, old.size - copied);
    insert_before(c, place->to, out);
    return has_change_before(c, place->to) ? damaged() : OK;
}

/* Appends the links that replace the one of this place. */
static enum err change_below(struct changing *c, const struct place *place, struct buf *links)
{
    struct place child = {.to = place->from};
    struct page old, now;
    enum err e = OK;

    TRY(page_read(c->pager, place->link, &old));
    now = (struct page){.is_leaf = old.is_leaf};
    if (old.body.size > 0)
        (void)buf_reserve(&now.body, old.body.size + old.body.size / 4);
    if (old.is_leaf)
        e = change_leaf(c, place, buf_slice(&old.body), &now.body);
    for (size_t at = 0; !old.is_leaf && e == OK && at < old.body.size; at += sizeof(struct link)) {
        child_next(c->kind, place, &old.body, at, &child);
        if (has_change_before(c, child.to))
            e = change_below(c, &child, &now.body);
        else
            buf_append(&now.body, &child.link, sizeof child.link);
    }
    if (e != OK || slice_equal(buf_slice(&old.body), buf_slice(&now.body))) {
        buf_append(links, &place->link, sizeof place->link);
    } else if (!now.is_leaf && now.body.size == sizeof(struct link) && place->link.page == c->tree->root) {
        page_delete(c->pager, place->link.page);
        buf_append_slice(links, buf_slice(&now.body));
    } else {
        pages_write(c, place->link.page, &now, links);
    }
    buf_free(&old.body);
    buf_free(&now.body);
    return e;
}

enum err json_btree_change(struct json_pager *p, struct json_btree *tree, struct buf *changes, const uint8_t *bytes)
{
    struct changing c = {.pager = p, .tree = tree, .kind = (enum json_kind)tree->kind, .next = (void *)changes->data, .bytes = bytes};
    const struct place root = root_of(tree);
    struct buf links = {0};
    enum err e;

    if (changes->size == 0)
        return OK;
    c.end = c.next + changes->size / sizeof *c.next;
    check(c.kind != JSON_STRING || c.next->key == tree->count);
    e = change_below(&c, &root, &links);
    while (links.size > sizeof(struct link)) {
        struct page level = {.body = links};

        links = (struct buf){0};
        pages_write(&c, 0, &level, &links);
        buf_free(&level.body);
    }
    tree->root = links.size > 0 ? link_at(links.data).page : 0;
    tree->count = links.size > 0 ? link_at(links.data).count : 0;
    buf_free(&links);
    buf_free(&c.scratch);
    return e;
}

/* NOLINTEND(misc-no-recursion) */
