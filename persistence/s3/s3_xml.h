/*
 * s3_xml.h - the service's XML responses, parsed by Expat into the fields that Cairn needs.
 *
 * All of them have the same shape: a root element with fields, and in listings repeated entries that have fields of their own.
 */
#ifndef CAIRN_PERSISTENCE_S3_S3_XML_H
#define CAIRN_PERSISTENCE_S3_S3_XML_H

#include "base/buf.h"
#include "base/err.h"

enum s3_field {
    S3_CODE,
    S3_MESSAGE,
    S3_IS_TRUNCATED,
    S3_KEY_COUNT,
    S3_NEXT_CONTINUATION_TOKEN,
    S3_NEXT_KEY_MARKER,
    S3_NEXT_UPLOAD_ID_MARKER,
    S3_KEY,
    S3_SIZE,
    S3_UPLOAD_ID,
    S3_INITIATED,
    S3_ACCESS_KEY_ID,
    S3_SECRET_ACCESS_KEY,
    S3_SESSION_TOKEN,
    S3_EXPIRATION,
    S3_FIELDS,
};

enum { S3_FIELD_BYTES_MAX = 8192, S3_ENTRIES_MAX = 100000 };

/* The decoded text of each field; NULL if the element is absent. */
struct s3_record {
    char *field[S3_FIELDS];
};

/* Zeroed: empty. */
struct s3_document {
    char root[64];
    struct s3_record top;
    struct s3_record *entries; /* <Contents> or <Upload> */
    size_t count;
    size_t common_prefixes;
};

/* ERR_PROTOCOL unless `text` is one well-formed document, complete to its last tag. The caller frees *out after OK. */
enum err s3_xml_parse(struct slice text, struct s3_document *out) WARN_UNUSED;
/* The same for the responses of STS, which nest their fields: those of every depth go to `top`. */
enum err s3_xml_parse_flat(struct slice text, struct s3_document *out) WARN_UNUSED;
void s3_document_free(struct s3_document *d); /* leaves it empty */

/* Check that a page of ListObjectsV2 or ListMultipartUploads has every field that its reader uses. ERR_PROTOCOL says what it lacks. */
enum err s3_xml_check_objects(const struct s3_document *d) WARN_UNUSED;
enum err s3_xml_check_uploads(const struct s3_document *d) WARN_UNUSED;
bool s3_xml_is_truncated(const struct s3_document *d); /* for a page that passed its check */

/* Appends `text` as the content of an element. */
void s3_xml_append_text(struct buf *out, const char *text);

#endif
