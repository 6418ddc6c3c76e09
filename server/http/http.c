/*
 * http.c - the port itself, and which page answers.
 *
 * libmicrohttpd accepts on a thread that sleeps while nobody asks. Each connection has a thread of its own, so that a health check is
 * answered while another page waits for a lock or for the disk.
 */
#include "server/http/http.h"

#include <errno.h>
#include <gnutls/abstract.h>
#include <microhttpd.h>
#include <netdb.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/log.h"
#include "base/version.h"
#include "server/conf/config.h"
#include "server/http/access.h"
#include "server/http/answer.h"
#include "server/http/certificates.h"
#include "server/http/connections.h"
#include "server/http/slots.h"
#include "server/net/listener.h"
#include "server/node/node.h"

enum {
    IDLE_SECONDS = 75, /* between two scrapes a connection stays open */
    BACKLOG = 256,
    BODY_BYTES_MAX = 1 << 20,
};

/* What the console may load: nothing from elsewhere, and it is in nobody's frame. */
#define PAGE_MAY "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; " \
                 "form-action 'none'; frame-ancestors 'none'"

struct http {
    struct node *node;
    struct workers *workers;
    struct MHD_Daemon *daemon;
    struct slot_sizes *sizes;
    struct certificates *certificates; /* NULL without metrics-tls */
    struct http_connections *connections;
    atomic_uint censuses;
};

/* What libmicrohttpd keeps for us with each connection. */
struct session {
    struct http_connection *connection;
    struct credentials *credentials; /* NULL without metrics-tls */
};

static http_page index_page;

enum access { PROBE /* OPEN, and never refused for load */, OPEN, GUARDED, COMMANDS /* POST; GUARDED for who sends no user */ };
static const struct route {
    const char *path;
    enum access access;
    bool below; /* the path goes on */
    http_page *page;
    const char *help;
} routes[] = {
    {"/", OPEN, false, index_page, "this list"},
    {"/health", PROBE, false, http_health, "state of the node and its cluster; 503 unless it serves"},
    {"/health/live", PROBE, false, http_live, "200 as long as the process runs"},
    {"/health/ready", PROBE, false, http_ready, "200 when the node has its data and takes commands, else 503"},
    {"/metrics", GUARDED, false, http_metrics, "for Prometheus"},
    {"/metrics/slots", GUARDED, false, http_slots, "keys, bytes and commands of each slot, for Prometheus"},
    {"/redis-cluster/info", GUARDED, false, http_cluster_info, "state and size of the cluster, JSON"},
    {"/redis-cluster/nodes", GUARDED, false, http_cluster_nodes, "its nodes and their slots"},
    {"/redis-cluster/node/", GUARDED, true, http_cluster_node, "IP:PORT: role, memory and keys of a node"},
    {"/redis-cluster/slots", GUARDED, false, http_cluster_slots, "who has which slots"},
    {"/redis-cluster/key-slot", GUARDED, false, http_key_slot, "?key=KEY: slot and node of a key"},
    {"/console/commands", COMMANDS, false, http_commands, "commands of the console (POST)"},
    {"/console/check", COMMANDS, false, http_check, "findings for the console (POST)"},
    {"/console/rebalance", COMMANDS, false, http_rebalance, "the plan of a rebalance for the console (POST)"},
    {"/console", OPEN, true, http_console, "the cluster in a browser"},
};

static void index_page(const struct http_request *r, struct http_answer *a)
{
    (void)r;
    buf_append_format(&a->body, "Cairn %s\n\n", CAIRN_VERSION);
    for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++)
        buf_append_format(&a->body, "%-28s %s\n", routes[i].path, routes[i].help);
}

bool http_argument(const struct http_request *r, const char *name, struct slice *value)
{
    const char *text = NULL;
    size_t size = 0;

    if (MHD_lookup_connection_value_n(r->connection, MHD_GET_ARGUMENT_KIND, name, strlen(name), &text, &size) != MHD_YES ||
        text == NULL)
        return false;
    *value = slice_of(text, size);
    return true;
}

void http_refuse(struct http_answer *a, unsigned status, const char *why)
{
    a->status = status;
    a->type = HTTP_TEXT;
    buf_clear(&a->body);
    buf_append_format(&a->body, "%s\n", why);
}

/* ---- Answering ---- */

static const struct route *route_of(struct slice path, struct slice *below)
{
    for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++) {
        size_t size = strlen(routes[i].path);

        if (path.size < size || memcmp(path.data, routes[i].path, size) != 0 || (!routes[i].below && path.size > size))
            continue;
        *below = slice_of(path.data + size, path.size - size);
        return &routes[i];
    }
    return NULL;
}

/* What a request sends behind its headers. */
struct incoming {
    struct buf body;
    bool too_large;
};

static bool is_resp(struct MHD_Connection *c)
{
    const char *type = MHD_lookup_connection_value(c, MHD_HEADER_KIND, MHD_HTTP_HEADER_CONTENT_TYPE);

    return type != NULL && strcmp(type, "application/x-resp") == 0;
}

static void take_commands(const struct http *h, struct http_request *r, const struct incoming *in, struct http_answer *a, http_page *page)
{
    char *password = NULL, *user = MHD_basic_auth_get_username_password(r->connection, &password);
    unsigned refused = user == NULL ? access_refusal(r)
                       : listener_keeps_out(h->node, http_socket(r)) ? MHD_HTTP_FORBIDDEN : 0;

    r->user = user;
    r->password = password != NULL ? password : "";
    if (refused != 0)
        http_refuse(a, refused, access_refusal_text(refused));
    else if (access_is_foreign(r))
        http_refuse(a, MHD_HTTP_FORBIDDEN, access_foreign_text);
    else if (!is_resp(r->connection))
        http_refuse(a, MHD_HTTP_UNSUPPORTED_MEDIA_TYPE, "Commands are sent as application/x-resp.");
    else if (in->too_large)
        http_refuse(a, MHD_HTTP_CONTENT_TOO_LARGE, "Commands may have 1 MB in one request.");
    else
        page(r, a);
    MHD_free(user);
    MHD_free(password);
}

static void fill_in(struct http *h, struct MHD_Connection *c, const char *path, const char *method, struct incoming *in,
                    struct http_answer *a)
{
    struct http_request r = {.node = h->node, .workers = h->workers, .sizes = h->sizes, .body = &in->body, .connection = c};
    const struct route *route = route_of(slice_str(path), &r.below);
    bool posts = strcmp(method, MHD_HTTP_METHOD_POST) == 0;
    bool gets = strcmp(method, MHD_HTTP_METHOD_GET) == 0 || strcmp(method, MHD_HTTP_METHOD_HEAD) == 0;
    bool takes = route != NULL && route->access == COMMANDS;
    const struct session *session = MHD_get_connection_info(c, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
    unsigned refused;

    if (!http_connections_begin_page(h->connections, session->connection, route != NULL && route->access == PROBE)) {
        http_refuse(a, MHD_HTTP_SERVICE_UNAVAILABLE, "Too many requests are running. Try again later.");
        return;
    }
    r.censuses = &h->censuses;
    a->allow = takes ? "POST" : "GET, HEAD";
    if (route == NULL)
        http_refuse(a, MHD_HTTP_NOT_FOUND, "There is no such page; / lists them.");
    else if (takes ? !posts : !gets)
        http_refuse(a, MHD_HTTP_METHOD_NOT_ALLOWED, posts ? "Pages are read with GET." : "This page takes another method.");
    else if (takes)
        take_commands(h, &r, in, a, route->page);
    else if (route->access == GUARDED && (refused = access_refusal(&r)) != 0)
        http_refuse(a, refused, access_refusal_text(refused));
    else
        route->page(&r, a);
    http_connections_end_page(h->connections, session->connection);
}

static void body_free(void *body)
{
    buf_free(body);
    free(body);
}

/* The response owns the body from now on. A large body can be a spool file, so libmicrohttpd must not free() it. */
static struct MHD_Response *response_of(struct buf *take_body)
{
    struct buf *body = xmalloc(sizeof *body);
    struct MHD_Response *response;

    *body = *take_body;
    *take_body = (struct buf){0};
    response = MHD_create_response_from_buffer_with_free_callback_cls(body->size, body->data, body_free, body);
    if (response == NULL)
        body_free(body);
    return response;
}

static enum MHD_Result send_answer(struct MHD_Connection *c, struct http_answer *a)
{
    static const char *const types[] = {"text/plain; charset=utf-8", "text/plain; version=0.0.4; charset=utf-8",
                                        "application/json", "text/html; charset=utf-8", "text/javascript; charset=utf-8",
                                        "text/css; charset=utf-8", "application/x-resp"};
    struct MHD_Response *response = response_of(&a->body);
    enum MHD_Result sent;

    if (response == NULL)
        return MHD_NO;
    MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, types[a->type]);
    MHD_add_response_header(response, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
    MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
    if (a->status == MHD_HTTP_UNAUTHORIZED)
        MHD_add_response_header(response, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Bearer");
    if (a->status == MHD_HTTP_METHOD_NOT_ALLOWED)
        MHD_add_response_header(response, MHD_HTTP_HEADER_ALLOW, a->allow);
    if (a->type == HTTP_PAGE)
        MHD_add_response_header(response, "Content-Security-Policy", PAGE_MAY);
    sent = MHD_queue_response(c, a->status, response);
    MHD_destroy_response(response);
    return sent;
}

/* libmicrohttpd asks when the headers are there, for each piece of the body, and when the whole request is there. */
static enum MHD_Result on_request(void *context, struct MHD_Connection *c, const char *path, const char *method,
                                  const char *version, const char *data, size_t *size, void **state)
{
    struct http_answer a = {.status = MHD_HTTP_OK};
    struct incoming *in = *state;

    (void)version;
    if (in == NULL) {
        *state = calloc(1, sizeof *in);
        return *state != NULL ? MHD_YES : MHD_NO;
    }
    if (*size > 0) {
        in->too_large = in->too_large || in->body.size + *size > BODY_BYTES_MAX;
        if (!in->too_large)
            buf_append(&in->body, data, *size);
        *size = 0;
        return MHD_YES;
    }
    fill_in(context, c, path, method, in, &a);
    return send_answer(c, &a);
}

static void on_end(void *context, struct MHD_Connection *c, void **state, enum MHD_RequestTerminationCode how)
{
    struct incoming *in = *state;

    (void)context;
    (void)c;
    (void)how;
    if (in != NULL)
        buf_free(&in->body);
    free(in);
    *state = NULL;
}

/* ---- Opening ---- */

/* On a kernel that was booted without IPv6, "*" is every IPv4 address. */
static const char *every_address(void)
{
    int probe = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (probe < 0)
        return errno == EAFNOSUPPORT || errno == EPROTONOSUPPORT ? "0.0.0.0" : "::";
    close(probe);
    return "::";
}

static enum err listen_on(const char *address, int port, int *out)
{
    struct addrinfo hints = {.ai_flags = AI_PASSIVE | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM}, *found = NULL;
    char service[16];
    int on = 1, off = 0, error, fd;

    snprintf(service, sizeof service, "%d", port);
    error = getaddrinfo(strcmp(address, "*") == 0 ? every_address() : address, service, &hints, &found);
    if (error != 0)
        return err_set(ERR_IO, "cannot resolve metrics-bind %s: %s", address, gai_strerror(error));
    fd = socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0) {
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
        if (found->ai_family == AF_INET6) /* :: is every address, of IPv4 too */
            setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    }
    if (fd < 0 || bind(fd, found->ai_addr, found->ai_addrlen) != 0 || listen(fd, BACKLOG) != 0) {
        error = errno;
        if (fd >= 0)
            close(fd);
        freeaddrinfo(found);
        return err_set(ERR_IO, "cannot listen on metrics-bind %s, metrics-port %d: %s", address, port, strerror(error));
    }
    freeaddrinfo(found);
    *out = fd;
    return OK;
}

static void on_event(void *context, const char *format, va_list arguments)
{
    char text[512];

    (void)context;
    vsnprintf(text, sizeof text, format, arguments);
    text[strcspn(text, "\n")] = '\0';
    log_event(LOG_DEBUG_, "http: %s", text);
}

/* Runs before the connection's handshake, and when the connection has ended. */
static void on_connection(void *context, struct MHD_Connection *c, void **state, enum MHD_ConnectionNotificationCode code)
{
    const struct http *h = context;
    struct session *s = *state;

    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        const union MHD_ConnectionInfo *tls = MHD_get_connection_info(c, MHD_CONNECTION_INFO_GNUTLS_SESSION);

        s = xmalloc(sizeof *s);
        s->credentials = tls != NULL ? certificates_apply(h->certificates, tls->tls_session) : NULL;
        s->connection = http_connections_add(h->connections, MHD_get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd);
        *state = s;
    } else if (s != NULL) {
        http_connections_remove(h->connections, s->connection);
        credentials_unref(s->credentials);
        free(s);
        *state = NULL;
    }
}

/* libmicrohttpd does not start without a source of certificates. This one has none: each session gets its own from on_connection. */
static int no_certificate(gnutls_session_t session, const gnutls_datum_t *authorities, int authority_count,
                          const gnutls_pk_algorithm_t *algorithms, int algorithm_count, gnutls_pcert_st **chain, unsigned *chain_length,
                          gnutls_privkey_t *key)
{
    (void)session, (void)authorities, (void)authority_count, (void)algorithms, (void)algorithm_count;
    *chain = NULL;
    *chain_length = 0;
    *key = NULL;
    return -1;
}

static enum err start(struct http *h, int fd)
{
    struct config *c = node_config(h->node);
    unsigned flags = MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL | MHD_USE_ITC | MHD_USE_ERROR_LOG;
    struct MHD_OptionItem plain[] = {{MHD_OPTION_END, 0, NULL}};
    struct MHD_OptionItem tls[] = {{MHD_OPTION_HTTPS_CERT_CALLBACK, 0, (void *)no_certificate}, {MHD_OPTION_END, 0, NULL}};

    if (config_bool(c, "metrics-tls")) {
        TRY(certificates_new(c, &h->certificates));
        flags |= MHD_USE_TLS;
    }
    h->daemon = MHD_start_daemon(flags, 0, NULL, NULL, on_request, h, MHD_OPTION_EXTERNAL_LOGGER, on_event, NULL,
                                 MHD_OPTION_NOTIFY_COMPLETED, on_end, NULL, MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT,
                                 (unsigned)HTTP_SOCKETS_MAX, MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_SECONDS, MHD_OPTION_ARRAY,
                                 h->certificates != NULL ? tls : plain, MHD_OPTION_NOTIFY_CONNECTION, on_connection, h, MHD_OPTION_END);
    return h->daemon != NULL ? OK : err_set(ERR_INVALID, "cannot start the HTTP server of the metrics port");
}

/* metrics-port alone is enough to ask for it. */
int http_port(struct config *c)
{
    bool wanted = config_is_set(c, "metrics-enabled") ? config_bool(c, "metrics-enabled") : config_is_set(c, "metrics-port");

    return wanted ? (int)config_int(c, "metrics-port") : 0;
}

enum err http_open(struct node *n, struct workers *workers, struct http **out)
{
    struct config *c = node_config(n);
    int port = c != NULL ? http_port(c) : 0, fd = -1;
    struct buf address = {0};
    struct http *h;
    enum err e;

    *out = NULL;
    if (port == 0)
        return OK;
    e = listen_on(config_string(c, "metrics-bind", &address), port, &fd);
    buf_free(&address);
    TRY(e);
    h = xcalloc(1, sizeof *h);
    h->node = n;
    h->sizes = slot_sizes_new();
    h->connections = http_connections_new();
    h->workers = workers;
    if ((e = start(h, fd)) != OK) {
        close(fd);
        http_free(h);
        return e;
    }
    *out = h;
    return OK;
}

void http_stop(struct http *h)
{
    if (h != NULL)
        MHD_stop_daemon(h->daemon);
}

void http_free(struct http *h)
{
    if (h == NULL)
        return;
    certificates_free(h->certificates);
    http_connections_free(h->connections);
    slot_sizes_free(h->sizes);
    free(h);
}
