/*
 * conn_unknown.c - connections that have not authenticated: what they may have in memory, each and all together.
 *
 *   an unfinished request     10 words of 16 kB (server/run/resp.h)
 *   replies that wait         64 kB; who does not read them is closed
 *   both, of all of them      32 MB; who needs more than is left is closed
 *
 * Who logs in with a request that comes in one piece and reads the reply has nothing here, and gets in however much
 * others hold.
 */
#include "server/net/conn_priv.h"

#include "base/log.h"

enum { REPLIES_BYTES = 64 << 10, ALL_BYTES = 32 << 20 };

static void count(struct conn *c, size_t held)
{
    if (held != c->unknown)
        atomic_fetch_add_explicit(&c->worker->clients->unknown, held - c->unknown, memory_order_relaxed);
    c->unknown = held;
}

void conn_unknown_forget(struct conn *c)
{
    count(c, 0);
}

bool conn_unknown_close(struct conn *c, size_t replies)
{
    bool authenticated = c->session.authenticated;

    count(c, authenticated ? 0 : replies + c->query.capacity);
    if (authenticated ||
        (replies <= REPLIES_BYTES && (c->unknown == 0 || LOAD(c->worker->clients->unknown) <= ALL_BYTES)))
        return false;
    log_event(LOG_WARNING, "client closed: id=%llu addr=%s reason=not-authenticated pending_bytes=%zu query_bytes=%zu",
              (unsigned long long)c->client->id, client_address(c->client), replies, c->query.size - c->query_at);
    atomic_fetch_add(replies > REPLIES_BYTES ? &c->worker->clients->output_limit_closes
                                             : &c->worker->clients->query_limit_closes,
                     1);
    conn_close(c);
    return true;
}
