/*
 * client_priv.h - clients, and the inboxes of the workers that serve them, from inside: for this folder and server/net.
 *
 * A connection belongs to one worker thread for good. Other threads reach it through its client: they post a message to
 * the worker's inbox.
 */
#ifndef CAIRN_SERVER_CLIENT_CLIENT_PRIV_H
#define CAIRN_SERVER_CLIENT_CLIENT_PRIV_H

#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

#include "server/client/clients.h"

struct conn;

#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)
#define STORE(field, value) atomic_store_explicit(&(field), (value), memory_order_relaxed)

struct client {
    /* Set once */
    struct clients *registry;
    struct worker_shared *worker; /* NULL: no worker serves it (clients_link_add) */
    uint64_t id;
    char address[64], local_address[64];
    int fd;
    msec_t created_ms;

    atomic_int references;
    atomic_bool open;
    _Atomic(char *) origin; /* set once: the address of the client that another node forwards on this connection */
    struct conn *conn; /* Worker only; NULL when closed */

    /* Written by the session's thread, read by anybody; relaxed */
    _Atomic(const struct command *) command;
    _Atomic msec_t active_ms;
    atomic_uint flags, kind, db, protocol, subscriptions, patterns, shard_subscriptions, watched;
    _Atomic int64_t redirect;
    atomic_int multi; /* queued commands; -1: no MULTI */
    _Atomic uint64_t query_bytes, query_free, multi_bytes, output_bytes, received, sent, commands;
    _Atomic uint64_t subscription_bytes;
    _Atomic uint64_t inbox_bytes; /* pushed, not yet in the output buffer */

    /* Under the registry's lock */
    char *texts[4]; /* enum client_text; NULL: empty */
    char *forwarder; /* the ID of the node that forwards it; NULL: none is known */
    struct client *previous, *next;
    bool listed;
    bool is_disconnected; /* the socket has been shut down or closed, so fence.c must leave its number alone */
};

struct clients {
    pthread_mutex_t lock; /* guards what is not atomic */
    struct client *first, *last;
    struct client_limits limits;
    atomic_uint limits_version;
    uint64_t next_id;
    atomic_uint fenced;   /* written under lock: bits of enum fence_owner */
    struct buf listeners; /* the descriptors of the listening sockets (fence.h) */
    _Atomic msec_t pause_write_until, pause_all_until; /* unix ms; 0: not. The first: the later of the two below */
    msec_t asked_write_until, hold_write_until;        /* under lock: CLIENT PAUSE; a change of roles */
    bool stop_holds_writes;                            /* under lock: the node is about to stop */
    struct backup_hold {
        uint64_t client;
        msec_t until_ms;
    } backup_holds[CLIENTS_BACKUP_HOLDS_MAX]; /* under lock; one whose time is over is free */
    struct worker_shared **workers; /* Set once the workers run */
    size_t worker_count;
    size_t conn_bytes; /* what a connection takes beside its buffers */
    atomic_size_t count, blocked, blocked_timed, monitor_count, tracking;
    atomic_size_t proxied;   /* the clients with CLIENT_FLAG_PROXY */
    atomic_size_t forwarded; /* connections to the proxy port that are not clients of this node */
    struct client **monitors; /* references */
    size_t monitor_capacity;
    _Atomic uint64_t unread; /* held for clients that do not read their replies: net/conn_unread.c */
    _Atomic uint64_t unknown; /* held for clients that have not authenticated: net/conn_unknown.c */
    _Atomic uint64_t accepted, rejected, reads, writes, received, sent, output_limit_closes, query_limit_closes, evicted;
    _Atomic uint64_t base_accepted, base_rejected, base_reads, base_writes, base_received, base_sent,
        base_evicted;
};

/* The accepted socket is registered; a reference for the connection. */
struct client *client_new(struct clients *c, struct worker_shared *w, int fd, const char *address, const char *local_address,
                          msec_t now_ms);
void client_gone(struct client *client); /* the connection has ended: off the list */
void client_forget_socket(struct client *client); /* before its worker closes the socket */
void client_disconnect(struct client *client);    /* under the registry's lock */
uint64_t client_memory(const struct client *c); /* bytes of its structs and buffers */

enum message_kind {
    MESSAGE_SOCKET,    /* fd, flags, tls */
    MESSAGE_PUSH,      /* client, bytes */
    MESSAGE_CLOSE,     /* client */
    MESSAGE_UNBLOCK,   /* client, how */
    MESSAGE_DELIVER,   /* client, bytes: waiting is over, the session is the worker's again */
    MESSAGE_AWAY_DONE, /* client: the pool thread is done */
    MESSAGE_UNPAUSE,
    MESSAGE_STOP,
};

struct message {
    struct message *next;
    enum message_kind kind;
    struct client *client; /* a reference */
    int fd, number;
    struct buf bytes;      /* owned */
    void *tls;
};

/* What a worker shares with other threads. */
struct worker_shared {
    size_t index; /* constant */
    uv_async_t wake;
    atomic_bool to_deliver; /* node_set_deliver's function is to be called */
    pthread_mutex_t inbox_lock; /* guards the inbox; a leaf */
    struct message *inbox, **inbox_tail;

    /* Written by the worker, read by anybody; relaxed */
    _Atomic uint64_t turns, turns_ns, user_us, system_us; /* the thread's processor time, now and then */
};

void worker_post(struct worker_shared *w, struct message *m); /* takes m; any thread */
struct message *worker_take_all(struct worker_shared *w);     /* the worker only: what was posted, in order, linked by next */
struct message *message_new(enum message_kind kind, struct client *client_or_null); /* takes a reference of its own */

#endif
