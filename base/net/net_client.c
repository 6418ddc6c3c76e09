/*
 * net_client.c - the socket never blocks. Each operation is tried first, and waits in poll only if it cannot go on.
 */
#include "base/net/net_client.h"

#include "base/clock.h"
#include "base/spool.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum { QUEUE_POLL_MS = 50, IDLE_POLL_MS = 100, BACKLOG_RETRY_MS = 10 };

static enum err fail(struct net_client *c, enum net_failure failure, enum err e, const char *text)
{
    c->failure = failure;
    return err_set(e, "%s", text);
}

static enum err fail_system(struct net_client *c, int error)
{
    return fail(c, NET_SYSTEM, ERR_IO, strerror(error));
}

/* ---- Waiting ---- */

static enum err ask_owner(struct net_client *c)
{
    enum err e = c->may_wait != NULL ? c->may_wait(c->context) : OK;

    if (e != OK)
        c->failure = NET_CANCELLED;
    return e;
}

/* The bytes that the kernel has taken and the peer has not acknowledged yet. */
static int queued_bytes(int fd)
{
    int bytes = 0;

    return ioctl(fd, TIOCOUTQ, &bytes) == 0 ? bytes : 0;
}

/* On a slow link, the kernel's queue alone can take longer than the timeout to drain. A short wait does not look at the queue. */
static enum err wait_for(struct net_client *c, short events, msec_t timeout_ms)
{
    struct pollfd p = {.fd = c->fd, .events = events};
    msec_t since_ms = clock_steady_ms();

    for (int queued = -1;;) {
        msec_t left_ms = timeout_ms - (clock_steady_ms() - since_ms);
        int step_ms = queued != 0 ? QUEUE_POLL_MS : IDLE_POLL_MS, queued_before = queued, ready;

        TRY(ask_owner(c));
        ready = poll(&p, 1, left_ms <= 0 ? 0 : left_ms > step_ms ? step_ms : (int)left_ms);
        if (ready > 0 && events == POLLOUT)
            c->delivered_ms = clock_steady_ms();
        if (ready > 0)
            return OK;
        if (ready < 0 && errno != EINTR)
            return fail_system(c, errno);
        queued = queued != 0 ? queued_bytes(c->fd) : 0;
        if (queued < queued_before)
            since_ms = c->delivered_ms = clock_steady_ms();
        else if (ready == 0 && left_ms <= 0)
            return fail(c, NET_TIMEOUT, ERR_AGAIN, "timeout");
    }
}

/* ---- Connecting ---- */

static enum err open_socket(struct net_client *c, int family)
{
    net_client_close(c);
    c->fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (c->fd < 0)
        return fail_system(c, errno);
    if (c->on_socket != NULL)
        c->on_socket(c->context, c->fd);
    return OK;
}

static enum err bind_source(struct net_client *c, const char *source, int family)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    enum err e = OK;
    int status;

    if (source == NULL || source[0] == '\0')
        return OK;
    if ((status = getaddrinfo(source, NULL, &hints, &found)) != 0)
        return fail(c, NET_SOURCE, ERR_IO, gai_strerror(status));
    /* The port is left to connect, which can use one port for several peers. */
    (void)setsockopt(c->fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &(int){1}, sizeof(int));
    if (found->ai_family == family && bind(c->fd, found->ai_addr, found->ai_addrlen) != 0)
        e = fail(c, NET_SOURCE, ERR_IO, strerror(errno));
    freeaddrinfo(found);
    return e;
}

enum err net_client_begin(struct net_client *c, const struct sockaddr *to, const char *source)
{
    socklen_t size = to->sa_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);

    TRY(open_socket(c, to->sa_family));
    (void)setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    TRY(bind_source(c, source, to->sa_family));
    return connect(c->fd, to, size) == 0 || errno == EINPROGRESS ? OK : fail_system(c, errno);
}

static enum err connect_tcp(struct net_client *c, const struct addrinfo *to, const char *source, msec_t timeout_ms)
{
    int error = 0;
    socklen_t size = sizeof error;

    TRY(net_client_begin(c, to->ai_addr, source));
    TRY(wait_for(c, POLLOUT, timeout_ms));
    if (getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0)
        error = errno;
    return error == 0 ? OK : fail_system(c, error);
}

/* A Unix socket connects at once unless the listener's backlog is full, and poll cannot wait for that to change. */
static enum err connect_unix(struct net_client *c, const char *path, msec_t timeout_ms)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const msec_t began_ms = clock_steady_ms();

    if (strlen(path) >= sizeof address.sun_path)
        return fail(c, NET_UNRESOLVED, ERR_INVALID, "the path of the socket is too long");
    memcpy(address.sun_path, path, strlen(path));
    TRY(open_socket(c, AF_UNIX));
    while (connect(c->fd, (const struct sockaddr *)&address, sizeof address) != 0) {
        if (errno != EAGAIN)
            return fail_system(c, errno);
        TRY(ask_owner(c));
        if (clock_steady_ms() - began_ms >= timeout_ms)
            return fail(c, NET_TIMEOUT, ERR_AGAIN, "timeout");
        clock_nap_ms(BACKLOG_RETRY_MS);
    }
    return OK;
}

enum err net_client_connect(struct net_client *c, const struct net_address *to, msec_t timeout_ms)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    enum err e = ERR_AGAIN;
    int status;

    if (to->path != NULL)
        return connect_unix(c, to->path, timeout_ms);
    if ((status = getaddrinfo(to->host, to->port, &hints, &found)) != 0)
        return fail(c, NET_UNRESOLVED, ERR_AGAIN, gai_strerror(status));
    for (const struct addrinfo *a = found; a != NULL && e != OK && e != ERR_CLOSED; a = a->ai_next)
        e = connect_tcp(c, a, to->source, timeout_ms);
    freeaddrinfo(found);
    return e;
}

enum err net_client_start_tls(struct net_client *c, struct ssl_ctx_st *context, const char *server_name, msec_t timeout_ms)
{
    const msec_t began_ms = clock_steady_ms();

    c->tls = tls_new_client(context, c->fd, server_name);
    if (c->tls == NULL)
        return fail(c, NET_SYSTEM, ERR_NO_MEMORY, "cannot set up TLS");
    for (;;) {
        bool wants_read = false, wants_write = false;

        if (tls_handshake(c->tls, &wants_read, &wants_write) > 0)
            return OK;
        if (!wants_read && !wants_write)
            return fail(c, NET_TLS, ERR_PROTOCOL, "TLS handshake failed");
        TRY(wait_for(c, wants_write ? POLLOUT : POLLIN, timeout_ms - (clock_steady_ms() - began_ms)));
    }
}

/* ---- Reading and writing ---- */

/* Handles a read or write that has moved no bytes. OK means that it should be tried again. */
static enum err await_retry(struct net_client *c, ssize_t result, short events, msec_t timeout_ms)
{
    const int error = errno;

    if (result < 0 && (error == EAGAIN || error == EINTR))
        return wait_for(c, events, timeout_ms);
    if (result == 0 || (c->tls != NULL && tls_failure() == NULL))
        return fail(c, NET_CLOSED, ERR_IO, "the connection was closed");
    return fail(c, c->tls != NULL ? NET_TLS : NET_SYSTEM, ERR_IO, strerror(error));
}

enum err net_client_write(struct net_client *c, struct slice bytes, msec_t timeout_ms)
{
    while (bytes.size > 0) {
        bool wants_read = false, wants_write = false;
        ssize_t n = c->tls != NULL ? tls_write(c->tls, bytes.data, bytes.size, &wants_read, &wants_write)
                                   : send(c->fd, bytes.data, bytes.size, MSG_NOSIGNAL);

        if (n > 0)
            bytes = slice_of(bytes.data + n, bytes.size - (size_t)n);
        else
            TRY(await_retry(c, n, wants_read ? POLLIN : POLLOUT, timeout_ms));
    }
    return OK;
}

enum err net_client_read(struct net_client *c, struct buf *in, size_t bytes_max, msec_t timeout_ms)
{
    uint8_t *to = buf_reserve(in, bytes_max);

    for (;;) {
        bool wants_read = false, wants_write = false;
        ssize_t n = c->tls != NULL ? tls_read(c->tls, to, bytes_max, &wants_read, &wants_write) : recv(c->fd, to, bytes_max, 0);

        if (n < 0 && errno == EFAULT && spool_can_retry(to, bytes_max))
            n = recv(c->fd, to, bytes_max, 0);
        if (n > 0) {
            in->size += (size_t)n;
            return OK;
        }
        TRY(await_retry(c, n, wants_write ? POLLOUT : POLLIN, timeout_ms));
    }
}

/* ---- Closing ---- */

void net_client_close(struct net_client *c)
{
    if (c->fd < 0)
        return;
    if (c->on_socket != NULL)
        c->on_socket(c->context, -1);
    tls_free(c->tls);
    close(c->fd);
    c->tls = NULL;
    c->fd = -1;
}

void net_client_reset(struct net_client *c)
{
    const struct linger at_once = {.l_onoff = 1};

    (void)setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    net_client_close(c);
}
