/*
 * valkey_path.h - JSONPath as valkey-json evaluates it. It is used only to repeat writes that valkey-json has accepted.
 */
#ifndef CAIRN_ENGINE_JSON_VALKEY_PATH_H
#define CAIRN_ENGINE_JSON_VALKEY_PATH_H

#include "engine/json/needs.h"

/* The command decides what a name means that is missing, or that is applied to something other than an object. */
enum valkey_purpose { VALKEY_UPDATE, VALKEY_DELETE, VALKEY_SET };

/* Zeroed is empty. Both lists have a struct json_match for each value, once, in the order of the document. */
struct valkey_selection {
    struct buf matches;
    struct buf lacking; /* for VALKEY_SET: the objects that lack the path's last name */
    struct buf name;    /* that name, as a value */
};

/*
 * ERR_NOT_FOUND: the path does not fit the document, which is an error in valkey-json. What was selected until then is in *out.
 * ERR_SYNTAX: the path is not understood, or exceeds a limit. Free the selection in any case.
 */
enum err valkey_path_select(struct slice path, enum valkey_purpose purpose, const uint8_t *document, size_t document_bytes,
                            struct valkey_selection *out) WARN_UNUSED;
void valkey_selection_free(struct valkey_selection *s);

/* Adds what the path and this use of its values need of a paged document. */
void valkey_path_needs(struct slice path, const struct json_use *use, struct buf *needs);

#endif
