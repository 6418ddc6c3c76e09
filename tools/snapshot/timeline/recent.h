/*
 * recent.h - what a restore to just before a mistake needs from the archive: the entry that --before names, and the last seconds of the
 * log, which running masters may not have archived yet.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_RECENT_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_RECENT_H

#include "persistence/timeline/catalog.h"
#include "tools/snapshot/timeline/until_option.h"

/* Finds u->entry in the archive and sets u->time_ms to the millisecond before it. *owner: whose log has it. */
enum err recent_entry_find(const struct catalog *c, struct until *u, size_t *owner) WARN_UNUSED;
/* Whether the backup has that change already. Its time does not prove otherwise, because it comes from another machine's clock. */
bool recent_entry_is_in(const struct catalog *c, const struct catalog_backup *b, struct moment_entry entry);

/*
 * Clients flush a cluster one master after the other, and a search may have found only the later flushes. This prints a warning for each
 * flush of another master shortly before the entry.
 */
void recent_warn_of_flushes(const struct catalog *c, size_t owner, const struct until *u);

/* Like catalog_read_with. If a master has just handed over, this gives its successor a few seconds to archive. */
enum err recent_read_catalog(struct stored r, struct catalog_options o, struct catalog **out) WARN_UNUSED;

/* When the master of a history should archive next; 0: it has never archived, has stepped down, or is overdue. */
enum { RECENT_OVERDUE_MS = CATALOG_OVERDUE_MS };
msec_t recent_round_of(const struct catalog_history *h);

/*
 * Returns the time at which the archive of this owner should get closer to `time_ms`; 0 if it is there already, or no master that lags
 * behind it still seems to be archiving.
 */
msec_t recent_next_round(const struct catalog *c, size_t owner, msec_t time_ms);

/* Sleeps until just after that round, and says so if `first`. False: there is no such round before the deadline, in Unix time. */
enum { RECENT_WAIT_MS_MAX = 5 * 60 * 1000 };
bool recent_wait(msec_t round_ms, msec_t deadline_ms, bool first);

#endif
