/*
 * connections.h - keeps the HTTP port open for new clients, such as a health check, however many others are connected.
 *
 * (1) A connection beyond HTTP_CONNECTIONS_MAX closes the one that has waited longest for its client. That one may be idle, in its TLS
 *     handshake, or slow to send a request or to read an answer.
 * (2) A connection is not closed while a page is computed for it. Fewer pages may run than there are connections, so one can always go.
 * Any thread may call anything.
 */
#ifndef CAIRN_SERVER_HTTP_CONNECTIONS_H
#define CAIRN_SERVER_HTTP_CONNECTIONS_H

enum {
    HTTP_PAGES_MAX = 32, /* that are computed at the same time, apart from health checks */
    HTTP_CONNECTIONS_MAX = 40,
    HTTP_SOCKETS_MAX = 56, /* including connections that are being closed */
};

struct http_connections;
struct http_connection;

struct http_connections *http_connections_new(void);
void http_connections_free(struct http_connections *all); /* accepts NULL */

/* The socket must stay open until the connection is removed. During a burst of connections this call sleeps for a moment. */
struct http_connection *http_connections_add(struct http_connections *all, int socket);
void http_connections_remove(struct http_connections *all, struct http_connection *take_connection);

/* Returns false if the page must not run, because too many do or the connection is being closed. */
bool http_connections_begin_page(struct http_connections *all, struct http_connection *c, bool is_health_check);
void http_connections_end_page(struct http_connections *all, struct http_connection *c);

#endif
