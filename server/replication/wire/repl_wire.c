/*
 * repl_wire.c - sending to the master and receiving from it: repl-timeout, the input buffer and the wording of errors.
 */
#include "server/replication/wire/repl_wire.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/net/net_line.h"
#include "server/client/peer.h"
#include "server/conf/config.h"
#include "server/net/remote.h"
#include "server/node/node.h"

enum { LINE_MAX_BYTES = 4096, READ_BYTES = 256 << 10, KEEPALIVE_S = 60 };

/*
 * A master that is still receiving a request is not silent. That does not hold for a caller with a deadline, which sends acknowledgements
 * between its waits: the kernel of a master that hangs accepts those too.
 */
static enum err may_wait(void *wire)
{
    const struct repl_wire *w = wire;
    const bool is_receiving = w->until_ms == NET_FOREVER && w->net.delivered_ms > w->idle_from_ms;
    const msec_t now_ms = clock_steady_ms();

    if (!w->owner->is_wanted(w->repl, w->generation))
        return err_set(ERR_CLOSED, "the master has changed, or replication was stopped");
    if (now_ms - (is_receiving ? w->net.delivered_ms : w->idle_from_ms) > w->owner->timeout_ms(w->repl))
        return err_set(ERR_IO, "the master did not respond within repl-timeout");
    return now_ms < w->until_ms ? OK : ERR_AGAIN;
}

static void on_socket(void *wire, int fd)
{
    struct repl_wire *w = wire;

    w->idle_from_ms = clock_steady_ms(); /* each of the master's addresses gets the whole timeout */
    w->owner->on_socket(w->repl, fd);
}

static enum err explain(const struct repl_wire *w, const char *step, enum err e)
{
    if (e == OK || e == ERR_AGAIN || w->net.failure == NET_CANCELLED)
        return e;
    return w->net.failure == NET_CLOSED ? err_set(ERR_IO, "the master closed the connection") : err_context(e, "%s", step);
}

enum err repl_wire_connect(struct repl_wire *w, struct node *n, const char *host, int port)
{
    char service[16];
    const struct remote_place place = {.host = slice_str(host), .port = service, .tls = config_bool(node_config(n), "tls-replication")};
    enum err e;

    snprintf(service, sizeof service, "%d", port);
    w->net = (struct net_client){.fd = -1, .may_wait = may_wait, .on_socket = on_socket, .context = w};
    w->until_ms = NET_FOREVER;
    e = remote_connect(n, &place, NET_FOREVER, &w->net);
    if (e == OK)
        peer_options(w->net.fd, KEEPALIVE_S);
    if (e == OK || e == ERR_CLOSED || e == ERR_INVALID)
        return e;
    if (w->net.failure == NET_UNRESOLVED)
        return err_context(ERR_IO, "cannot resolve %s", host);
    return err_context(e, "connect to %s:%d", host, port);
}

void repl_wire_close(struct repl_wire *w)
{
    net_client_close(&w->net);
    buf_free(&w->in);
}

enum err repl_wire_fill_until(struct repl_wire *w, msec_t until_ms)
{
    size_t had;

    if (w->in_at > 0 && w->in_at == w->in.size) {
        buf_reset(&w->in);
        w->in_at = 0;
    } else if (w->in_at > READ_BYTES) {
        buf_consume(&w->in, w->in_at);
        w->in_at = 0;
    }
    had = w->in.size;
    w->until_ms = until_ms;
    TRY(explain(w, "read", net_client_read(&w->net, &w->in, READ_BYTES, until_ms - clock_steady_ms())));
    w->idle_from_ms = clock_steady_ms();
    w->owner->on_input(w->repl, w->in.size - had, w->idle_from_ms);
    return OK;
}

enum err repl_wire_fill(struct repl_wire *w)
{
    return repl_wire_fill_until(w, NET_FOREVER);
}

enum err repl_wire_send(struct repl_wire *w, struct slice bytes)
{
    w->until_ms = NET_FOREVER;
    return explain(w, "write", net_client_write(&w->net, bytes, NET_FOREVER));
}

enum err repl_wire_line(struct repl_wire *w, struct slice *line)
{
    while (!net_line_take(&w->in, &w->in_at, line)) {
        if (w->in.size - w->in_at > LINE_MAX_BYTES)
            return err_set(ERR_PROTOCOL, "the master sent a line that is too long");
        TRY(repl_wire_fill(w));
    }
    return OK;
}

enum err repl_wire_take(struct repl_wire *w, size_t size, struct slice *bytes)
{
    while (w->in.size - w->in_at < size)
        TRY(repl_wire_fill(w));
    *bytes = slice_of(w->in.data + w->in_at, size);
    w->in_at += size;
    return OK;
}

enum err repl_wire_ask(struct repl_wire *w, struct buf *request, struct slice *line)
{
    enum err e = repl_wire_send(w, buf_slice(request));

    buf_clear(request);
    TRY(e);
    do
        TRY(repl_wire_line(w, line));
    while (line->size == 0);
    return OK;
}
