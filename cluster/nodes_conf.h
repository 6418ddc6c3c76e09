/*
 * nodes_conf.h - the file that survives: nodes, slots, epochs and the last vote, as text in Redis' format.
 */
#ifndef CAIRN_CLUSTER_NODES_CONF_H
#define CAIRN_CLUSTER_NODES_CONF_H

#include "base/buf.h"
#include "cluster/model/core.h"

/* All nodes but those in handshake, then the vars line. */
void nodes_conf_print(const struct cluster *c, struct buf *out);

/*
 * Fills an empty core (no nodes yet) from text. ERR_CORRUPT with text otherwise; the core is then only good for
 * cluster_free.
 */
enum err nodes_conf_load(struct cluster *c, struct slice text) WARN_UNUSED;

enum nodes_conf_style {
    NODES_CONF_REDIS,   /* CLUSTER NODES */
    NODES_CONF_REGIONS, /* the same with the region and the flag "standby" */
    NODES_CONF_FILE,    /* with all auxiliary fields */
};

/* One line without its end. client: enum announce_client; it is ignored for the file. */
void nodes_conf_print_node(const struct cluster *c, const struct node *n, enum nodes_conf_style style, unsigned client, struct buf *out);

#endif
