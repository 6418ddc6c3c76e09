/*
 * seam.h - checks that the archived log continues a backup, before a restore joins the two.
 *
 * A server whose data directory was rolled back keeps its replication ID. Its backups then fit the archive of the undone writes by ID and
 * position, but not by content.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_RESTORE_SEAM_H
#define CAIRN_TOOLS_SNAPSHOT_RESTORE_SEAM_H

#include "persistence/timeline/sources.h"

/* `dir` holds the log of the source's node of the backup. ERR_CORRUPT: the archive has other writes at the end of that log. */
enum err seam_check(const struct source *s, const char *dir) WARN_UNUSED;

#endif
