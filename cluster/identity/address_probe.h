/*
 * address_probe.h - asks who answers at the address that this node had when nodes.conf was saved (rule 4).
 */
#ifndef CAIRN_CLUSTER_IDENTITY_ADDRESS_PROBE_H
#define CAIRN_CLUSTER_IDENTITY_ADDRESS_PROBE_H

#include "cluster/identity/identity_state.h"

void address_probe_begin(struct cluster *c); /* does nothing if there is no such address */
void address_probe_end(struct cluster *c);

/* An event of the probe's link. Describes the process that has answered if it has a better right to this ID, or returns NULL. */
const char *address_probe_on_event(struct cluster *c, const struct cluster_event *event);

#endif
