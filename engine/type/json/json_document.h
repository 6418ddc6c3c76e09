/*
 * json_document.h - one command's access to a JSON key.
 *
 * A short document is PACKED, and is edited in place. A long one is BIG: its rows are pages (engine/json/btree.h), and a command works on
 * an excerpt. obj_count is then the number of pages, and obj_big.spare is the size of the document.
 *
 *     TRY(json_document_read(&d, &needs));         if it is paged
 *     ... collect edits of json_document_value(&d) ...
 *     TRY(json_document_prepare(&d, &edits));
 *     TRY(json_document_apply(&d, &edits));        or json_document_apply_to_draft
 */
#ifndef CAIRN_ENGINE_TYPE_JSON_JSON_DOCUMENT_H
#define CAIRN_ENGINE_TYPE_JSON_JSON_DOCUMENT_H

#include "engine/json/excerpt.h"
#include "engine/json/page_map.h"
#include "engine/type/common/value_walk.h"

enum { JSON_PACKED_BYTES_MAX = 64 << 10 }; /* records from before store format 8 may be longer, until their next change */

/* Zeroed, with txn and o, is the beginning. */
struct json_document {
    struct txn *txn;
    struct obj *o;
    bool has_draft;
    /* Private */
    struct json_paging *paging;
    struct buf packed_draft;
};

/* Frees the excerpt and the draft. The struct may then be used for another key. */
void json_document_fini(struct json_document *d);

static inline bool json_document_is_paged(const struct json_document *d)
{
    return d->o->form == OBJ_BIG && d->packed_draft.size == 0;
}

/* Reads an excerpt of a paged document. Fails as look-ups do. */
enum err json_document_read(struct json_document *d, struct buf *needs) WARN_UNUSED;

/* The document or its excerpt. It is borrowed until the next read or change. */
const uint8_t *json_document_value(const struct json_document *d);

/* The true size of a value in it, and the true length of a string, array or object. */
size_t json_document_size(const struct json_document *d, const uint8_t *v);
size_t json_document_length(const struct json_document *d, const uint8_t *v);

/* Settles the edits, and does all that can fail. edits->size is then the size of the whole new document. Nothing is changed yet. */
enum err json_document_prepare(struct json_document *d, struct json_edits *edits) WARN_UNUSED;

/* For prepared edits: the memory that applying them will add, and the whole new document. `out` must be empty. */
size_t json_document_growth(const struct json_document *d, const struct json_edits *edits);
enum err json_document_preview(struct json_document *d, struct json_edits *edits, struct buf *out) WARN_UNUSED;

/* Applies prepared edits to the key. It fails only for lack of a permit, and then changes nothing. */
enum err json_document_apply(struct json_document *d, struct json_edits *edits) WARN_UNUSED;

/* Applies them to a draft instead, which stands in for the key until json_document_fini. */
void json_document_apply_to_draft(struct json_document *d, struct json_edits *edits);

/* Raises the format of the store for a document of this size. It must precede json_document_fill. */
enum err json_document_format(struct txn *t, size_t bytes) WARN_UNUSED;

/* Gives an empty object its value. An object that is already BIG stays so. */
void json_document_fill(struct txn *t, struct obj *o, const uint8_t *value);

/* Reads a whole BIG document into w->whole. */
enum err json_document_gather(struct value_walk *w) WARN_UNUSED;

#endif
