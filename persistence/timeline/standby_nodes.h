/*
 * standby_nodes.h - a list of the nodes of a standby region, with their client addresses and their last answers to the active region.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_STANDBY_NODES_H
#define CAIRN_PERSISTENCE_TIMELINE_STANDBY_NODES_H

#include "base/buf.h"
#include "base/clock.h"

#define STANDBY_IN_CONTACT INT64_MAX
#define STANDBY_SETTING "standby-node "
#define STANDBY_SETTING_TLS "standby-node-tls "

struct standby_node {
    char *host;              /* a name or an IP address, without brackets. Whoever connects to it validates it */
    uint16_t port, tls_port; /* 0: closed */
    msec_t heard_ms;         /* when it last answered in this generation, or STANDBY_IN_CONTACT; 0: never */
};

/* Zeroed is empty. */
struct standby_nodes {
    struct standby_node *all;
    size_t count;
};

void standby_nodes_fini(struct standby_nodes *list); /* leaves it empty */

/* Copies the host. A node without a host or without any port is left out. */
void standby_nodes_add(struct standby_nodes *list, struct standby_node node);

/* Finds the node that has the same host and one of the same ports. NULL: there is none. */
struct standby_node *standby_nodes_find(const struct standby_nodes *list, const struct standby_node *node);

/* Adds the nodes that the list lacks, and gives them this time. */
void standby_nodes_merge(struct standby_nodes *list, const struct standby_nodes *more, msec_t heard_ms);

/* Writes and reads the lines of a backup's settings (settings.h). Other lines are ignored. */
void standby_nodes_format_settings(const struct standby_nodes *list, size_t bytes_enough, struct buf *out);
void standby_nodes_parse_settings(struct standby_nodes *list, struct slice text);

/* Reads one of those lines with an address. Returns false for any other line. */
bool standby_nodes_parse_address(struct standby_nodes *list, struct slice line, msec_t heard_ms);

#endif
