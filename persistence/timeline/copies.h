/*
 * copies.h - finds the histories of a cluster or group that was started from copies of all machines, and runs beside its original.
 *
 * Both clusters have the same node ids, so their peers do not tell them apart. But each master of the copy begins a history with the mark
 * of a moved folder (persistence/restored.h), and one cluster never has two masters of a shard that both know themselves to be in office.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_COPIES_H
#define CAIRN_PERSISTENCE_TIMELINE_COPIES_H

#include "persistence/timeline/catalog.h"

enum { COPIES_OVERLAP_MS_MIN = 3000 }; /* more than the clocks differ, and than an archiver needs to notice a failover */

/*
 * Sets `original` and `side` of all histories. If two sides have begun with the mark at the same time, as when the original has been
 * rebooted, or if a backup contradicts the result, this sets `is_ambiguous`.
 * order: those that a backup or the archive has seen, by their start.
 */
void copies_find(struct catalog *c, const size_t *order, size_t count);

/*
 * Finds copies that have started only after their original had stopped, and lack writes that it has archived or backed up. All shards must
 * have been copied: a cluster that goes on with one old folder has merely lost writes. Call it when the owners are assigned, and assign
 * them again if it returns true. has_writes: whether a history has a change of data after a position.
 */
bool copies_find_outdated(struct catalog *c, bool (*has_writes)(void *context, size_t history, lsn_t after), void *context);

/* Whether a master has stepped down without a failover, and the line of the other one has clearly outlived it. */
bool copies_gave_way_to(const struct catalog *c, size_t history, size_t other);

/* Whether the archive or a backup shows that a history had a master in office. */
bool copies_has_served(const struct catalog_history *h);

/* Moves a history and its successors to the side of a copy of `original`. Copies of it stay as they are. `first` may be CATALOG_NONE. */
void copies_mark_line(struct catalog *c, size_t first, size_t original, size_t side);

/* How long a master that still runs may stay unseen. */
msec_t copies_patience_ms(const struct catalog_history *h);

/*
 * Whether a later round of this master's archive could still show that a folder, which seems to have been moved by that time, is a copy.
 * Until then the copy passes for the master's successor.
 */
bool copies_await(const struct catalog *c, size_t history, msec_t time_ms);

#endif
