/*
 * link.c - sockets and TLS under a connection.
 */
#include "tools/snapshot/client/link.h"

#include "base/bom.h"
#include "base/check.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

enum { READ_BYTES = 256 << 10, PASSWORD_MAX = 4096 };

struct link {
    int fd;
    SSL_CTX *context;
    SSL *tls; /* NULL: plain text */
    char address[300];
    struct answer_source in;
};

/* ---- Bytes ---- */

static enum err broken(const struct link *l, const char *what)
{
    if (errno == EAGAIN || errno == EWOULDBLOCK)
        return err_set(ERR_IO, "%s: no reply in time (see --timeout)", l->address);
    return err_set(ERR_IO, "%s: %s: %s", l->address, what, strerror(errno));
}

static enum err tls_failed(const struct link *l, const char *what)
{
    char text[256] = "";
    long verify = l->tls != NULL ? SSL_get_verify_result(l->tls) : X509_V_OK;

    if (verify != X509_V_OK)
        return err_set(ERR_IO, "%s: TLS: the server's certificate was rejected: %s (specify the trusted CA with --cacert)", l->address,
                       X509_verify_cert_error_string(verify));
    if (ERR_peek_error() != 0)
        ERR_error_string_n(ERR_get_error(), text, sizeof text);
    ERR_clear_error();
    return err_set(ERR_IO, "%s: TLS: %s: %s", l->address, what, text[0] != '\0' ? text : "the connection ended");
}

static enum err fill(void *context, struct buf *in)
{
    struct link *l = context;
    uint8_t *to = buf_reserve(in, READ_BYTES);
    ssize_t n;

    do
        n = l->tls != NULL ? SSL_read(l->tls, to, READ_BYTES) : recv(l->fd, to, READ_BYTES, 0);
    while (n < 0 && l->tls == NULL && errno == EINTR);
    if (n < 0 && l->tls != NULL)
        return tls_failed(l, "read");
    if (n < 0)
        return broken(l, "read");
    if (n == 0)
        return err_set(ERR_CLOSED, "%s closed the connection", l->address);
    in->size += (size_t)n;
    return OK;
}

enum err link_send(struct link *l, const struct buf *requests)
{
    for (size_t at = 0; at < requests->size;) {
        size_t left = requests->size - at;
        ssize_t n;

        if (l->tls != NULL)
            n = SSL_write(l->tls, requests->data + at, left < READ_BYTES ? (int)left : READ_BYTES);
        else
            n = send(l->fd, requests->data + at, left, MSG_NOSIGNAL);
        if (n <= 0 && l->tls != NULL)
            return tls_failed(l, "write");
        if (n < 0 && errno != EINTR)
            return broken(l, "write");
        at += n > 0 ? (size_t)n : 0;
    }
    return OK;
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

/* ---- Connecting ---- */

static void limit_waits(int fd, long seconds)
{
    struct timeval time = {.tv_sec = seconds};
    int one = 1;

    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &time, sizeof time);
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &time, sizeof time); /* connect too */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
}

static enum err connect_unix(struct link *l, const struct link_options *o)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    if (strlen(o->socket) >= sizeof address.sun_path)
        return err_set(ERR_INVALID, "the path of the socket is too long: %s", o->socket);
    memcpy(address.sun_path, o->socket, strlen(o->socket));
    l->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    check(l->fd >= 0);
    limit_waits(l->fd, o->timeout_s);
    return connect(l->fd, (struct sockaddr *)&address, sizeof address) == 0 ? OK : broken(l, "connect");
}

static enum err connect_tcp(struct link *l, const struct link_options *o)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found = NULL;
    int why = getaddrinfo(o->host, o->port, &hints, &found);

    if (why != 0)
        return err_set(ERR_INVALID, "%s: %s", l->address, gai_strerror(why));
    for (const struct addrinfo *a = found; a != NULL; a = a->ai_next) {
        l->fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (l->fd < 0)
            continue;
        limit_waits(l->fd, o->timeout_s);
        if (connect(l->fd, a->ai_addr, a->ai_addrlen) == 0)
            break;
        why = errno;
        close(l->fd);
        l->fd = -1;
        errno = why;
    }
    freeaddrinfo(found);
    return l->fd >= 0 ? OK : broken(l, "connect");
}

static enum err secure(struct link *l, const struct link_options *o)
{
    l->context = SSL_CTX_new(TLS_client_method());
    check(l->context != NULL);
    (void)SSL_CTX_set_min_proto_version(l->context, TLS1_2_VERSION);
    SSL_CTX_set_mode(l->context, SSL_MODE_AUTO_RETRY);
    SSL_CTX_set_verify(l->context, o->insecure ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
    if (o->cacert != NULL || o->cacertdir != NULL) {
        if (SSL_CTX_load_verify_locations(l->context, o->cacert, o->cacertdir) != 1)
            return tls_failed(l, o->cacert != NULL ? o->cacert : o->cacertdir);
    } else if (SSL_CTX_set_default_verify_paths(l->context) != 1) {
        return tls_failed(l, "the system's certificates");
    }
    if (o->cert != NULL && SSL_CTX_use_certificate_chain_file(l->context, o->cert) != 1)
        return tls_failed(l, o->cert);
    if (o->key != NULL && SSL_CTX_use_PrivateKey_file(l->context, o->key, SSL_FILETYPE_PEM) != 1)
        return tls_failed(l, o->key);
    l->tls = SSL_new(l->context);
    check(l->tls != NULL && SSL_set_fd(l->tls, l->fd) == 1);
    if (o->sni != NULL)
        (void)SSL_set_tlsext_host_name(l->tls, o->sni);
    return SSL_connect(l->tls) == 1 ? OK : tls_failed(l, "handshake");
}

/* ---- Logging in ---- */

static enum err password_read(const char *path, char out[PASSWORD_MAX])
{
    uint8_t file[4 * PASSWORD_MAX];
    FILE *f = fopen(path, "re");
    struct buf text = {0};
    size_t n, line = 0;
    enum err e = OK;

    if (f == NULL)
        return err_set(ERR_INVALID, "%s: %s", path, strerror(errno));
    n = fread(file, 1, sizeof file, f);
    if (ferror(f))
        e = err_set(ERR_INVALID, "%s: %s", path, strerror(errno));
    else if (!bom_decode(slice_of(file, n), &text))
        e = err_set(ERR_INVALID, "%s is not valid UTF-16: save it as UTF-8", path);
    fclose(f);
    while (line < text.size && text.data[line] != '\r' && text.data[line] != '\n')
        line++;
    if (e == OK && (line == 0 || line >= PASSWORD_MAX || memchr(text.data, '\0', line) != NULL))
        e = err_set(ERR_INVALID, "%s: the first line holds no password (it must be text of 1 to %d bytes)", path, PASSWORD_MAX - 1);
    if (e == OK)
        snprintf(out, PASSWORD_MAX, "%.*s", (int)line, (const char *)text.data);
    buf_free(&text);
    return e;
}

static enum err log_in(struct link *l, const struct link_options *o)
{
    char of_file[PASSWORD_MAX];
    const char *password = o->password;
    struct answer r;

    if (o->no_login)
        return OK;
    if (password == NULL && o->password_file != NULL) {
        TRY(password_read(o->password_file, of_file));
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
    struct link *l = calloc(1, sizeof *l);
    enum err e;

    check(l != NULL);
    l->fd = -1;
    l->in.more = fill;
    l->in.context = l;
    if (o->socket != NULL)
        snprintf(l->address, sizeof l->address, "%s", o->socket);
    else
        snprintf(l->address, sizeof l->address, strchr(o->host, ':') != NULL ? "[%s]:%s" : "%s:%s", o->host, o->port);
    e = o->socket != NULL ? connect_unix(l, o) : connect_tcp(l, o);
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

void link_close(struct link *l)
{
    if (l == NULL)
        return;
    SSL_free(l->tls);
    SSL_CTX_free(l->context);
    if (l->fd >= 0)
        close(l->fd);
    buf_free(&l->in.in);
    free(l);
}
