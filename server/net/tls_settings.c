/*
 * tls_settings.c - see tls_settings.h.
 */
#include "server/net/tls_settings.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/log.h"
#include "server/conf/config.h"
#include "server/net/tls.h"
#include "server/net/tls_probe.h"

struct tls_settings {
    struct config *config;
    atomic_bool trusts_any;   /* as of the last load */
    atomic_bool port_works;   /* as of the last load for the port */
    pthread_mutex_t lock;     /* a leaf */
    struct tls_context *last; /* NULL: none */
    bool has_warned;          /* since `last` was made */
    struct tls_context *of_ports;
};

struct tls_settings *tls_settings_new(struct config *c)
{
    struct tls_settings *s = xcalloc(1, sizeof *s);

    s->config = c;
    pthread_mutex_init(&s->lock, NULL);
    return s;
}

void tls_settings_free(struct tls_settings *s)
{
    if (s == NULL)
        return;
    tls_context_free(s->last);
    tls_context_free(s->of_ports);
    pthread_mutex_destroy(&s->lock);
    free(s);
}

static enum err read_files(struct config *c, struct tls_context **out)
{
    struct tls_options o = {.prefer_server_ciphers = config_bool(c, "tls-prefer-server-ciphers"),
                            .session_caching = config_bool(c, "tls-session-caching"),
                            .session_cache_size = (long)config_int(c, "tls-session-cache-size"),
                            .session_cache_timeout_s = (long)config_int(c, "tls-session-cache-timeout"),
                            .client_auth = (int)config_int(c, "tls-auth-clients")};
    const struct {
        const char *name, **text;
    } texts[] = {
        {"tls-cert-file", &o.cert_file},
        {"tls-key-file", &o.key_file},
        {"tls-key-file-pass", &o.key_password},
        {"tls-ca-cert-file", &o.ca_file},
        {"tls-ca-cert-dir", &o.ca_dir},
        {"tls-protocols", &o.protocols},
        {"tls-ciphers", &o.ciphers},
        {"tls-ciphersuites", &o.ciphersuites},
        {"tls-client-cert-file", &o.client_cert_file},
        {"tls-client-key-file", &o.client_key_file},
        {"tls-client-key-file-pass", &o.client_key_password},
    };
    enum { COUNT = sizeof texts / sizeof texts[0] };
    struct buf owned[COUNT] = {{0}};
    enum err e;

    for (size_t i = 0; i < COUNT; i++)
        *texts[i].text = config_string(c, texts[i].name, &owned[i]);
    e = tls_context_new(&o, out);
    for (size_t i = 0; i < COUNT; i++)
        buf_free(&owned[i]);
    return e;
}

static bool trusts_any_node(struct config *c)
{
    struct buf text = {0};
    bool has_ca = config_string(c, "tls-ca-cert-file", &text)[0] != '\0' || config_string(c, "tls-ca-cert-dir", &text)[0] != '\0';

    buf_free(&text);
    return !has_ca && (config_bool(c, "tls-replication") || config_bool(c, "tls-cluster"));
}

static void remember(struct tls_settings *s, struct tls_context *loaded)
{
    bool trusts_any = trusts_any_node(s->config);

    if (!atomic_exchange(&s->trusts_any, trusts_any) && trusts_any)
        log_event(LOG_WARNING, "tls_without_ca: the certificates of other nodes are not verified. Set tls-ca-cert-file");
    pthread_mutex_lock(&s->lock);
    tls_context_free(s->last);
    s->last = tls_context_share(loaded);
    s->has_warned = false;
    pthread_mutex_unlock(&s->lock);
}

static bool replaces_valid_by_expired(struct tls_settings *s, const struct tls_context *loaded, enum tls_role role)
{
    bool had_valid;

    pthread_mutex_lock(&s->lock);
    had_valid = s->last != NULL && !tls_probe_has_expired(s->last, role);
    pthread_mutex_unlock(&s->lock);
    return had_valid && tls_probe_has_expired(loaded, role);
}

/* Other nodes would reject an expired certificate, so it does not replace one that is still valid. */
static enum err read_unless_expired(struct tls_settings *s, struct tls_context **out)
{
    struct tls_context *loaded;
    const char *directive;

    TRY(read_files(s->config, &loaded));
    if (replaces_valid_by_expired(s, loaded, TLS_SERVER)) {
        directive = "tls-cert-file";
    } else if (replaces_valid_by_expired(s, loaded, TLS_CLIENT)) {
        directive = "tls-client-cert-file";
    } else {
        *out = loaded;
        return OK;
    }
    tls_context_free(loaded);
    return err_set(ERR_INVALID, "the certificate of %s has expired", directive);
}

enum err tls_settings_load(struct tls_settings *s, struct tls_context **out)
{
    TRY(read_unless_expired(s, out));
    remember(s, *out);
    return OK;
}

enum err tls_settings_load_for_port(struct tls_settings *s, struct tls_context **out)
{
    struct tls_context *loaded;
    enum err e;

    TRY(read_unless_expired(s, &loaded));
    if ((e = tls_probe(loaded)) != OK && atomic_load(&s->port_works)) {
        tls_context_free(loaded);
        return e;
    }
    if (e != OK)
        log_event(LOG_WARNING, "tls_settings_unusable error=\"%s\"", err_text());
    atomic_store(&s->port_works, e == OK);
    remember(s, loaded);
    *out = loaded;
    return OK;
}

enum err tls_settings_load_or_last(struct tls_settings *s, struct tls_context **out)
{
    enum err e = tls_settings_load(s, out);
    bool warns;

    if (e == OK || !tls_settings_were_loaded(s))
        return e;
    pthread_mutex_lock(&s->lock);
    *out = tls_context_share(s->last);
    warns = !s->has_warned;
    s->has_warned = true;
    pthread_mutex_unlock(&s->lock);
    if (warns)
        log_event(LOG_WARNING, "tls_files_unusable error=\"%s\": connecting with the certificates that were loaded before", err_text());
    return OK;
}

void tls_settings_use_for_ports(struct tls_settings *s, struct tls_context *take_context)
{
    pthread_mutex_lock(&s->lock);
    tls_context_free(s->of_ports); /* open connections hold their own references to what they need */
    s->of_ports = take_context;
    pthread_mutex_unlock(&s->lock);
}

struct tls_context *tls_settings_of_ports(struct tls_settings *s)
{
    struct tls_context *context;

    pthread_mutex_lock(&s->lock);
    context = s->of_ports != NULL ? tls_context_share(s->of_ports) : NULL;
    pthread_mutex_unlock(&s->lock);
    return context;
}

bool tls_settings_were_loaded(struct tls_settings *s)
{
    bool were_loaded;

    pthread_mutex_lock(&s->lock);
    were_loaded = s->last != NULL;
    pthread_mutex_unlock(&s->lock);
    return were_loaded;
}
