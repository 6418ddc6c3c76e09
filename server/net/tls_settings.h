/*
 * tls_settings.h - a TLS context from the tls-* settings.
 */
#ifndef CAIRN_SERVER_NET_TLS_SETTINGS_H
#define CAIRN_SERVER_NET_TLS_SETTINGS_H

#include "base/err.h"

struct config;
struct tls_context;
struct tls_settings; /* remembers the last context that could be made; any thread */

struct tls_settings *tls_settings_new(struct config *c);
void tls_settings_free(struct tls_settings *s);

/*
 * From the settings and the files they name, as they are now; the caller's. For connections in both directions. ERR_INVALID with a text,
 * also if an expired certificate would replace a valid one.
 */
enum err tls_settings_load(struct tls_settings *s, struct tls_context **out) WARN_UNUSED;

/*
 * The same for tls-port. Settings with which no client could connect are refused if they would replace settings that worked. Otherwise,
 * as at the start, they cause a warning.
 */
enum err tls_settings_load_for_port(struct tls_settings *s, struct tls_context **out) WARN_UNUSED;

/* The same for one outgoing connection. While the files cannot be used, as in the middle of a renewal, it gives the last good context. */
enum err tls_settings_load_or_last(struct tls_settings *s, struct tls_context **out) WARN_UNUSED;

/* Makes this the context of new connections to all TLS ports for clients. */
void tls_settings_use_for_ports(struct tls_settings *s, struct tls_context *take_context);

/* That context, which the caller frees, or NULL without a tls-port. It reads no file. */
struct tls_context *tls_settings_of_ports(struct tls_settings *s);

/* Whether a load has ever succeeded. */
bool tls_settings_were_loaded(struct tls_settings *s);

#endif
