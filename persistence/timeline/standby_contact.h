/*
 * standby_contact.h - finds from when an owner's masters have archived without hearing their standby region.
 *
 * A standby that has answered any master had not been promoted by then. Afterwards it may have been, and the archive does not show that
 * unless the promoted region writes to it too.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_STANDBY_CONTACT_H
#define CAIRN_PERSISTENCE_TIMELINE_STANDBY_CONTACT_H

#include "persistence/timeline/catalog.h"

/*
 * The last time at which a master of the newest generation heard the standby, or ARCHIVE_STANDBY_IN_CONTACT if that lasted until the end
 * of the archive. A record that cannot be read is no evidence of contact.
 */
msec_t standby_contact_until(const struct catalog *c, size_t owner);

#endif
