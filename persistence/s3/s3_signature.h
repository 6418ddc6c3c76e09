/*
 * s3_signature.h - the headers that authenticate a request (AWS Signature Version 4).
 *
 * Libcurl can sign requests too, but its versions disagree about the canonical form of a query, and some of them get it wrong.
 */
#ifndef CAIRN_PERSISTENCE_S3_S3_SIGNATURE_H
#define CAIRN_PERSISTENCE_S3_S3_SIGNATURE_H

#include "base/buf.h"
#include "persistence/s3/s3_credentials.h"

#include <curl/curl.h>
#include <time.h>

struct s3_signing {
    const char *method;
    const char *url; /* signed as it stands: its parts come from s3_append_escaped, and its parameters are in alphabetical order */
    struct slice body;
    const char *region;
    const struct s3_keys *keys;
    time_t now;
};

/* The caller frees *out with curl_slist_free_all. ERR_INVALID: the URL is malformed. */
enum err s3_signature_headers(const struct s3_signing *s, struct curl_slist **out) WARN_UNUSED;

void s3_header_add(struct curl_slist **list, const char *name, const char *value);

/* Appends a part of a URL in its canonical form, in which only letters, digits, "-._~" and the characters of `kept` are not escaped. */
void s3_append_escaped(struct buf *out, const char *text, const char *kept);

#endif
