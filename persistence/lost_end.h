/*
 * lost_end.h - the file `lost-end` of the log's directory, which says where the log has last lost writes that were synced.
 *
 * Outside a cluster, a replica that still has those writes learns of the loss from its master's INFO, and keeps its data. The file is one
 * line: the replication ID at that time, a space, and the position. Backups do not include it, and older versions ignore it.
 */
#ifndef CAIRN_PERSISTENCE_LOST_END_H
#define CAIRN_PERSISTENCE_LOST_END_H

#include "persistence/history.h"

struct lost_end {
    char replid[HISTORY_ID_BYTES + 1]; /* "": no loss is known */
    lsn_t position;                    /* where the log ended after the loss */
};

/* Durable when it returns. */
enum err lost_end_save(struct vfs *vfs, const char *dir, const char *replid, lsn_t position) WARN_UNUSED;

/* False: it is not the text of such a file. */
bool lost_end_parse(struct slice text, struct lost_end *out);

/* A missing file is not an error. ERR_CORRUPT: it has another content. */
enum err lost_end_load(struct vfs *vfs, const char *dir, struct lost_end *out) WARN_UNUSED;

/* Whether this history includes the position of the loss. That ends with a full sync from an unrelated master. */
bool lost_end_is_on(const struct lost_end *lost, const struct history *h, lsn_t tail);

#endif
