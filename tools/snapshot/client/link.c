/*
 * link.c - requests, logging in, and the wording of network errors for the operator.
 */
#include "tools/snapshot/client/link.h"

#include "base/alloc.h"
#include "base/net/net_client.h"

#include <stdio.h>
#include <stdlib.h>

enum { READ_BYTES = 256 << 10, PROBE_MS = 1000 };

struct link {
    struct net_client net;
    msec_t timeout_ms;
    char address[300];
    struct answer_source in;
};

/* ---- Bytes ---- */

static enum err tls_failed(const struct link *l, const char *step)
{
    const char *rejection = tls_rejection(l->net.tls), *reason = tls_failure();

    if (rejection != NULL)
        return err_set(ERR_IO, "%s: TLS: the server's certificate was rejected: %s (specify the trusted CA with --cacert)", l->address,
                       rejection);
    return err_set(ERR_IO, "%s: TLS: %s: %s", l->address, step, reason != NULL ? reason : "the connection ended");
}

/* Words the result of a call of the client for the operator. */
static enum err explain(const struct link *l, const char *step, enum err e)
{
    if (e == OK)
        return OK;
    switch (l->net.failure) {
    case NET_UNRESOLVED:
        return err_context(ERR_INVALID, "%s", l->address);
    case NET_TIMEOUT:
        return err_set(ERR_IO, "%s: no reply in time (see --timeout)", l->address);
    case NET_CLOSED:
        return err_set(ERR_CLOSED, "%s closed the connection", l->address);
    case NET_TLS:
        return tls_failed(l, step);
    default:
        return err_context(ERR_IO, "%s: %s", l->address, step);
    }
}

static enum err fill(void *context, struct buf *in)
{
    struct link *l = context;

    return explain(l, "read", net_client_read(&l->net, in, READ_BYTES, l->timeout_ms));
}

enum err link_send(struct link *l, const struct buf *requests)
{
    return explain(l, "write", net_client_write(&l->net, buf_slice(requests), l->timeout_ms));
}

/* ---- Requests ---- */

enum err link_read_any(struct link *l, struct answer *out)
{
    return answer_read(&l->in, out);
}

enum err link_read(struct link *l, struct answer *out)
{
    struct answer r;
    enum err e;

    TRY(answer_read(&l->in, &r));
    if (r.kind == ANSWER_ERROR) {
        e = err_set(ERR_INVALID, "%s: %s", l->address, answer_text(&r));
        answer_free(&r);
        return e;
    }
    *out = r;
    return OK;
}

enum err link_ask_words(struct link *l, struct answer *out, const char *const *words, size_t count)
{
    struct buf request = {0};
    enum err e;

    words_append_str(&request, words, count);
    e = link_send(l, &request);
    buf_free(&request);
    return e == OK ? link_read(l, out) : e;
}

const char *link_address(const struct link *l)
{
    return l->address;
}

void link_set_timeout(struct link *l, long timeout_s)
{
    l->timeout_ms = timeout_s > 0 && timeout_s < NET_FOREVER / 1000 ? timeout_s * 1000 : NET_FOREVER;
}

/* ---- Connecting ---- */

static enum err dial(struct link *l, const struct link_options *o)
{
    enum err e = net_client_connect(&l->net, &(struct net_address){.host = o->host, .port = o->port, .path = o->socket}, l->timeout_ms);

    return e == ERR_INVALID ? err_set(e, "the path of the socket is too long: %s", o->socket) : explain(l, "connect", e);
}

static enum err secure(struct link *l, const struct link_options *o)
{
    struct ssl_ctx_st *context;
    enum err e = link_options_tls(o, &context);

    if (e != OK)
        return err_context(e, "%s: TLS", l->address);
    e = explain(l, "handshake", net_client_start_tls(&l->net, context, o->sni, l->timeout_ms));
    tls_client_context_free(context);
    return e;
}

/* ---- Logging in ---- */

static enum err log_in(struct link *l, const struct link_options *o)
{
    char of_file[LINK_PASSWORD_MAX];
    const char *password = o->password;
    struct answer r;

    if (o->no_login)
        return OK;
    if (password == NULL && o->password_file != NULL) {
        TRY(link_options_read_password(o->password_file, of_file));
        password = of_file;
    }
    if (password == NULL)
        password = getenv("REDISCLI_AUTH");
    if (password != NULL) {
        if (o->user != NULL)
            TRY(link_ask(l, &r, "AUTH", o->user, password));
        else
            TRY(link_ask(l, &r, "AUTH", password));
        answer_free(&r);
    }
    TRY(link_ask(l, &r, "PING"));
    answer_free(&r);
    return OK;
}

enum err link_open(const struct link_options *o, struct link **out)
{
    struct link *l = xcalloc(1, sizeof *l);
    enum err e;

    l->net.fd = -1;
    link_set_timeout(l, o->timeout_s);
    l->in.more = fill;
    l->in.context = l;
    if (o->socket != NULL)
        snprintf(l->address, sizeof l->address, "%s", o->socket);
    else
        snprintf(l->address, sizeof l->address, strchr(o->host, ':') != NULL ? "[%s]:%s" : "%s:%s", o->host, o->port);
    e = dial(l, o);
    if (e == OK && o->tls)
        e = secure(l, o);
    if (e == OK)
        e = log_in(l, o);
    if (e != OK) {
        link_close(l);
        return e;
    }
    *out = l;
    return OK;
}

enum err link_open_other(const struct link_options *o, const char *host, const char *port, struct link **out)
{
    struct link_options other = *o;

    other.socket = NULL;
    other.host = host;
    other.port = port;
    return link_open(&other, out);
}

bool link_is_accepted(const struct link_options *o)
{
    struct link l = {.net.fd = -1, .timeout_ms = PROBE_MS};
    const bool is_accepted = dial(&l, o) == OK && fill(&l, &l.in.in) != OK && l.net.failure == NET_TIMEOUT;

    net_client_close(&l.net);
    buf_free(&l.in.in);
    return is_accepted;
}

void link_close(struct link *l)
{
    if (l == NULL)
        return;
    net_client_close(&l->net);
    buf_free(&l->in.in);
    free(l);
}
