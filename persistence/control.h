/*
 * control.h - the file `control` in the log's directory, which holds the state of a node's data (control_state.h).
 *
 * The file has two blocks, and each is a complete copy of the state. An update overwrites and syncs one block and then the other.
 *
 * (1) An update allocates nothing, so it works on a full disk.
 * (2) A crash during an update leaves the old state or the new one. The valid block with the greater sequence number counts.
 * (3) After an update both blocks are equal, so damage to one of them does not bring an older state back.
 *
 * Backups do not include the file. Threads: any. control_get takes only a leaf lock.
 */
#ifndef CAIRN_PERSISTENCE_CONTROL_H
#define CAIRN_PERSISTENCE_CONTROL_H

#include "persistence/control_state.h"

#define CONTROL_FILE "control"

struct control;

/* Changes nothing. ERR_NOT_FOUND, ERR_CORRUPT (both blocks), ERR_INVALID (a later format) and ERR_IO have a text for operators. */
enum err control_read(struct vfs *vfs, const char *log_dir, struct control_state *out) WARN_UNUSED;

/* Opens the file for updates, and repairs a damaged block. It fails like control_read. */
enum err control_open(struct vfs *vfs, const char *log_dir, struct control **out) WARN_UNUSED;

/* Creates the file durably, in place of any other. */
enum err control_create(struct vfs *vfs, const char *log_dir, const struct control_state *state, struct control **out) WARN_UNUSED;

void control_close(struct control *c); /* NULL is fine */

/* The durable state. It never waits for the disk. */
struct control_state control_get(struct control *c);

/* Begins an update, and returns a copy of the state for the caller to change. Other updates wait until control_commit. */
struct control_state *control_edit(struct control *c);

/* Makes the changes durable, if there are any. After a failure control_get returns the old state, and a start may find either. */
enum err control_commit(struct control *c) WARN_UNUSED;

/* Writes the file again if it has been deleted, damaged or replaced, or if an update has failed. */
enum err control_repair(struct control *c) WARN_UNUSED;

#endif
