/*
 * session.h - one connection to the Sentinel port, without its socket: bytes come in, and replies and events go out.
 */
#ifndef CAIRN_SERVER_SENTINEL_SESSION_H
#define CAIRN_SERVER_SENTINEL_SESSION_H

#include "base/buf.h"
#include "server/run/resp.h"

struct sentinel_view;

enum {
    SENTINEL_REQUEST_BYTES_MAX = 16 << 10,
    SENTINEL_REQUEST_WORDS_MAX = 128,
    SENTINEL_OUTPUT_PAUSE_BYTES = 16 << 10, /* no request runs while this much output is unsent */
    SENTINEL_OUTPUT_BYTES_MAX = 64 << 10,   /* an event that finds this much unsent ends the session */
    SENTINEL_SUBSCRIPTIONS_MAX = 64,        /* channels and patterns together */
    SENTINEL_NAME_BYTES_MAX = 255,          /* of a channel, a pattern or a client */
};

/* Everything outside the session that a reply depends on. */
struct sentinel_facts {
    const struct sentinel_view *view;
    struct slice password; /* if it is empty, any login or none is accepted */
    const char *redis_version;
    int port, tls_port;
    int64_t uptime_s;
    uint64_t connections, connections_max, accepted, rejected; /* a new session takes `accepted` as its id */
};

enum sentinel_state {
    SENTINEL_OPEN,
    SENTINEL_CLOSING, /* send the output, and then close the connection */
    SENTINEL_BROKEN,  /* close the connection now */
};

struct sentinel_session {
    /* The owner appends to the input, and removes from the output what it has sent. */
    struct buf input, output;
    enum sentinel_state state;

    uint64_t id;
    bool tls; /* it is given the TLS ports of the nodes */
    int protocol;
    bool authenticated;
    struct resp_parser parser;
    struct buf name;
    struct buf subscriptions; /* subscriptions.c defines the layout */
    size_t subscription_count;
};

/* As on the data port, a session that begins while there is no password stays logged in when one is set. */
void sentinel_session_init(struct sentinel_session *s, const struct sentinel_facts *facts, bool tls);
void sentinel_session_fini(struct sentinel_session *s);

/* Answers the complete requests in the input. Returns true if it has paused, and must be called again when the output has been sent. */
bool sentinel_session_run(struct sentinel_session *s, const struct sentinel_facts *facts);

/* Frees the buffers that are empty, and returns the memory that the others hold. */
size_t sentinel_session_trim(struct sentinel_session *s);

#endif
