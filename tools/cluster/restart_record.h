/*
 * restart_record.h - a file that lets an interrupted restart continue. It lists the nodes for which the command has run.
 */
#ifndef CAIRN_TOOLS_CLUSTER_RESTART_RECORD_H
#define CAIRN_TOOLS_CLUSTER_RESTART_RECORD_H

#include "cluster/admin/census.h"
#include "tools/cluster/arguments.h"

#include <limits.h>

struct restart_record {
    char path[PATH_MAX];
    int fd; /* it holds the lock; -1 if the record is only in memory */
    struct buf text;
    bool continues; /* an earlier run has written it */
};

/* Continues the record of the same command on the same cluster, or begins one. ERR_BUSY: another run has it. Close it in any case. */
enum err restart_record_open(struct restart_record *r, const struct arguments *a, const struct census *c) WARN_UNUSED;

/* Deletes the file if the restart is complete. */
void restart_record_close(struct restart_record *r, bool is_complete);

/* Notes the node's process just before the command runs for it. A failure of the command cancels that note. */
void restart_record_note_start(struct restart_record *r, const struct census_node *n);
void restart_record_note_failure(struct restart_record *r, const struct census_node *n);

/* A node is due until it has a new process after the command. A restart for another reason has not installed anything. */
bool restart_record_is_due(const struct restart_record *r, const struct census_node *n);
bool restart_record_was_master(const struct restart_record *r, const struct census_node *n);

#endif
