/*
 * stale.h - finds backups whose data is older than their time.
 *
 * A master that has been replaced and a replica that is cut off may not know that they are behind. Later histories and earlier backups in
 * the repository show it.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_STALE_H
#define CAIRN_PERSISTENCE_TIMELINE_STALE_H

#include "persistence/timeline/catalog.h"

/* Sets `replaced_ms`, `rival`, `outdated` and `may_lag` of each backup. The owners and the removed masters must be known. */
void stale_find(struct catalog *c);

/* When another master had taken over from a node of the backup, whether as the same owner or as a rival; 0: none had. */
msec_t stale_replaced_ms(const struct catalog *c, const struct catalog_backup *b);

/* For the backup of a node that was out of touch: an earlier, damaged backup that may have newer data. NULL: there is none. */
const struct catalog_backup *stale_unreadable_witness(const struct catalog *c, const struct catalog_backup *b);

/* Whether the backup as it is holds what had been acknowledged at that moment. */
bool stale_is_exact(const struct catalog_backup *b, msec_t time_ms);

/* The earliest moment that a restore can reach from this backup. */
msec_t stale_first_ms(const struct catalog_backup *b);

#endif
