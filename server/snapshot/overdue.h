/*
 * overdue.h - tells the repository of another master of the cluster that serves its slots and no longer archives there.
 *
 * In the repository, such a shard looks like a lost one, whose archive ends with its latest writes. The other masters know whether it is
 * down, and record beside its run that it is not.
 *
 * (1) Only this node's steady clock decides, so the masters' clocks need not agree.
 * (2) A master gets more time than the cluster needs to mark it as failed, so nothing is recorded for a lost shard.
 * (3) Its next round voids the record.
 * Threads: the audit's.
 */
#ifndef CAIRN_SERVER_SNAPSHOT_OVERDUE_H
#define CAIRN_SERVER_SNAPSHOT_OVERDUE_H

#include "persistence/timeline/catalog.h"

struct node;
struct overdue_run;

/* The runs that the other masters were writing at the last audit. Zeroed: none. */
struct overdue_watch {
    struct overdue_run *runs;
    size_t count;
};

void overdue_fini(struct overdue_watch *w); /* leaves it empty */

/* Reads the texts of the runs that are due, in the log folder `dir`. Returns whether a run has stopped or gone on, which needs an audit. */
bool overdue_look(struct overdue_watch *w, struct node *n, struct vfs *vfs, const char *dir);

/* For a master with this history: records the stopped runs, in the repository and in the catalog, and watches the catalog's runs. */
enum err overdue_record(struct overdue_watch *w, struct node *n, struct catalog *c, const char *replid) WARN_UNUSED;

/* For a master that has lost its data and serves nothing, which its peers cannot see: says beside its last run that it is waiting. */
enum err overdue_excuse(struct node *n, struct vfs *vfs, const char *dir) WARN_UNUSED;

#endif
