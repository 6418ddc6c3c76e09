/*
 * tls_probe.h - finds out whether clients could use a TLS context that has loaded without an error.
 */
#ifndef CAIRN_SERVER_NET_TLS_PROBE_H
#define CAIRN_SERVER_NET_TLS_PROBE_H

#include "base/err.h"
#include "server/net/tls.h"

/* False also if the context has no certificate for this role. */
bool tls_probe_has_expired(const struct tls_context *c, enum tls_role role);

/* ERR_INVALID with a text: the certificate has expired, or its key fits none of the allowed protocols and ciphers. */
enum err tls_probe(struct tls_context *c) WARN_UNUSED;

#endif
