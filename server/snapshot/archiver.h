/*
 * archiver.h - a master adds its log to a repository of cairn-snapshot, so that a restore may end at any moment.
 *
 * Nobody waits for the repository: a thread reads the log behind the writers, and the log is kept for it up to `archive-lag-max`. Beyond
 * that, and on a disk that is nearly full, the log goes its way, and the archive has a gap until the next backup.
 */
#ifndef CAIRN_SERVER_SNAPSHOT_ARCHIVER_H
#define CAIRN_SERVER_SNAPSHOT_ARCHIVER_H

#include "base/types.h"

struct archiver;
struct node;

/* Adds the section `archive` to INFO. The thread starts with the first `archive-repository`. */
struct archiver *archiver_new(struct node *n);
/*
 * At a clean stop, when no client is left: archives the end of the log, also if the node has just handed over to a replica. Waits at most
 * timeout_ms, and logs a failure.
 */
void archiver_finish(struct archiver *a, msec_t timeout_ms);
void archiver_free(struct archiver *a); /* the log is still open; accepts NULL */

#endif
