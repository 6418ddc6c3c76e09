/*
 * upstream.h - where the clients of the proxy port go, and how a connection to the master begins. Nothing here blocks.
 *
 * Threads: a struct upstream belongs to one forwarder.
 */
#ifndef CAIRN_SERVER_PROXY_UPSTREAM_H
#define CAIRN_SERVER_PROXY_UPSTREAM_H

#include "base/buf.h"
#include "server/node/group_view.h"
#include "server/proxy/pump.h"

#include <sys/socket.h>

enum proxy_way {
    PROXY_CLOSED,  /* the node has no majority, or has had no master for too long */
    PROXY_WAIT,    /* no master serves at the moment */
    PROXY_SERVE,   /* this node is the master */
    PROXY_FORWARD, /* another node is */
};

struct proxy_route {
    enum proxy_way way;
    msec_t node_timeout_ms;
    bool is_stopping; /* this node passes on no further requests, but still delivers the replies */
    /* The rest is zero unless the way is PROXY_FORWARD. */
    uint64_t term;
    char group_id[GROUP_VIEW_ID_SIZE], master_id[GROUP_VIEW_ID_SIZE], host[GROUP_VIEW_HOST_SIZE];
    char own_id[GROUP_VIEW_ID_SIZE];
    uint16_t port, tls_port;
};

void proxy_route_from(const struct group_view *view, struct proxy_route *out);

struct upstream {
    struct node *node;
    struct resolver *resolver;
    struct proxy_route route;
    struct sockaddr_storage address; /* of route.host; AF_UNSPEC: it has to be looked up */
    unsigned address_number;         /* changes whenever the address is forgotten */
    msec_t asked_ms;                 /* when the lookup began; 0: it has not */
    bool omits_own_id;               /* the master is of version 0.8.1 or older, and refuses it */
};

void upstream_init(struct upstream *u, struct node *n);
void upstream_fini(struct upstream *u);

/* The next connection looks the host up again, and tries its next address if it has several. */
void upstream_forget_address(struct upstream *u);

/*
 * Begins to connect p->master. The caller closes it after an error too.
 * ERR_AGAIN: the host is being looked up. ERR_BUSY: no descriptor is left for clients. Other errors have a text.
 */
enum err upstream_connect(struct upstream *u, struct pump *p) WARN_UNUSED;

/* Appends the requests that introduce the client on this socket. Returns whether AUTH is among them. */
bool upstream_introduce(const struct upstream *u, int client_fd, struct buf *requests);

#endif
