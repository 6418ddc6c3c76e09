/*
 * tls_certificate.h - reads the serial number and the expiry of certificates, for INFO tls.
 */
#ifndef CAIRN_SERVER_NET_TLS_CERTIFICATE_H
#define CAIRN_SERVER_NET_TLS_CERTIFICATE_H

#include <openssl/types.h>

#include "server/net/tls.h"

/* Each replaces *first by a certificate that expires earlier, or by any if *first is empty. What cannot be read is ignored. */
void tls_certificate_note(const X509 *certificate, struct tls_certificate *first); /* accepts NULL */
void tls_certificate_note_store(X509_STORE *store, struct tls_certificate *first);
void tls_certificate_note_folder(const char *path, struct tls_certificate *first); /* OpenSSL reads such files only when it needs them */

#endif
