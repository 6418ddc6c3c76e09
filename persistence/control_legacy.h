/*
 * control_legacy.h - converts between the control file's state and the separate files in which versions before 0.7.0 kept it.
 *
 * Some of those files are in the log's directory, and the others in the data directory above it. `replid` is the log's replication ID:
 * a file about a missing write counts only if it names that ID.
 */
#ifndef CAIRN_PERSISTENCE_CONTROL_LEGACY_H
#define CAIRN_PERSISTENCE_CONTROL_LEGACY_H

#include "persistence/control_state.h"

/* Ids that the files do not hold are 0. A malformed file is read as the older versions read it; an I/O error fails the call. */
enum err control_legacy_read(struct vfs *vfs, const char *log_dir, const char *replid, struct control_state *out) WARN_UNUSED;

/* For a downgrade: durably replaces the files with those that stand for the state. */
enum err control_legacy_write(struct vfs *vfs, const char *log_dir, const char *replid, const struct control_state *state) WARN_UNUSED;

enum err control_legacy_remove(struct vfs *vfs, const char *log_dir) WARN_UNUSED;

#endif
