/*
 * inexact.h - a note that a node's data may not be what its log says: the file `inexact` in the log's directory.
 *
 * That happens when a replica could not apply a write of its master, and when cairn-check cuts a log whose end the database already has.
 * A rewind finds the keys to repair in the log, so such a node takes no part in one. A full sync removes the note. Older versions
 * ignore it.
 */
#ifndef CAIRN_PERSISTENCE_INEXACT_H
#define CAIRN_PERSISTENCE_INEXACT_H

#include <stdbool.h>

#include "base/err.h"

struct vfs;

/* Durable when it returns. One thread at a time. */
enum err inexact_note(struct vfs *vfs, const char *log_dir) WARN_UNUSED;

/* Also true if the directory cannot be read. */
bool inexact_is_noted(struct vfs *vfs, const char *log_dir);

/* Not durable: a note that comes back costs only a full sync. */
enum err inexact_clear(struct vfs *vfs, const char *log_dir) WARN_UNUSED;

#endif
