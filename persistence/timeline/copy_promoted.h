/*
 * copy_promoted.h - finds a promotion that may be of copies of the standby's machines (copies.h).
 *
 * All its masters were moved or rebooted, and were promoted before they had reached the active region again, which went on afterwards. A
 * real disaster seldom looks like that. The repository cannot tell the two apart, so they stay separate owners, unless the active region
 * gives way to the promotion.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_COPY_PROMOTED_H
#define CAIRN_PERSISTENCE_TIMELINE_COPY_PROMOTED_H

#include "persistence/timeline/catalog.h"

/* Sets `original` of the promotion's histories. Call it when the owners are assigned, and assign them again if it returns true. */
bool copy_promoted_find(struct catalog *c);

#endif
