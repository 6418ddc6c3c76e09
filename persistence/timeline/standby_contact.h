/*
 * standby_contact.h - finds from when an owner's masters have archived without hearing their standby region (standby_record.h).
 *
 * (1) A standby of which most nodes have answered any master had not been promoted by then, unless a minority was forced.
 * (2) Afterwards it may have been, and the archive does not show when, unless the promoted region writes to it too.
 * (3) A replaced region that has never answered in the new generation is no standby yet, so it cannot be promoted.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_STANDBY_CONTACT_H
#define CAIRN_PERSISTENCE_TIMELINE_STANDBY_CONTACT_H

#include "persistence/timeline/catalog.h"
#include "persistence/timeline/standby_record.h"

/* When any master of the generation last heard the standby, or STANDBY_IN_CONTACT if that lasted until the end of their archives. */
msec_t standby_contact_until(const struct catalog *c, size_t owner, uint64_t generation);

/* The record of the master that has archived last in the newest generation. False: it has none. */
bool standby_contact_last_record(const struct catalog *c, size_t owner, struct standby_record *out);

/* Whether that master is of version 0.8, which keeps no record although it may have a standby. Ask this only if there is none. */
bool standby_contact_is_unrecorded(const struct catalog *c, size_t owner);

/*
 * Sets `doubtful_ms` where a region that was cut off has been replaced by one that did not archive here. That shows when its masters have
 * stepped down, or when it has become active again. skips_newest: running nodes have told what has followed the newest generation.
 */
void standby_contact_find_doubts(struct catalog *c, size_t owner, bool skips_newest);

#endif
