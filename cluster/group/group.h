/*
 * group.h - replica groups: what the core and its driver tell each other (docs/internals/groups.md).
 *
 * A core is in a group if cluster_config.group has a name. The driver treats it like a node of a synchronous shard, with these differences:
 *
 * (1) The core finds its peers and its role by itself, and refuses CLUSTER commands and SYNC_EVENT_TURN_OFF.
 * (2) A node that has not joined, and a witness without data, are masters without slots. They must not change their data.
 * (3) The master owns all slots. CLUSTER_SLOT_LOST and CLUSTER_FLUSH_DATA never occur.
 * (4) CLUSTER_CONNECT and CLUSTER_REPLICATE name a host as it is listed, so their text has up to GROUP_HOST_SIZE bytes.
 */
#ifndef CAIRN_CLUSTER_GROUP_GROUP_H
#define CAIRN_CLUSTER_GROUP_GROUP_H

#include "cluster/model/step.h"

enum {
    GROUP_PEERS_MAX = 24, /* the listed nodes, and those that only the record names while the list is being changed */
    GROUP_TEXT_SIZE = 768,
    GROUP_NOBODY = -1,
};

/* In nodes.conf by name, and on the wire by number: never renumber. A node keeps its kind until its directory is emptied. */
enum group_kind {
    GROUP_KIND_NEW = 0, /* it has not founded or joined a group */
    GROUP_KIND_DATA = 1,
    GROUP_KIND_WITNESS = 2,
};

struct group_report_node {
    const struct group_address *address;
    const char *id;                    /* "" if it is not known */
    const char *region;                /* "" if it has none, or it is not known */
    const struct group_server *server; /* NULL if it has not answered since this node's start */
    uint16_t port, tls_port;           /* 0: closed or not known */
    bool listed;                       /* in this node's group-nodes */
    bool joined;                       /* it belongs to this node's group */
    bool witness;                      /* it holds no data */
    bool standby;                      /* it is outside the active region */
    bool connected;                    /* it has answered on the present link */
    bool reachable;                    /* it has joined and is not suspected */
    bool member;                       /* of the in-sync set */
    bool serves;                       /* it is reachable, and is the master and leads, or is a member whose link to the master is up */
    unsigned health;                   /* bits of enum health_cause */
    uint64_t offset;
    msec_t silent_ms;
};

/* Its pointers borrow from the core until the next step. */
struct group_report {
    const char *id; /* "" until this node has founded or joined the group */
    enum group_kind kind;
    uint64_t term; /* of the master */
    int myself;    /* an index of `nodes`, or GROUP_NOBODY */
    int master;    /* likewise; it may have failed, so see its `serves` */
    unsigned quorum;
    bool standby;             /* this node is outside the active region */
    bool withholds_data;      /* it may be that of a removed region (cluster/region/provisional.h) */
    bool standby_is_unlisted; /* the standby has answered and is a member, but this node's list lacks it */
    bool has_majority;        /* so many witnesses are reachable, this node included */
    bool failing_over;        /* a planned failover is under way on this master */
    const char *waiting_for;  /* a sentence about the most urgent thing that is missing or wrong, as of the last tick; "" if all is well */
    unsigned node_count;
    struct group_report_node nodes[GROUP_PEERS_MAX]; /* the listed nodes come first, in their order */
};

/* This is cheap enough to be called after every step. */
void group_report(const struct cluster *c, struct group_report *out);

/* CLUSTER_EVENT_GROUP_FAILOVER: the FAILOVER command. The reply is an error, or OK if the failover has begun or has been aborted. */
struct group_failover {
    bool abort;
    const char *host;  /* of the successor, as it is listed; NULL: the best member */
    uint16_t port;     /* its plain or its TLS port */
    msec_t timeout_ms; /* 0: the five seconds of one attempt */
};

/* Broken rules that the simulator must find (cluster_options.group_bugs). Never set elsewhere. */
enum {
    GROUP_BUG_MAJORITY_FOUNDS = 1 << 0, /* a majority of the listed nodes is enough to found a group */
    GROUP_BUG_FIRST_FOUNDS = 1 << 1,    /* the first listed node is the founder, although another one has data */
    GROUP_BUG_EMPTY_MEMBERS = 1 << 2,   /* empty nodes are members from the start, although the founder has data */
    GROUP_BUG_WIPED_STAYS = 1 << 3,     /* a wiped node's old id remains a witness */
    GROUP_BUG_LISTED_ONLY = 1 << 4,     /* a node does not talk to a witness that its own list lacks */
};

#endif
