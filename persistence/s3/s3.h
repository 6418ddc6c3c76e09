/*
 * s3.h - a client for Amazon S3 and compatible services: put, get, list and delete, with multipart uploads and retries.
 *
 * A function returns OK only if the service's response was complete and confirmed the operation.
 * One thread at a time uses a struct s3.
 */
#ifndef CAIRN_PERSISTENCE_S3_S3_H
#define CAIRN_PERSISTENCE_S3_S3_H

#include "base/buf.h"
#include "base/err.h"
#include "base/types.h"

#include <stdatomic.h>

struct s3;

/* Strings are borrowed. Credentials, and the settings that are NULL here, come from the environment and the AWS profile (docs/s3.md). */
struct s3_options {
    const char *url;        /* s3://BUCKET/PREFIX */
    const char *endpoint;   /* https://host:port */
    const char *region;
    const char *addressing; /* "auto", "path" or "virtual" */
    const atomic_bool *cancelled; /* once it is true, requests fail within a second; may be NULL */
    atomic_int *writing;          /* counts the puts and deletes in progress, including their clean-up; may be NULL */
    void (*moved)(void *context, uint64_t bytes); /* of objects, in either direction; may be NULL */
    void *context;
    bool warns_in_log; /* instead of on standard error */
};

static inline bool s3_is_url(const char *text)
{
    return strncmp(text, "s3://", 5) == 0;
}

enum err s3_open(const struct s3_options *o, struct s3 **out) WARN_UNUSED;
void s3_close(struct s3 *s); /* accepts NULL */

/* Names are relative to the prefix. An object is there when it is whole. */
enum err s3_put(struct s3 *s, const char *name, int file) WARN_UNUSED;
enum err s3_put_path(struct s3 *s, const char *name, const char *path) WARN_UNUSED;
enum err s3_put_bytes(struct s3 *s, const char *name, struct slice bytes) WARN_UNUSED; /* up to some megabytes */
/* Replaces the content of an open file. *sum: XXH3 of its bytes. ERR_NOT_FOUND: there is no such object. */
enum err s3_get(struct s3 *s, const char *name, int file, uint64_t *sum) WARN_UNUSED;
/* The same into memory: for small ones. */
enum err s3_get_bytes(struct s3 *s, const char *name, struct buf *out) WARN_UNUSED;
enum err s3_delete(struct s3 *s, const char *name) WARN_UNUSED;
/* The same for clean-up: after a cancellation it still tries for a few seconds. */
enum err s3_delete_anyway(struct s3 *s, const char *name) WARN_UNUSED;

/* The objects in `folder` ("" or "some/folder/"), by their names from there on; deep: those in its folders too.
 * After an error, `each` may have seen only some of them. The error is never ERR_NOT_FOUND. */
typedef void s3_each(void *context, const char *name, uint64_t bytes);
enum err s3_list(struct s3 *s, const char *folder, bool deep, s3_each *each, void *context) WARN_UNUSED;

/* Aborts the multipart uploads that were neither completed nor aborted. */
struct s3_abort {
    msec_t begun_before_ms;          /* Unix time; younger uploads may still be in progress */
    bool (*is_ours)(const char *name);
    bool dry_run;                    /* only count them */
    uint64_t count;                  /* result */
    bool unavailable;                /* result, with an error: the service or the user's policy does not allow it */
};
enum err s3_abort_uploads(struct s3 *s, struct s3_abort *a) WARN_UNUSED;

#endif
