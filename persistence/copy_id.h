/*
 * copy_id.h - the id of one copy of a node's data: a random number in the file `copy-id` of the log's directory.
 *
 * A cluster node keeps the same number in nodes.conf. If the two differ at a start, the node may have lost data that it had synced: the
 * log was deleted, cut by cairn-check, or replaced by a backup. Backups do not include the file, and older versions ignore it.
 */
#ifndef CAIRN_PERSISTENCE_COPY_ID_H
#define CAIRN_PERSISTENCE_COPY_ID_H

#include <stdint.h>

#include "base/err.h"

struct vfs;

/* The id, from 1 to 2^62. If the file is missing or holds no id, one is made of `random`, and is durable when this returns. */
enum err copy_id_get(struct vfs *vfs, const char *log_dir, uint64_t random, uint64_t *out) WARN_UNUSED;

/* Call it before data is given up. Durable when it returns; the next copy_id_get makes a new id. */
enum err copy_id_drop(struct vfs *vfs, const char *log_dir) WARN_UNUSED;

#endif
