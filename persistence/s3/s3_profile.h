/*
 * s3_profile.h - one profile of the shared AWS files, ~/.aws/config and ~/.aws/credentials.
 */
#ifndef CAIRN_PERSISTENCE_S3_S3_PROFILE_H
#define CAIRN_PERSISTENCE_S3_S3_PROFILE_H

#include "base/buf.h"
#include "base/err.h"

enum { S3_PROFILE_FILE_BYTES_MAX = 4 << 20 };

/* The settings of one section, as pairs of C strings. A nested setting is named like "s3.addressing_style". Zeroed: empty. */
struct s3_section {
    struct buf pairs;
    bool found;
};

/*
 * Adds the settings of the section [KIND NAME] of a file's text to *out; `kind` is "" for [NAME]. ERR_INVALID names a line that is
 * malformed, but does not quote it, because it may hold a secret.
 */
enum err s3_section_parse(struct slice text, const char *kind, const char *name, struct s3_section *out) WARN_UNUSED;
/* The last value of a setting; NULL if it is absent or empty. */
const char *s3_section_get(const struct s3_section *s, const char *name);

struct s3_profile {
    const char *name;
    struct s3_section credentials, config;
    struct s3_section services; /* the section that the profile's setting "services" names */
};

/* Reads the profile of AWS_PROFILE, or "default". A missing file or section is not an error. The caller frees *out after OK. */
enum err s3_profile_load(struct s3_profile *out) WARN_UNUSED;
void s3_profile_free(struct s3_profile *p);
/* A setting of the credentials file, or else of the config file; NULL if neither has it. */
const char *s3_profile_get(const struct s3_profile *p, const char *name);

/* An environment variable; NULL if it is unset or empty. */
const char *s3_environment(const char *name);

#endif
