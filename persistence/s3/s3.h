/*
 * s3.h - objects in S3 and in what speaks like it: put, got, listed, deleted; in parts when they are large, again when it fails.
 *
 * One thread at a time uses a struct s3.
 */
#ifndef CAIRN_PERSISTENCE_S3_S3_H
#define CAIRN_PERSISTENCE_S3_S3_H

#include "base/buf.h"
#include "base/err.h"

#include <stdatomic.h>

struct s3;

/* Strings are borrowed. The keys are those of the environment: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN. */
struct s3_options {
    const char *url;      /* s3://BUCKET/PREFIX */
    const char *endpoint; /* https://host:port; NULL: AWS_ENDPOINT_URL, else Amazon's of the region */
    const char *region;   /* NULL: AWS_REGION, AWS_DEFAULT_REGION, else us-east-1 */
    const atomic_bool *cancelled;                 /* once it is true, requests fail within a second; may be NULL */
    void (*moved)(void *context, uint64_t bytes); /* of objects, in either direction; may be NULL */
    void *context;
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

/* The objects in `folder` ("" or "some/folder/"), by their names from there on; deep: those in its folders too. */
typedef void s3_each(void *context, const char *name, uint64_t bytes);
enum err s3_list(struct s3 *s, const char *folder, bool deep, s3_each *each, void *context) WARN_UNUSED;

#endif
