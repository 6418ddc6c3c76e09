/*
 * version_leaps.h - recognises a node of a cloned cluster by the version that it remembers of this one (rule 12).
 */
#ifndef CAIRN_CLUSTER_IDENTITY_VERSION_LEAPS_H
#define CAIRN_CLUSTER_IDENTITY_VERSION_LEAPS_H

#include "cluster/identity/identity_state.h"

/* Moves the version of nodes.conf to the present time, and beyond all that a peer remembers. */
void version_leaps_make(struct cluster *c);

/* Whether only another start of this node, such as that of a clone, can have had this version. */
bool version_leaps_is_foreign(const struct cluster *c, uint64_t version);

/* The variables in nodes.conf. The loaders return false for any other, and the second one takes only the running time. */
void version_leaps_print(const struct cluster *c, struct buf *out);
bool version_leaps_load(struct cluster *c, struct slice name, uint64_t value);
bool version_leaps_load_time(struct cluster *c, struct slice name, uint64_t value);

#endif
