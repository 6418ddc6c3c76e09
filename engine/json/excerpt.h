/*
 * excerpt.h - the parts of a paged document that one command needs, as an ordinary value (value.h).
 *
 * Paths and edits work on an excerpt as on a whole document. Arrays and objects have their true counts. But an object may lack members,
 * an array has a JSON_GAP for each run of elements that it lacks, and a long string whose text is not needed is empty.
 */
#ifndef CAIRN_ENGINE_JSON_EXCERPT_H
#define CAIRN_ENGINE_JSON_EXCERPT_H

#include "engine/json/btree.h"
#include "engine/json/edit.h"
#include "engine/json/needs.h"

/* Zeroed is empty. */
struct json_excerpt {
    struct buf value;
    struct buf origins; /* private */
};

void json_excerpt_free(struct json_excerpt *x);

/* Replaces the excerpt, and sorts the needs. NULL needs the whole document. Fails as json_btree_read does. */
enum err json_excerpt_read(struct json_excerpt *x, const struct json_pager *p, const struct json_btree *root,
                           struct buf *needs) WARN_UNUSED;

/* The tree from which a value of the excerpt was read. NULL: it is a short value, which is always complete. */
const struct json_btree *json_excerpt_origin(const struct json_excerpt *x, const uint8_t *v);

/* Makes settled edits of the excerpt in the pages, and gives the new root. They must not replace the root. Fails as json_btree_change. */
enum err json_excerpt_write(const struct json_excerpt *x, struct json_pager *p, const struct json_edits *edits,
                            struct json_btree *root) WARN_UNUSED;

/* Writes a whole array, object or long string to new pages. */
struct json_btree json_excerpt_write_new(struct json_pager *p, const uint8_t *v);

#endif
