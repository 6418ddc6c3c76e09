/*
 * running.h - asks an owner's running nodes whether they have gone on without this repository.
 *
 * An archive that has stopped looks the same whether all machines are lost or a master runs on without archiving. Only the nodes can tell
 * the two apart. What they say is added to the catalog, and the verdict decides.
 *
 * (1) Unless an archive is overdue, only a standby region is asked. It may have been promoted while the other one goes on archiving.
 * (2) A node counts only if its replication history continues the owner's.
 * (3) A standby that is running and cannot be asked counts as promoted from when the active region lost contact with it, or was lost.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_RUNNING_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_RUNNING_H

#include "persistence/timeline/catalog.h"
#include "tools/cli/link_options.h"

struct running_access {
    const struct link_options *link; /* for TLS; may be NULL */
    bool logs_in;                    /* at that node, which the operator has named, and at the masters of its cluster or group */
    bool is_target;                  /* that node is to get the restored keys, so it need not be one of the owner's */
    bool accepts_backups;            /* an operator may have chosen backups without an archive; a restore still lacks the later writes */
};

/*
 * Sets `running_at` of the owner's histories and its `unrecorded`, and warns of each overdue archive that remains
 * unexplained. It takes up to 10 s a region.
 */
void running_ask(struct catalog *c, size_t owner, struct running_access access);

/* Asks only whether a standby has been promoted, which is all that matters for a moment before the end. */
void running_ask_standby(struct catalog *c, size_t owner, struct running_access access, msec_t until_ms);

#endif
