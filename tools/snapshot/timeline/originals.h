/*
 * originals.h - waits until the repository shows whether a data folder has been moved or copied.
 *
 * A copy passes for the successor of its original until that has archived again (persistence/timeline/copies.h). Meanwhile a restore would
 * give the copy's data, and prune would keep the copy's backups instead of the original's. An original whose round is overdue has stopped.
 *
 * Only folders count that had started by the moment `u`, or by their owner's newest backup if no moment is wanted.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_ORIGINALS_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_ORIGINALS_H

#include "persistence/timeline/catalog.h"
#include "persistence/timeline/until.h"

/* Like catalog_read_with, but reads again after each round that an original has due within RECENT_WAIT_MS_MAX. */
enum err originals_read_catalog(struct stored r, struct catalog_options o, const struct until *u, struct catalog **out) WARN_UNUSED;

/* ERR_BUSY, with the time to try again, if that has not decided it for this owner. CATALOG_NONE: for any owner. */
enum err originals_check(const struct catalog *c, size_t owner, const struct until *u) WARN_UNUSED;

/*
 * Whether all nodes have been moved or rebooted between two backups of one owner, so recently that the later one may be of a copy whose
 * original has not been backed up since.
 */
bool originals_may_be_copy(const struct catalog *c, const struct catalog_backup *earlier, const struct catalog_backup *later);

/*
 * Without an archive nothing shows whether an original still runs. This names the backup to restore if the latest one is of a copy. It
 * does not refuse, because every reboot looks the same.
 */
void originals_warn(const struct catalog *c, const struct catalog_backup *latest);

#endif
