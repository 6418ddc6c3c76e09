/*
 * s3_priv.h - the client and one request, shared by the files of this folder.
 */
#ifndef CAIRN_PERSISTENCE_S3_S3_PRIV_H
#define CAIRN_PERSISTENCE_S3_S3_PRIV_H

#include "base/hash.h"
#include "persistence/s3/s3.h"
#include "persistence/s3/s3_address.h"
#include "persistence/s3/s3_credentials.h"
#include "persistence/s3/s3_xml.h"

#include <curl/curl.h>

/* Larger files are uploaded in parts of this size. S3 allows 10,000 parts, so a file may have 160 GB. */
enum { S3_PART_BYTES = 16 << 20, S3_PARTS_MAX = 10000 };

struct s3 {
    CURL *curl;
    struct s3_address address;
    struct s3_credentials credentials;
    struct s3_options options; /* without its strings */
};

struct s3_request {
    /* What is asked */
    const char *method;
    const char *name;     /* of the object; NULL: the request is about the bucket */
    struct buf query;     /* written by s3_query_add */
    struct slice body;
    struct hash_run *sum; /* not NULL: the object is written to `file` and added to this sum */
    int file;
    bool is_cleanup;      /* it is sent after a cancellation too */
    /* What makes a response with status 200 a success */
    const char *root;     /* the root element of its XML; NULL: no XML is expected */
    enum err (*validate)(const struct s3_request *r); /* may be NULL */
    /* The last response */
    long status;          /* 0: there was none */
    struct buf answer;    /* the body; only its beginning if it went to a file */
    struct s3_document document;
    char etag[256];
};

/*
 * Sends the request until it has succeeded, has failed for good or has used up its attempts. ERR_NOT_FOUND only means that a GET or
 * DELETE found no such object or upload. s3_request_fini follows in any case.
 */
enum err s3_request_send(struct s3 *s, struct s3_request *r) WARN_UNUSED;
void s3_request_fini(struct s3_request *r);
/* The <Code> of the last response's error, or "". */
const char *s3_request_code(const struct s3_request *r);
/* The query is signed as it stands, so parameters must be added in alphabetical order. */
void s3_query_add(struct s3_request *r, const char *name, const char *value);
/* Sets what all connections share: the protocols, the timeouts and the certificates to trust. */
void s3_connection_set(CURL *curl, const struct s3_address *a);

/* s3.c */
enum err s3_file_failed(const char *name); /* from errno */
enum err s3_file_read(const char *name, int file, uint64_t offset, size_t size, struct buf *out) WARN_UNUSED;

/* s3_multipart.c */
enum err s3_multipart_put(struct s3 *s, const char *name, int file, uint64_t size) WARN_UNUSED;
enum err s3_multipart_abort(struct s3 *s, const char *name, const char *upload, long *status) WARN_UNUSED;

#endif
