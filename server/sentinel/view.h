/*
 * view.h - the replica group in Sentinel's terms, and the events that announce a change. Everything here is pure.
 *
 * (1) The view names a node as the master only after it has been seen serving. Until then it names the previous master, as down.
 * (2) Events are the difference between two views. A subscriber therefore reaches the right state even if snapshots were skipped.
 */
#ifndef CAIRN_SERVER_SENTINEL_VIEW_H
#define CAIRN_SERVER_SENTINEL_VIEW_H

#include "base/buf.h"
#include "server/node/group_view.h"

/* A zeroed view is valid for sentinel_view_update. The other functions need `has_master`. */
struct sentinel_view {
    struct group_view group;
    bool has_master;
    struct group_view_node master; /* a copy, because it may have left the list */
    uint64_t term;
};

enum sentinel_role { SENTINEL_MASTER, SENTINEL_REPLICA, SENTINEL_PEER };

/* A server as Sentinel describes it. One node of the group can be two instances: its data port and its Sentinel port. */
struct sentinel_instance {
    const struct group_view_node *node; /* it points into the view */
    enum sentinel_role role;
    unsigned port;
    bool down;
};

struct sentinel_instances {
    size_t count;
    struct sentinel_instance items[GROUP_VIEW_NODES_MAX];
};

void sentinel_view_update(struct sentinel_view *view, const struct group_view *snapshot);

/* These describe the group to a client that has connected with TLS or without it. */
struct sentinel_instance sentinel_view_master(const struct sentinel_view *view, bool tls);
struct sentinel_instances sentinel_view_list(const struct sentinel_view *view, enum sentinel_role role, bool tls);

const char *sentinel_role_name(enum sentinel_role role);
void sentinel_instance_name(const struct sentinel_view *view, const struct sentinel_instance *instance, struct buf *out);

typedef void sentinel_publish(void *context, const char *channel, struct slice message);
void sentinel_view_events(const struct sentinel_view *before, const struct sentinel_view *after, bool tls, void *context,
                          sentinel_publish *publish);

#endif
