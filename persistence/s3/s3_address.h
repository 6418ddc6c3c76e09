/*
 * s3_address.h - where requests go: the endpoint, the region, the addressing style and the certificates to trust.
 */
#ifndef CAIRN_PERSISTENCE_S3_S3_ADDRESS_H
#define CAIRN_PERSISTENCE_S3_S3_ADDRESS_H

#include "persistence/s3/s3.h"
#include "persistence/s3/s3_profile.h"

#include <limits.h>

struct s3_address {
    char base[1024];          /* "https://host/bucket/" or "https://bucket.host/" */
    char prefix[512];         /* "" or "some/folder/" */
    char sts[1024];           /* the endpoint that exchanges a web identity for credentials; "" if it is too long */
    char region[64];
    char ca_bundle[PATH_MAX]; /* "": the system's certificates */
    bool lacks_scheme;        /* the endpoint has none, which means plain HTTP */
    int attempts;             /* of each request */
};

/* Takes each setting from the options, or else the environment, or else the profile. Does no I/O. */
enum err s3_address_resolve(const struct s3_options *o, const struct s3_profile *profile, struct s3_address *out) WARN_UNUSED;

#endif
