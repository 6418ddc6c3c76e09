/*
 * certificates.c - see certificates.h.
 *
 * libmicrohttpd reads its certificates once, when it starts. So the port starts without any, and each connection's GnuTLS session gets
 * the current ones from here. GnuTLS does not copy credentials into a session, which is why they are reference-counted.
 */
#include "server/http/certificates.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/log.h"
#include "server/conf/config.h"

enum { PEM_BYTES_MAX = 1 << 20 };

struct credentials {
    atomic_uint references;
    gnutls_certificate_credentials_t gnutls;
    bool asks_clients; /* there is an authority that can vouch for a client's certificate */
};

struct certificates {
    pthread_mutex_t lock; /* a leaf */
    struct credentials *current;
};

/* ---- Reading the files ---- */

struct pems {
    struct buf certificate, key, password, authority;
};

/* Leaves `out` empty if the setting names no file. */
static enum err read_pem(struct config *c, const char *setting, struct buf *out)
{
    struct buf path = {0};
    enum err e = OK;

    if (config_string(c, setting, &path)[0] != '\0') {
        FILE *f = fopen((char *)path.data, "re");

        if (f != NULL) {
            out->size = fread(buf_reserve(out, PEM_BYTES_MAX + 1), 1, PEM_BYTES_MAX + 1, f);
            fclose(f);
        }
        if (f == NULL || out->size > PEM_BYTES_MAX)
            e = err_set(ERR_IO, "metrics-tls: cannot read %s %s: %s", setting, (char *)path.data,
                        f == NULL ? strerror(errno) : "the file is larger than 1 MB");
    }
    buf_free(&path);
    return e;
}

static enum err read_pems(struct config *c, struct pems *p)
{
    TRY(read_pem(c, "tls-cert-file", &p->certificate));
    TRY(read_pem(c, "tls-key-file", &p->key));
    if (config_int(c, "tls-auth-clients") != 0)
        TRY(read_pem(c, "tls-ca-cert-file", &p->authority));
    (void)config_string(c, "tls-key-file-pass", &p->password);
    return p->certificate.size > 0 && p->key.size > 0 ? OK : err_set(ERR_INVALID, "metrics-tls needs tls-cert-file and tls-key-file");
}

static enum err parse_pems(const struct pems *p, struct credentials *into)
{
    const gnutls_datum_t certificate = {p->certificate.data, (unsigned)p->certificate.size}, key = {p->key.data, (unsigned)p->key.size};
    const gnutls_datum_t authority = {p->authority.data, (unsigned)p->authority.size};
    const char *password = p->password.size > 0 && p->password.data[0] != '\0' ? (const char *)p->password.data : NULL;
    int result = gnutls_certificate_set_x509_key_mem2(into->gnutls, &certificate, &key, GNUTLS_X509_FMT_PEM, password, 0);

    if (result < 0)
        return err_set(ERR_INVALID, "metrics-tls: cannot read tls-cert-file and tls-key-file as a pair: %s", gnutls_strerror(result));
    into->asks_clients = authority.size > 0;
    if (into->asks_clients && gnutls_certificate_set_x509_trust_mem(into->gnutls, &authority, GNUTLS_X509_FMT_PEM) <= 0)
        return err_set(ERR_INVALID, "metrics-tls: cannot read a certificate from tls-ca-cert-file");
    return OK;
}

static enum err credentials_load(struct config *c, struct credentials **out)
{
    struct credentials *fresh = xcalloc(1, sizeof *fresh);
    struct pems p = {0};
    enum err e;

    check(gnutls_certificate_allocate_credentials(&fresh->gnutls) == 0);
    atomic_init(&fresh->references, 1);
    e = read_pems(c, &p);
    if (e == OK)
        e = parse_pems(&p, fresh);
    buf_free(&p.certificate);
    buf_free(&p.key);
    buf_free(&p.password);
    buf_free(&p.authority);
    if (e == OK)
        *out = fresh;
    else
        credentials_unref(fresh);
    return e;
}

void credentials_unref(struct credentials *c)
{
    if (c == NULL || atomic_fetch_sub(&c->references, 1) > 1)
        return;
    gnutls_certificate_free_credentials(c->gnutls);
    free(c);
}

/* ---- The current ones ---- */

static enum err reload(void *context, struct config *c)
{
    struct certificates *all = context;
    struct credentials *fresh = NULL, *old;

    if (credentials_load(c, &fresh) != OK) {
        log_event(LOG_WARNING, "TLS settings refused: error=\"%s\"", err_text());
        return err_set(ERR_INVALID, "Unable to update TLS configuration. Check server logs.");
    }
    pthread_mutex_lock(&all->lock);
    old = all->current;
    all->current = fresh;
    pthread_mutex_unlock(&all->lock);
    credentials_unref(old);
    return OK;
}

enum err certificates_new(struct config *c, struct certificates **out)
{
    static const char *const settings[] = {"tls-cert-file", "tls-key-file", "tls-key-file-pass", "tls-ca-cert-file", "tls-auth-clients"};
    struct credentials *first = NULL;
    struct certificates *all;

    TRY(credentials_load(c, &first));
    all = xcalloc(1, sizeof *all);
    pthread_mutex_init(&all->lock, NULL);
    all->current = first;
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++)
        config_on_change(c, settings[i], CONFIG_TRY, reload, all);
    *out = all;
    return OK;
}

void certificates_free(struct certificates *all)
{
    if (all == NULL)
        return;
    credentials_unref(all->current);
    pthread_mutex_destroy(&all->lock);
    free(all);
}

struct credentials *certificates_apply(struct certificates *all, gnutls_session_t session)
{
    struct credentials *c;

    pthread_mutex_lock(&all->lock);
    c = all->current;
    atomic_fetch_add(&c->references, 1);
    pthread_mutex_unlock(&all->lock);
    /* If this fails, the session has no certificate and its handshake fails. */
    (void)gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, c->gnutls);
    gnutls_certificate_server_set_request(session, c->asks_clients ? GNUTLS_CERT_REQUEST : GNUTLS_CERT_IGNORE);
    return c;
}
