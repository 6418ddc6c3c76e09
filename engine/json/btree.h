/*
 * btree.h - the pages of one long array, object or string. See docs/internals/json.md.
 *
 *   page     1 byte: whether it is a leaf; 4 bytes: the number of entries in or below it; then entries, or links to other pages
 *   link     8 bytes: the page; 4 bytes: its number of entries; 4 bytes: its lowest hash, in an object
 *   entry    of a string: a byte. Of an array: a stored value.
 *            Of an object: 4 bytes of hash_name, 6 bytes of serial number, the name, and a stored value
 *
 * A stored value is either a short value (value.h) or a struct json_btree. The key of an entry is its hash in an object, and otherwise
 * its position. The serial numbers give the order of an object's members.
 */
#ifndef CAIRN_ENGINE_JSON_BTREE_H
#define CAIRN_ENGINE_JSON_BTREE_H

#include "base/err.h"
#include "engine/json/value.h"

enum { JSON_HASH_BYTES = 4, JSON_SERIAL_BYTES = 6, JSON_MEMBER_HEAD_BYTES = JSON_HASH_BYTES + JSON_SERIAL_BYTES };

/* On disk: never change. It begins like an array, so json_size and json_count apply to it. */
struct __attribute__((packed)) json_btree {
    uint8_t tag; /* JSON_BTREE */
    uint32_t own_bytes, count;
    uint8_t kind;   /* enum json_kind */
    uint32_t bytes; /* of the value as one run */
    uint64_t root;  /* 0: it is empty */
    uint64_t next_serial;
};

/* Where the pages of a document are. Page numbers begin at 1 and are not used again. */
struct json_pager {
    uint64_t last_page, page_count;
    size_t page_bytes; /* a longer leaf is split; at least 256 */
    void *context;
    enum err (*get)(void *context, uint64_t number, struct slice *page); /* borrowed until the next call of either function */
    void (*put)(void *context, uint64_t number, struct slice page);      /* an empty page is deleted */
};

enum json_operation { JSON_INSERT, JSON_REPLACE, JSON_REMOVE };

/* A key with a run of bytes in some buffer. It describes a change, a range of keys, or a member that is being sorted. */
struct json_item {
    uint64_t key;
    uint32_t at;
    uint32_t size : 30;
    uint32_t operation : 2;
};

/* Sorts a buffer of items by key. Equal keys keep their order. */
void json_items_sort(struct buf *items);

static inline struct json_btree json_btree_at(const uint8_t *stored)
{
    struct json_btree tree;

    memcpy(&tree, stored, sizeof tree);
    return tree;
}

struct json_btree json_btree_empty(enum json_kind kind);

/*
 * Appends the entries in these ranges, each of `size` keys from `key` on. They are sorted and may overlap; NULL means all entries, and is
 * the only choice for a string. What is left out of an array becomes gaps. Fails as the pager does, or with ERR_CORRUPT.
 */
enum err json_btree_read(const struct json_pager *p, const struct json_btree *tree, const struct buf *ranges, struct buf *out) WARN_UNUSED;

/*
 * Makes changes, which are sorted by the keys from before the call, and uses them up. Their entries lie in `bytes`. After a failure, the
 * caller must discard the pages that were put. An empty tree needs no reads and cannot fail.
 *
 *   JSON_INSERT    Adds entries before a position, or one new member. A string grows only at its end.
 *   JSON_REPLACE   Replaces one entry. The pages of the old value are left to the caller.
 *   JSON_REMOVE    Removes `size` elements, or the member with the entry's name, together with their pages.
 */
enum err json_btree_change(struct json_pager *p, struct json_btree *tree, struct buf *changes, const uint8_t *bytes) WARN_UNUSED;

/* Deletes all pages, including those of the values inside. */
enum err json_btree_delete(struct json_pager *p, const struct json_btree *tree) WARN_UNUSED;

#endif
