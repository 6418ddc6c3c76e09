/*
 * standby_contact.h - finds from when a standby region may have been active without archiving here (standby_record.h).
 *
 * (1) A standby node that has answered any master in that master's generation had not been promoted by then.
 * (2) A minority can be promoted by force, but only if it has a node for each shard.
 * (3) A replaced region that still archives in its old generation has not been promoted again.
 * (4) A promoted region was not active yet when it received its last frame of the old log.
 * (5) A record that is missing or cannot be read shows none of this.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_STANDBY_CONTACT_H
#define CAIRN_PERSISTENCE_TIMELINE_STANDBY_CONTACT_H

#include "persistence/timeline/catalog.h"

/* What the masters of one generation have recorded together. */
struct standby_contact {
    struct standby_nodes nodes; /* the last known ones. None of them had been promoted by its `heard_ms` */
    msec_t until_ms;            /* no node had been promoted by then. STANDBY_IN_CONTACT: until the end of the archive */
    size_t fewest_promoted;     /* a promotion needs so many nodes */
    msec_t replacement_ms;      /* when this generation has replaced another one; 0: it is the first */
    const char *region;         /* the active one; "": not recorded */
    const char *damage;         /* why a record cannot be read that might show more; NULL: there is none */
    bool is_unrecorded;         /* the last master is of version 0.8, which keeps no record although it may have a standby */
};

/* The texts belong to the catalog. standby_contact_fini frees only the nodes. */
void standby_contact_find(const struct catalog *c, size_t owner, uint64_t generation, struct standby_contact *out);
void standby_contact_fini(struct standby_contact *contact);

/*
 * The time of the last archived frame that a node has received before it left a history at `end`. Without an archive, it is just before the
 * first backup that has more. It is INT64_MAX if the repository has nothing beyond `end`.
 */
msec_t standby_contact_received_ms(const struct catalog *c, size_t history, lsn_t end);

/*
 * Sets `doubt` and `is_doubtful` where a region has been replaced by one that did not archive here. That shows when its nodes have
 * followed the other region, or when it has become active again.
 */
void standby_contact_find_doubts(struct catalog *c);

#endif
