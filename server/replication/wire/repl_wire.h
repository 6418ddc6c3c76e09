/*
 * repl_wire.h - a replica's connection to its master. Only the link thread uses it.
 *
 * Every wait ends after repl-timeout with ERR_IO, or with ERR_CLOSED when the link is no longer wanted. Any error but ERR_AGAIN has a text
 * and ends the link.
 */
#ifndef CAIRN_SERVER_REPLICATION_WIRE_REPL_WIRE_H
#define CAIRN_SERVER_REPLICATION_WIRE_REPL_WIRE_H

#include "base/net/net_client.h"

struct node;
struct repl;

/* What the connection needs from the code that opens it. */
struct repl_wire_owner {
    bool (*is_wanted)(struct repl *r, unsigned generation);
    msec_t (*timeout_ms)(struct repl *r);
    void (*on_socket)(struct repl *r, int fd); /* as in struct net_client */
    void (*on_input)(struct repl *r, size_t bytes, msec_t now_ms);
};

/* The owner sets the first three fields, and net.fd to -1. */
struct repl_wire {
    struct repl *repl;
    unsigned generation;
    const struct repl_wire_owner *owner;
    struct net_client net;
    struct buf in; /* the bytes from in_at on have not been taken yet */
    size_t in_at;
    msec_t idle_from_ms; /* when the last byte arrived */
    msec_t until_ms;     /* the deadline of the current call, or NET_FOREVER */
};

/* Connects as bind-source-addr and tls-replication say. Close the wire after an error too. */
enum err repl_wire_connect(struct repl_wire *w, struct node *n, const char *host, int port) WARN_UNUSED;
void repl_wire_close(struct repl_wire *w);

/* Waits for at least one more byte. */
enum err repl_wire_fill(struct repl_wire *w) WARN_UNUSED;
/* The same with a deadline by clock_steady_ms. ERR_AGAIN: nothing has arrived. */
enum err repl_wire_fill_until(struct repl_wire *w, msec_t until_ms) WARN_UNUSED;
enum err repl_wire_send(struct repl_wire *w, struct slice bytes) WARN_UNUSED;
/* Takes one line without its end, borrowed until the next fill. ERR_PROTOCOL: it is longer than a page. */
enum err repl_wire_line(struct repl_wire *w, struct slice *line) WARN_UNUSED;
/* Takes that many bytes, borrowed until the next fill. The caller has checked the size against its limit. */
enum err repl_wire_take(struct repl_wire *w, size_t size, struct slice *bytes) WARN_UNUSED;
/* Sends and empties `request`, and takes the next line that is not empty. */
enum err repl_wire_ask(struct repl_wire *w, struct buf *request, struct slice *line) WARN_UNUSED;

#endif
