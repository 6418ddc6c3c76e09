/*
 * tls_probe.h - finds out whether clients could use a TLS context that has loaded without an error.
 */
#ifndef CAIRN_SERVER_NET_TLS_PROBE_H
#define CAIRN_SERVER_NET_TLS_PROBE_H

#include "base/err.h"

struct tls_context;

/* ERR_INVALID with a text: the certificate has expired, or its key fits none of the allowed protocols and ciphers. */
enum err tls_probe(struct tls_context *c) WARN_UNUSED;

#endif
