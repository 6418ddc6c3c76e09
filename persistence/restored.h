/*
 * restored.h - tells a history that began with a restore, a reset or a loss of data from one that began with a failover.
 *
 * Both continue an older history, but a restored copy is another server: it must never be mistaken for the successor of the original.
 * cairn-snapshot leaves the file RESTORED_FILE in the restored log folder, and the first start then begins a history whose replication id
 * ends with a checksum of its other digits. The mark travels wherever the id does: to replicas, into backups and into the archive.
 * A history that begins with CLUSTER RESET has another mark, because the node may join another cluster afterwards.
 *
 * A cluster node that starts without data that it had begins a history with a third mark, and one with a fourth if an operator accepts
 * that loss. A replica that still has the data learns of the loss from these marks, even after restarts and failovers.
 *
 * A fifth mark says that a history may lack the last writes that its predecessor acknowledged, as after the promotion of an asynchronous
 * replica that was cut off. A restore then does not take its log for the predecessor's last moments (timeline/takeover.h).
 *
 * A sixth mark says that the data folder may be a copy: it has been moved, or its machine has rebooted. Only the repository can show
 * whether it is one (timeline/copies.h). It includes the time, which a repository without an archive has no other way to learn.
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

/* restored_moved_at returns the Unix time, or 0 for any other id, such as the mark of an earlier build, which has no time. */
void restored_mark_moved(char replid[HISTORY_ID_BYTES + 1], msec_t time_ms);
msec_t restored_moved_at(const char replid[HISTORY_ID_BYTES + 1]);
bool restored_is_marked_moved(const char replid[HISTORY_ID_BYTES + 1]);

void restored_mark_loss(char replid[HISTORY_ID_BYTES + 1]);
void restored_mark_loss_accepted(char replid[HISTORY_ID_BYTES + 1]);

void restored_mark_unsure(char replid[HISTORY_ID_BYTES + 1]);
/* The same for a history that does have the writes until a Unix time. restored_sure_until returns that time, or 0 for any other id. */
void restored_mark_unsure_after(char replid[HISTORY_ID_BYTES + 1], msec_t time_ms);
msec_t restored_sure_until(const char replid[HISTORY_ID_BYTES + 1]);
/* Also true for the marks of lost data. */
bool restored_may_lack_writes(const char replid[HISTORY_ID_BYTES + 1]);

/* By the newest mark among the ids of a history. A restore counts as accepting a loss. */
enum restored_loss { RESTORED_NO_LOSS, RESTORED_LOSS, RESTORED_LOSS_ACCEPTED };
enum restored_loss restored_last_loss(const struct history *h);

#endif
