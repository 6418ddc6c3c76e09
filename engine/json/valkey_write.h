/*
 * valkey_write.h - the changes that a write command makes in valkey-json (docs/json.md lists how they differ from RedisJSON's).
 */
#ifndef CAIRN_ENGINE_JSON_VALKEY_WRITE_H
#define CAIRN_ENGINE_JSON_VALKEY_WRITE_H

#include "engine/json/edit.h"

struct valkey_request {
    const char *command; /* in lower case, such as "json.set" */
    struct slice path;
    const struct slice *words; /* after the path */
    size_t count;
};

/* A command that makes the same change in RedisJSON. The caller frees both buffers. */
struct valkey_equivalent {
    const char *command; /* NULL: there is no single one */
    struct buf path;
    int64_t numbers[2]; /* its words after the path: these numbers, and then either `value` or `values` */
    size_t number_count;
    struct buf value;
    const struct slice *values; /* borrowed from the request */
    size_t value_count;
};

/*
 * Collects the edits of a request that valkey-json has accepted. The caller creates and deletes keys. All errors have a text.
 *   ERR_NOT_FOUND   valkey-json would have refused the request for this document.
 *   ERR_SYNTAX      The result in valkey-json cannot be determined.
 *   ERR_INVALID     Cairn cannot hold the result.
 */
enum err valkey_write_plan(const struct valkey_request *request, const uint8_t *document, size_t document_bytes, struct json_edits *edits,
                           struct valkey_equivalent *same) WARN_UNUSED;

/* Adds what the request needs of a paged document (needs.h). It may then be planned on an excerpt. */
void valkey_write_needs(const struct valkey_request *request, struct buf *needs);

#endif
