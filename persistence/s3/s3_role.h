/*
 * s3_role.h - fetches the temporary credentials of a pod's role, in the two ways of Amazon EKS.
 *
 * Each call reads the token file again, because Kubernetes replaces it. `cancelled` is as in struct s3_options. The text of an error never
 * contains the token.
 */
#ifndef CAIRN_PERSISTENCE_S3_S3_ROLE_H
#define CAIRN_PERSISTENCE_S3_S3_ROLE_H

#include "persistence/s3/s3_address.h"

struct s3_web_identity {
    const char *role_arn, *token_file;
    const char *session_name; /* may be NULL */
};

/* Fills *out with the XML with which STS answers AssumeRoleWithWebIdentity. */
enum err s3_role_assume(const struct s3_web_identity *w, const struct s3_address *a, const atomic_bool *cancelled,
                        struct buf *out) WARN_UNUSED;

/* Fills *out with the JSON with which the container's credentials agent at `url` answers. */
enum err s3_role_ask_agent(const char *url, const struct s3_address *a, const atomic_bool *cancelled, struct buf *out) WARN_UNUSED;

/* Whether the agent's token may be sent there: by HTTPS, to loopback, or to the fixed addresses of Amazon's agents. Does no I/O. */
bool s3_role_is_agent_url(const char *url);

#endif
