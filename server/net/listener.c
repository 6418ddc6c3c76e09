/*
 * listener.c - bind, listen, accept; maxclients and protected mode are decided here.
 */
#include "server/net/listener.h"

#include <errno.h>
#include <grp.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include <uv.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "server/client/fence.h"
#include "server/client/peer.h"
#include "server/conf/config.h"
#include "server/net/net_priv.h"
#include "server/net/tls.h"
#include "server/net/tls_settings.h"
#include "server/node/node_priv.h"
#include "server/node/rehearsal.h"

enum {
    SOCKETS_MAX = 64,
    ACCEPTS_PER_EVENT = 256,
    ACCEPT_PAUSE_MS = 100,     /* the system has no file or no memory for another connection: try again then, */
    ACCEPT_REPORT_MS = 10000,  /* and say so this often */
};

struct socket {
    uv_poll_t poll;
    struct listener *listener;
    int fd;
    unsigned flags; /* enum client_flag of its clients */
};

struct listener {
    struct listener_options options; /* Set once */
    struct socket sockets[SOCKETS_MAX];
    size_t count;
    uv_timer_t retry; /* runs while nothing is accepted */
    msec_t reported_ms;
    bool paused;
    char *unix_path;
    size_t open; /* handles */
};

static void refuse(struct listener *l, int fd, const char *text)
{
    struct clients *clients = l->options.node->clients;

    if (send(fd, text, strlen(text), MSG_NOSIGNAL | MSG_DONTWAIT) < 0)
        log_event(LOG_DEBUG_, "refusal not sent: error=\"%s\"", strerror(errno));
    close(fd);
    atomic_fetch_add(&clients->rejected, 1);
}

bool listener_is_protected(struct node *n)
{
    struct session s;
    bool open;

    if (!clients_limits(n->clients).protected_mode)
        return false;
    session_init(&s, n, NULL);
    open = s.authenticated;
    session_fini(&s);
    return open;
}

bool listener_keeps_out(struct node *n, int fd)
{
    return !peer_is_local(fd) && listener_is_protected(n);
}

static void *begin_tls(struct node *n, int fd)
{
    struct tls_context *context = tls_settings_of_ports(n->tls);
    void *tls = context != NULL ? tls_accept(context, fd) : NULL;

    tls_context_free(context);
    return tls;
}

static void accepted(struct socket *socket, int fd)
{
    struct listener *l = socket->listener;
    struct node *n = l->options.node;
    struct client_limits limits = clients_limits(n->clients);
    bool is_checked = !l->options.has_own_limits;
    void *tls = NULL;

    /* Without a reply, a client of production takes this node for down, and tries another one. */
    if (rehearsal_keeps_out(n, fd) && !peer_is_local(fd)) {
        refuse(l, fd, "");
        return;
    }
    if ((is_checked && clients_admitted(n->clients) >= limits.maxclients) ||
        (limits.files_last != 0 && (uint64_t)fd >= limits.files_last)) {
        refuse(l, fd, "-" LISTENER_FULL "\r\n");
        return;
    }
    if (is_checked && (socket->flags & CLIENT_FLAG_UNIX) == 0 && listener_keeps_out(n, fd)) {
        refuse(l, fd, "-" LISTENER_DENIED "\r\n");
        return;
    }
    if ((socket->flags & CLIENT_FLAG_TLS) != 0 && (tls = begin_tls(n, fd)) == NULL) {
        close(fd);
        return;
    }
    l->options.accept(l->options.context, fd, socket->flags, tls);
}

static void on_ready(uv_poll_t *poll, int status, int events);

static void on_retry(uv_timer_t *timer)
{
    struct listener *l = timer->data;

    for (size_t i = 0; i < l->count; i++)
        uv_poll_start(&l->sockets[i].poll, UV_READABLE, on_ready);
}

static bool may_report(struct listener *l)
{
    msec_t now_ms = clock_steady_ms();

    if (now_ms - l->reported_ms < ACCEPT_REPORT_MS)
        return false;
    l->reported_ms = now_ms;
    return true;
}

/* The connection stays in the backlog and would wake us again at once: look away for a while. */
static void accept_failed(struct listener *l, int error)
{
    if (may_report(l))
        log_event(LOG_WARNING, "accept failed: error=\"%s\" retry_ms=%d", strerror(error), ACCEPT_PAUSE_MS);
    for (size_t i = 0; i < l->count; i++)
        uv_poll_stop(&l->sockets[i].poll);
    uv_timer_start(&l->retry, on_retry, ACCEPT_PAUSE_MS, 0);
}

static void on_ready(uv_poll_t *poll, int status, int events)
{
    struct socket *socket = poll->data;

    (void)events;
    if (status < 0)
        return;
    for (int i = 0; i < ACCEPTS_PER_EVENT && !socket->listener->paused; i++) {
        int fd = accept4(socket->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

        if (fd < 0) {
            if (errno == EINTR || errno == ECONNABORTED)
                continue;
            if (errno != EAGAIN && errno != EWOULDBLOCK)
                accept_failed(socket->listener, errno);
            return;
        }
        accepted(socket, fd);
    }
}

static enum err add_socket(struct listener *l, int fd, unsigned flags)
{
    struct socket *socket = &l->sockets[l->count];

    if (l->count == SOCKETS_MAX || uv_poll_init(l->options.loop, &socket->poll, fd) != 0) {
        close(fd);
        return err_set(ERR_IO, "too many listening sockets");
    }
    l->count++;
    l->open++;
    socket->listener = l;
    socket->fd = fd;
    socket->flags = flags;
    socket->poll.data = socket;
    if (l->options.obeys_fence)
        clients_add_listener(l->options.node->clients, fd);
    if (!l->paused)
        uv_poll_start(&socket->poll, UV_READABLE, on_ready);
    return OK;
}

static enum err listen_on(struct listener *l, const struct addrinfo *a, const char *name, int port, unsigned flags)
{
    int on = 1, fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return err_set(ERR_IO, "cannot create a socket for %s: %s", name, strerror(errno));
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (a->ai_family == AF_INET6)
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
    if (bind(fd, a->ai_addr, a->ai_addrlen) != 0 || (!l->paused && listen(fd, l->options.backlog) != 0)) {
        enum err e = err_set(ERR_IO, "cannot listen on %s port %d: %s", name, port, strerror(errno));

        close(fd);
        return e;
    }
    return add_socket(l, fd, flags);
}

static enum err bind_address(struct listener *l, const char *address, int port, unsigned flags)
{
    bool optional = address[0] == '-', any4, any6;
    struct addrinfo hints = {.ai_flags = AI_PASSIVE | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM}, *found = NULL;
    char service[16];
    enum err e;
    int error;

    address += optional;
    any4 = strcmp(address, "*") == 0;
    any6 = strcmp(address, "::*") == 0;
    hints.ai_family = any4 ? AF_INET : any6 || strchr(address, ':') != NULL ? AF_INET6 : AF_UNSPEC;
    snprintf(service, sizeof service, "%d", port);
    error = getaddrinfo(any4 || any6 ? NULL : address, service, &hints, &found);
    if (error != 0)
        return optional ? OK : err_set(ERR_IO, "cannot resolve bind address %s: %s", address, gai_strerror(error));
    e = listen_on(l, found, address, port, flags);
    freeaddrinfo(found);
    if (e != OK && optional) {
        log_event(LOG_NOTICE, "skipped an optional bind address: %s", err_text());
        return OK;
    }
    return e;
}

static enum err bind_port(struct listener *l, int port, unsigned flags)
{
    size_t before = l->count;

    for (size_t i = 0; i < l->options.bind_count; i++)
        TRY(bind_address(l, l->options.bind[i], port, flags));
    return l->count > before || l->options.bind_count == 0 ? OK : err_set(ERR_IO, "no address to listen on for port %d", port);
}

static enum err unix_group_set(const char *path, const char *name)
{
    char *end;
    const struct group *found = getgrnam(name); /* one thread starts the listener */
    unsigned long number = strtoul(name, &end, 10);

    if (found == NULL && *end != '\0')
        return err_set(ERR_INVALID, "unixsocketgroup: there is no group %s", name);
    if (chown(path, (uid_t)-1, found != NULL ? found->gr_gid : (gid_t)number) != 0)
        return err_set(ERR_IO, "unixsocketgroup: %s: %s", name, strerror(errno));
    return OK;
}

static enum err bind_unix(struct listener *l, const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct stat found;
    int fd;

    if (strlen(path) >= sizeof address.sun_path)
        return err_set(ERR_IO, "unix socket path is too long: %s", path);
    strcpy(address.sun_path, path);
    if (lstat(path, &found) == 0 && S_ISSOCK(found.st_mode))
        unlink(path);
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof address) != 0 || listen(fd, l->options.backlog) != 0) {
        enum err e = err_set(ERR_IO, "cannot listen on %s: %s", path, strerror(errno));

        if (fd >= 0)
            close(fd);
        return e;
    }
    l->unix_path = strdup(path);
    if (l->options.unix_group != NULL && l->options.unix_group[0] != '\0') {
        enum err e = unix_group_set(path, l->options.unix_group);

        if (e != OK) {
            close(fd);
            return e;
        }
    }
    if (l->options.unix_permissions != 0 && chmod(path, l->options.unix_permissions) != 0)
        log_event(LOG_WARNING, "unix socket permissions not set: error=\"%s\"", strerror(errno));
    return add_socket(l, fd, CLIENT_FLAG_UNIX);
}

enum err listener_open(const struct listener_options *options, struct listener **out)
{
    struct listener *l = xcalloc(1, sizeof *l);
    enum err e = OK;

    l->options = *options;
    l->paused = options->paused;
    uv_timer_init(options->loop, &l->retry);
    l->retry.data = l;
    l->open = 1;
    if (options->port != 0)
        e = bind_port(l, options->port, 0);
    if (e == OK && options->tls_port != 0)
        e = bind_port(l, options->tls_port, CLIENT_FLAG_TLS);
    if (e == OK && options->unix_path != NULL && options->unix_path[0] != '\0')
        e = bind_unix(l, options->unix_path);
    if (e == OK && l->count == 0)
        e = err_set(ERR_INVALID, "%s",
                    options->bind_count == 0
                                     ? "Configured to not listen anywhere: bind is empty, and there is no unixsocket"
                                     : "nothing to listen on: port, tls-port and unixsocket are all off");
    if (e != OK) {
        listener_close(l);
        return e;
    }
    l->options.bind = NULL;
    l->options.unix_path = NULL;
    *out = l;
    return OK;
}

enum err listener_open_extra(const struct listener_options *options, struct listener **out)
{
    struct listener_options all = *options;
    char **words;
    enum err e;

    all.bind_count = config_words(options->node->config, "bind", &words);
    all.bind = (const char *const *)words;
    all.backlog = (int)config_int(options->node->config, "tcp-backlog");
    e = listener_open(&all, out);
    config_words_free(words, all.bind_count);
    return e;
}

/* On Linux, a listening socket that is shut down resets its backlog, keeps its address, and can listen again. */
static void pause_sockets(struct listener *l)
{
    l->paused = true;
    uv_timer_stop(&l->retry);
    for (size_t i = 0; i < l->count; i++) {
        uv_poll_stop(&l->sockets[i].poll);
        (void)shutdown(l->sockets[i].fd, SHUT_RD);
    }
}

static void resume_sockets(struct listener *l)
{
    for (size_t i = 0; i < l->count; i++) {
        int port = (l->sockets[i].flags & CLIENT_FLAG_TLS) != 0 ? l->options.tls_port : l->options.port;

        if (listen(l->sockets[i].fd, l->options.backlog) == 0)
            continue;
        if (may_report(l))
            log_event(LOG_WARNING, "listening failed: error=\"cannot listen on port %d: %s\"", port, strerror(errno));
        pause_sockets(l);
        return;
    }
    l->paused = false;
    on_retry(&l->retry);
}

bool listener_set_listening(struct listener *l, bool on)
{
    if (on && l->paused)
        resume_sockets(l);
    else if (!on && !l->paused)
        pause_sockets(l);
    return !l->paused;
}

static void handle_closed(struct listener *l)
{
    if (--l->open > 0)
        return;
    free(l->unix_path);
    free(l);
}

static void socket_closed(uv_handle_t *handle)
{
    handle_closed(((struct socket *)handle->data)->listener);
}

static void retry_closed(uv_handle_t *handle)
{
    handle_closed(handle->data);
}

void listener_close(struct listener *l)
{
    if (l == NULL)
        return;
    if (l->unix_path != NULL)
        unlink(l->unix_path);
    uv_close((uv_handle_t *)&l->retry, retry_closed);
    for (size_t i = 0; i < l->count; i++) {
        uv_close((uv_handle_t *)&l->sockets[i].poll, socket_closed);
        clients_remove_listener(l->options.node->clients, l->sockets[i].fd);
        close(l->sockets[i].fd);
    }
}
