/*
 * edit.h - changes to a document. They are collected first, against the unchanged document, so a command can still refuse all of them.
 *
 *     json_edit_replace, json_edit_splice ...      for each change
 *     TRY(json_edits_settle(&edits, document));
 *     json_edits_apply(&edits, room);              room holds the document, and has at least edits.size bytes
 */
#ifndef CAIRN_ENGINE_JSON_EDIT_H
#define CAIRN_ENGINE_JSON_EDIT_H

#include "base/err.h"
#include "engine/json/path.h"

/* A run of json_edits.bytes. */
struct json_run {
    size_t at, size;
};

struct json_edit {
    size_t at, remove;
    struct json_run with;
    size_t anchor; /* the arrays and objects around this offset change their size: a replaced value, or the head of a spliced container */
    int64_t more;  /* children of that container */
    bool extends;  /* json_edit_extend */
};

/* Zeroed is empty. */
struct json_edits {
    struct buf bytes; /* the caller appends new values here */
    size_t count;     /* of the changes */
    size_t size;      /* after json_edits_settle: of the changed document */
    struct buf list;  /* private to this folder */
};

void json_edits_free(struct json_edits *e);

/* Settled edits are in the order of the document. */
static inline const struct json_edit *json_edits_at(const struct json_edits *e, size_t i)
{
    return (const struct json_edit *)(const void *)e->list.data + i;
}

/* What was appended to e->bytes since it had that size. */
static inline struct json_run json_edits_since(const struct json_edits *e, size_t size)
{
    return (struct json_run){size, e->bytes.size - size};
}

void json_edit_replace(struct json_edits *e, const uint8_t *document, const uint8_t *value, struct json_run with);

/* Replaces a string with one that begins with it. */
void json_edit_extend(struct json_edits *e, const uint8_t *document, const uint8_t *string, struct json_run with);

/* Adds an edit that counts as a change, but leaves the document as it is. The root must be an array or an object. */
void json_edit_touch(struct json_edits *e);

/* Puts whole children in the place of those between `from` and `to`. more: how the count of the array or object changes. */
void json_edit_splice(struct json_edits *e, const uint8_t *document, const uint8_t *container, const uint8_t *from, const uint8_t *to,
                      struct json_run with, int64_t more);

/* Drops the changes that lie inside what another one removes. ERR_INVALID: the document would be too large. */
enum err json_edits_settle(struct json_edits *e, const uint8_t *document) WARN_UNUSED;
void json_edits_apply(struct json_edits *e, uint8_t *document);

/* Appends the result of a merge patch (RFC 7396). target may be NULL. Neither it nor the patch may lie in `out`. */
void json_merge(const uint8_t *target, const uint8_t *patch, struct buf *out);

/* Merges the patch into each match, the inner ones first. Sorts the matches. The patch must not lie in e->bytes. Fails as settling does. */
enum err json_edit_merge(struct json_edits *e, const uint8_t *document, struct buf *matches, const uint8_t *patch) WARN_UNUSED;

#endif
