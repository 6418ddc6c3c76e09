/*
 * identity_conf.h - this folder's variables in nodes.conf.
 */
#ifndef CAIRN_CLUSTER_IDENTITY_IDENTITY_CONF_H
#define CAIRN_CLUSTER_IDENTITY_IDENTITY_CONF_H

#include "cluster/identity/identity_state.h"

void identity_conf_print(const struct cluster *c, struct buf *out);

/* False if the variable is not one of this folder. The nodes have been loaded before. */
bool identity_conf_load(struct cluster *c, struct slice name, uint64_t value);

#endif
