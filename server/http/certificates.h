/*
 * certificates.h - the certificate, key and trusted authorities of the HTTP port, which CONFIG SET replaces while it runs.
 *
 * A connection keeps the ones it began with. All functions may be called from any thread.
 */
#ifndef CAIRN_SERVER_HTTP_CERTIFICATES_H
#define CAIRN_SERVER_HTTP_CERTIFICATES_H

#include <gnutls/gnutls.h>

#include "base/err.h"

struct certificates;
struct config;
struct credentials; /* one reading of the files */

/*
 * Reads the files that the tls- settings name, and again whenever one of those settings is set; a CONFIG SET with unusable files is
 * refused. Call it before the first config_set. ERR_IO or ERR_INVALID, with a text.
 */
enum err certificates_new(struct config *c, struct certificates **out) WARN_UNUSED;
/* After the last config_set. Accepts NULL. */
void certificates_free(struct certificates *all);

/* Gives the current credentials to a session before its handshake. The caller releases the result when the session has ended. */
struct credentials *certificates_apply(struct certificates *all, gnutls_session_t session);
void credentials_unref(struct credentials *c); /* accepts NULL */

#endif
