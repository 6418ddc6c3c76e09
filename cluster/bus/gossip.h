/*
 * gossip.h - which nodes a message tells about, and what is learnt from what others tell.
 */
#ifndef CAIRN_CLUSTER_BUS_GOSSIP_H
#define CAIRN_CLUSTER_BUS_GOSSIP_H

#include "cluster/bus/bus_state.h"

/* Appends entries; returns their number. At least 3 and a tenth of the nodes, and every node held as PFAIL. */
unsigned gossip_write(struct cluster *c, struct buf *b);

/* Applies the gossip section of a PING, PONG or MEET of a known sender. It adds nodes only if may_introduce is true. */
void gossip_read(struct cluster *c, struct node *sender, const struct codec_header *h, struct slice message, bool may_introduce);

/* Which nodes the gossip section of a message names, apart from this node. */
enum gossip_company {
    GOSSIP_MEMBERS,   /* at least one that this node knows */
    GOSSIP_STRANGERS, /* only unknown ones, and at least one of them works */
    GOSSIP_NOBODY,    /* none, or only unknown ones that have failed */
};

enum gossip_company gossip_company_of(const struct cluster *c, const struct codec_header *h, struct slice message);

/* Whether a peer that answers this node at one address also answers the sender of this message at another. */
bool gossip_names_twin(const struct cluster *c, const struct codec_header *h, struct slice message);

#endif
