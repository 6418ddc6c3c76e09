/*
 * version_leaps.h - recognises a node of a cloned cluster by the versions that it and this node remember of each other (rule 12).
 */
#ifndef CAIRN_CLUSTER_IDENTITY_VERSION_LEAPS_H
#define CAIRN_CLUSTER_IDENTITY_VERSION_LEAPS_H

#include "cluster/identity/identity_state.h"

/* Moves the version of nodes.conf to the present time, and beyond all that a peer remembers. */
void version_leaps_make(struct cluster *c);

/* Whether only another start of this node, such as that of a clone, can have had this version. */
bool version_leaps_is_foreign(const struct cluster *c, uint64_t version);

/* Appends the leaps that a peer has not seen if it remembers this version. Returns the number of extensions written. */
unsigned version_leaps_write(const struct cluster *c, uint64_t remembered_version, struct buf *message);

/* Whether the process that has sent these leaps never had the state that this node remembers of it. */
bool version_leaps_skip(struct slice extension, const struct watermark *remembered);

/* Whether that process has started so often since this state that its leaps no longer tell, although this node was running. */
bool version_leaps_begin_after(const struct cluster *c, struct slice extension, const struct watermark *remembered);

/* The variables in nodes.conf. The loaders return false for any other, and the second one takes only the running time. */
void version_leaps_print(const struct cluster *c, struct buf *out);
bool version_leaps_load(struct cluster *c, struct slice name, uint64_t value);
bool version_leaps_load_time(struct cluster *c, struct slice name, uint64_t value);

#endif
