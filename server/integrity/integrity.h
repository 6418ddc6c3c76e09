/*
 * integrity.h - finding damaged files while the node serves: checks of the files on which a read has failed, and the scrub.
 *
 * The store remembers which of its files are damaged (engine/store/damage.h). Replication and the cluster ask it, and replace the data.
 * A damaged segment of the log is deleted here, once the store has everything that it held.
 *
 * Threads: any.
 */
#ifndef CAIRN_SERVER_INTEGRITY_INTEGRITY_H
#define CAIRN_SERVER_INTEGRITY_INTEGRITY_H

#include "base/err.h"
#include "engine/set/maintain/repair.h"

struct integrity;
struct node;

/* Adds the section `integrity` to INFO. The thread starts when there is work for it. */
struct integrity *integrity_new(struct node *n);
void integrity_free(struct integrity *i); /* store and log are still open; accepts NULL */

/* After the last write: removes damaged and lost segments from the log. It fails if files that the next start needs are gone. */
enum err integrity_before_close(struct node *n) WARN_UNUSED;

/* Whether a file of the store or of the log is damaged now. */
bool integrity_is_damaged(struct node *n);

/* Both return at once. False: a scrub is running already; none is running. */
bool integrity_scrub_start(struct integrity *i);
bool integrity_scrub_cancel(struct integrity *i);

/* set_repair, or without `repair` set_unreadable_keys. ERR_BUSY: another one is running. */
enum err integrity_salvage(struct integrity *i, bool repair, struct repair_figures *out, repair_each *each, void *context) WARN_UNUSED;

#endif
