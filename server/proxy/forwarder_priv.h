/*
 * forwarder_priv.h - the state of a forwarder (forwarder.c) and of its tunnels (tunnel.c). A tunnel is one client's way to the master.
 *
 *   HANDSHAKING --> WAITING --> CONNECTING --> INTRODUCING --> OPEN --> DRAINING --> CLOSED
 *    (TLS only)      |   ^----------'--------------'  after a failure or a new route
 *                    '--> a worker, if this node has become the master
 */
#ifndef CAIRN_SERVER_PROXY_FORWARDER_PRIV_H
#define CAIRN_SERVER_PROXY_FORWARDER_PRIV_H

#include "server/proxy/forwarder.h"

#include <pthread.h>
#include <sys/queue.h>

enum tunnel_state {
    TUNNEL_HANDSHAKING,
    TUNNEL_WAITING,
    TUNNEL_CONNECTING,
    TUNNEL_INTRODUCING,
    TUNNEL_OPEN,
    TUNNEL_DRAINING, /* the master has hung up or this node is stopping, and the client has not taken its last replies yet */
    TUNNEL_CLOSED,   /* it is freed after the turn, because further events of the turn may point to it */
};

/* What an epoll event points to. */
struct tunnel_socket {
    struct tunnel *tunnel;
    struct pump_end *end;
};

struct tunnel {
    struct pump pump;
    struct tunnel_socket client, master;
    enum tunnel_state state;
    TAILQ_ENTRY(tunnel) by_state, by_turn;
    bool is_busy;       /* it is in the list `busy` */
    msec_t deadline_ms; /* unless it is open */
    /* Until it is open */
    bool missed_master;      /* it has seen a time without a master, or a change of master */
    msec_t dialed_ms;        /* when the present attempt began */
    unsigned address_number; /* of that attempt (struct upstream) */
    bool logs_in;
    struct buf replies;
};

TAILQ_HEAD(tunnel_list, tunnel);

struct forwarder {
    /* Set once */
    struct node *node;
    struct workers *workers;
    struct forwarder_figures *figures;
    int epoll_fd, wake_fd;
    pthread_t thread;

    /* Under lock, which is a leaf */
    pthread_mutex_t lock;
    struct tunnel_list adopted;
    struct proxy_route next_route;
    bool stopping;

    /* The thread's own */
    struct upstream upstream;
    struct tunnel_list timed, open, closed; /* every tunnel is in one of these */
    struct tunnel_list busy;                /* those that run again in the next turn */
    msec_t now_ms;
    msec_t retry_ms;          /* after a failed attempt, only one tunnel tries again, at this time; 0: the last attempt has succeeded */
    msec_t reported_ms;       /* when a failure was last logged */
    char failure[200];        /* why the last attempt has failed */
    struct pump_batch *batch; /* NULL without io_uring */
    struct pump_space space;
};

/* ---- tunnel.c; all but tunnel_new run on the forwarder's thread ---- */

struct tunnel *tunnel_new(struct forwarder *f, int fd, struct ssl_st *tls);
void tunnel_start(struct forwarder *f, struct tunnel *t);

/* Does whatever its sockets and the time allow. It moves no other tunnel between the lists. */
void tunnel_step(struct forwarder *f, struct tunnel *t);

/* The master has failed or changed. A tunnel that has not passed a byte waits for the next one, and any other is closed. */
void tunnel_leave_master(struct forwarder *f, struct tunnel *t);

#endif
