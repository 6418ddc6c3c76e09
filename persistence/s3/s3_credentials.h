/*
 * s3_credentials.h - the keys that sign requests: where they come from, and when they are renewed.
 */
#ifndef CAIRN_PERSISTENCE_S3_S3_CREDENTIALS_H
#define CAIRN_PERSISTENCE_S3_S3_CREDENTIALS_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

#include <stdatomic.h>

struct s3_keys {
    char id[512], secret[512];
    char token[16 << 10]; /* "": none */
    msec_t expires_ms;    /* Unix time; 0: not known */
};

struct s3_address;

/* The owner sets the first two fields, which are borrowed. The rest starts as zeros. */
struct s3_credentials {
    const struct s3_address *address;
    const atomic_bool *cancelled; /* as in struct s3_options */
    struct s3_keys keys;
    msec_t renew_ms; /* Unix time at which the source is asked again */
};

/*
 * Loads the keys if there are none or their renewal is due. If the source fails, the old keys stay in use until they expire. The text of
 * an error never contains a secret.
 */
enum err s3_credentials_update(struct s3_credentials *c) WARN_UNUSED;
/* Asks the source at once, because the service has rejected the keys. ERR_EXISTS: the source has no other keys. */
enum err s3_credentials_replace(struct s3_credentials *c) WARN_UNUSED;

/* Parses the JSON output of a credential_process. */
enum err s3_keys_parse(struct slice json, struct s3_keys *out) WARN_UNUSED;
/* Parse the responses that s3_role.h fetches. */
enum err s3_keys_parse_agent(struct slice json, struct s3_keys *out) WARN_UNUSED;
enum err s3_keys_parse_sts(struct slice xml, struct s3_keys *out) WARN_UNUSED;

#endif
