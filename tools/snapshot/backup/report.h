/*
 * report.h - nodes are told of their backups, for INFO, metrics and alerts.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_BACKUP_REPORT_H
#define CAIRN_TOOLS_SNAPSHOT_BACKUP_REPORT_H

#include "persistence/timeline/catalog.h"
#include "tools/snapshot/client/link.h"

/* what: "SAVED" or "VERIFIED"; time_ms: of the backup. A node that does not know the command, or a user who may not: nothing happens. */
void report_to(struct link *l, const char *what, int64_t time_ms);

/*
 * The repository is whole: tells the node, or all masters of its cluster, of their newest backup in it. ERR_NOT_FOUND: it has none of them.
 */
enum err report_verified(const struct catalog *c, const struct link_options *asked) WARN_UNUSED;

#endif
