/*
 * link.h - a connection to a node: TCP, TLS or a Unix socket; blocking, with a time limit for each wait.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_CLIENT_LINK_H
#define CAIRN_TOOLS_SNAPSHOT_CLIENT_LINK_H

#include "base/words.h"
#include "base/net/answer.h"
#include "tools/cli/link_options.h"

struct link;

/* Connects and logs in. The text of an error names the address and what to do. */
enum err link_open(const struct link_options *o, struct link **out) WARN_UNUSED;
/* The same, to another node of its cluster. */
enum err link_open_other(const struct link_options *o, const char *host, const char *port, struct link **out) WARN_UNUSED;
/* Whether a server accepts a connection, and keeps it open for a second in which nothing is sent. */
bool link_is_accepted(const struct link_options *o);
void link_set_timeout(struct link *l, long timeout_s); /* 0: none */
void link_close(struct link *l);             /* accepts NULL */
const char *link_address(const struct link *l); /* "host:port" */

/* Several may be sent before their replies are read. */
enum err link_send(struct link *l, const struct buf *requests) WARN_UNUSED;

/* An error reply is ERR_INVALID with its text, and no reply. */
enum err link_read(struct link *l, struct answer *out) WARN_UNUSED;
/* The same, but an error reply is a reply. */
enum err link_read_any(struct link *l, struct answer *out) WARN_UNUSED;

/* link_ask(l, &reply, "SNAPSHOT", "BEGIN"): sends and reads one. */
enum err link_ask_words(struct link *l, struct answer *out, const char *const *words, size_t count) WARN_UNUSED;
#define link_ask(l, out, ...)                                                                                                      \
    link_ask_words((l), (out), (const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(const char *))

#endif
