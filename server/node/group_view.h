/*
 * group_view.h - what this node knows of its replica group, for every part of the server. server/group publishes it.
 *
 * (1) Reading takes only a leaf lock, so it works with slots locked and while the disk hangs.
 * (2) The view may be a tick old, and older after the process stood still. No acknowledgement relies on it; the commit gate decides those.
 * Threads: any.
 */
#ifndef CAIRN_SERVER_NODE_GROUP_VIEW_H
#define CAIRN_SERVER_NODE_GROUP_VIEW_H

#include "base/types.h"

struct node;
struct group_board;

/* The sizes of texts include the terminator. */
enum {
    GROUP_VIEW_NODES_MAX = 24,
    GROUP_VIEW_NAME_SIZE = 65,
    GROUP_VIEW_ID_SIZE = 41,
    GROUP_VIEW_HOST_SIZE = 256,
    GROUP_VIEW_REGION_SIZE = 27,
    GROUP_VIEW_TEXT_SIZE = 768,
    GROUP_VIEW_NOBODY = -1,
};

struct group_view_node {
    char id[GROUP_VIEW_ID_SIZE];     /* "" if it has never answered */
    char host[GROUP_VIEW_HOST_SIZE]; /* as in group-nodes: a name or an IP address, without brackets */
    uint16_t listed_port;            /* as in group-nodes */
    uint16_t port, tls_port;         /* for these and the next four, 0 means closed or not known */
    uint16_t proxy_port, tls_proxy_port;
    uint16_t sentinel_port, tls_sentinel_port;
    bool joined;                 /* it belongs to this group */
    bool witness;                /* it holds no data */
    bool reachable;              /* it has joined the group and is not suspected; always true for this node */
    bool connected;              /* the bus link to it is up; likewise */
    bool member;                 /* it is in the in-sync set */
    bool serves;                 /* a reachable master that holds its term, or a reachable member that follows the master */
    uint32_t differing_settings; /* a bit for each setting in which it differs from this node (server/group/group_settings.h) */

    char region[GROUP_VIEW_REGION_SIZE]; /* "": none */
    bool standby;                        /* it is outside the active region, so no client is sent to it */

    /* Listeners are not called for a change of these. */
    uint64_t offset;
    msec_t silent_ms;
};

struct group_view {
    char name[GROUP_VIEW_NAME_SIZE];
    char id[GROUP_VIEW_ID_SIZE]; /* "" until this node has founded or joined the group */
    uint64_t term;               /* of the master */
    uint64_t failovers;          /* the changes of the master that this node has seen since its start */
    msec_t node_timeout_ms;
    int myself;          /* an index of `nodes`, or GROUP_VIEW_NOBODY */
    int master;          /* likewise: the last known master, even if it has failed. See its `serves` */
    unsigned quorum;     /* the size of a majority */
    bool is_witness;     /* this node has joined as one */
    bool is_standby;     /* this node is outside the active region */
    bool failing_over;   /* this master is handing over its role */
    bool has_majority;   /* this node reaches that many, itself included */
    bool ports_open;     /* the proxy and Sentinel ports should listen: there is a majority, and a master served within two node timeouts */
    bool withholds_data; /* this standby node may have the data of a region that has been removed */
    bool standby_is_unlisted;               /* the standby is a member, but group-nodes lacks it */
    char waiting_for[GROUP_VIEW_TEXT_SIZE]; /* a sentence for the operator; "" if nothing is missing */
    unsigned node_count;                    /* 0 while the data is loading */
    struct group_view_node nodes[GROUP_VIEW_NODES_MAX];
};

/* Copies the present view. Only for a node of a group (node_is_group). */
void group_view_get(struct node *n, struct group_view *out);

/* The master if it serves, or NULL. It points into the view. */
const struct group_view_node *group_view_serving_master(const struct group_view *view);

/* The term in which this node serves as the master, or 0. It takes no lock. */
uint64_t group_view_own_term(struct node *n);

/* That field of the present view. It takes no lock. */
bool group_view_withholds_data(struct node *n);

/*
 * A listener is called after each change, in order, on any thread and with locks held. It may copy the view and wake a thread of its own,
 * but must not wait or call the functions here. It is not called again after group_view_unlisten has returned.
 */
typedef void group_view_listener(void *context, const struct group_view *view);
void group_view_listen(struct node *n, group_view_listener *listener, void *context);
void group_view_unlisten(struct node *n, group_view_listener *listener, void *context);

/* ---- For those who compose the node and publish the view ---- */

struct group_board *group_board_new(const char *name);
void group_board_free(struct group_board *b);

/* Views are compared as bytes, so clear one with memset before filling it. */
void group_view_publish(struct node *n, const struct group_view *view);

#endif
