/*
 * group_net.h - a few real cores on a network without delays, for the tests of replica groups.
 *
 * The hosts are "a" to "f", and every name that begins with such a letter leads to that host. The drivers have no data: a replica is up to
 * date as soon as its master leads.
 */
#ifndef CAIRN_TESTS_UNIT_CLUSTER_GROUP_NET_H
#define CAIRN_TESTS_UNIT_CLUSTER_GROUP_NET_H

#include "cluster/cluster.h"
#include "cluster/group/group.h"
#include "cluster/sync/sync.h"

enum { A, B, C, D, E, F, NET_HOSTS };
enum { NET_TIMEOUT_MS = 2000, NET_LINKS_MAX = 256, NET_QUEUE_MAX = 1024 };

struct net_host {
    struct cluster_options options; /* of the next start */
    struct buf nodes_conf;
    struct cluster *core; /* NULL: it is down */
    struct sync_view view;
    char master[CLUSTER_ID_SIZE + 1], master_host[GROUP_HOST_SIZE]; /* "": it is no replica */
    bool paused, report_due;
};

struct net_end {
    unsigned host;
    link_t link; /* CLUSTER_LINK_NONE: closed */
};

struct net {
    struct net_host hosts[NET_HOSTS];
    struct net_end ends[2 * NET_LINKS_MAX]; /* ends i and i ^ 1 belong together */
    struct net_event {
        struct net_end to;
        enum cluster_event_type type;
        struct buf bytes;
    } queue[NET_QUEUE_MAX];
    size_t head, tail;
    uint64_t last_number; /* of seeds, copies and inbound links */
    msec_t now;

    /* Optional, for a test that gives the drivers data or drops messages. */
    void (*on_step)(unsigned host, const struct cluster_actions *done);
    void (*on_report)(unsigned host, struct cluster_replication *r); /* it may change the report, and step the host */
    bool (*is_cut)(unsigned from, unsigned to);
};

/* All hosts are down and empty, and list "a:1 b:1 c:1". */
void net_init(struct net *net);
void net_fini(struct net *net);

/* `hosts` is a string of their letters. */
void net_start(struct net *net, const char *hosts);
void net_kill(struct net *net, const char *hosts);
void net_wipe(struct net *net, const char *hosts); /* it kills them first */
void net_set_list(struct net *net, const char *hosts, const char *nodes, const char *witnesses);

/* One step. Returns "OK" or the error, until the host's next step. What the host sends stays in the queue. */
const char *net_ask(struct net *net, unsigned host, struct cluster_event event);

/* A report and a tick on one host, if it runs. */
void net_tick(struct net *net, unsigned host);

/* Delivers the next message, if there is one. */
bool net_deliver(struct net *net);

/* Delivers messages until there are none, and then goes on with ticks for that long. */
void net_run(struct net *net, msec_t duration_ms);

struct group_report net_report(const struct net *net, unsigned host);

#endif
