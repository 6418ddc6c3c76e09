/*
 * restored.h - tells a history that began with a restore or a reset from one that began with a failover.
 *
 * Both continue an older history, but a restored copy is another server: it must never be mistaken for the successor of the original.
 * cairn-snapshot leaves the file RESTORED_FILE in the restored log folder, and the first start then begins a history whose replication id
 * ends with a checksum of its other digits. The mark travels wherever the id does: to replicas, into backups and into the archive.
 * A history that begins with CLUSTER RESET has another mark, because the node may join another cluster afterwards.
 */
#ifndef CAIRN_PERSISTENCE_RESTORED_H
#define CAIRN_PERSISTENCE_RESTORED_H

#include "persistence/history.h"

#define RESTORED_FILE "restored"

/* Overwrites the last digits of a random replication id. */
void restored_mark(char replid[HISTORY_ID_BYTES + 1]);
bool restored_is_marked(const char replid[HISTORY_ID_BYTES + 1]);

void restored_mark_reset(char replid[HISTORY_ID_BYTES + 1]);
bool restored_is_marked_reset(const char replid[HISTORY_ID_BYTES + 1]);

#endif
