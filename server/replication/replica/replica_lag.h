/*
 * replica_lag.h - decides whether a replica has caught up with its master, from what it hears about the end of the master's log.
 *
 * A replica under load is always a little behind, so lag is measured in time: how long the replica takes to reach a position that it has
 * heard of. It has caught up when that took at most half of REPLICA_LAG_MAX_MS, and falls behind when it takes more than the whole.
 *
 * Pure. A zeroed struct belongs to a replica that has not caught up.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPLICA_REPLICA_LAG_H
#define CAIRN_SERVER_REPLICATION_REPLICA_REPLICA_LAG_H

#include "base/types.h"

enum { REPLICA_LAG_MAX_MS = 4000 }; /* a planned failover waits five seconds for its replica */

struct replica_lag {
    lsn_t master_end; /* the newest that it has heard of; the owner sets it */
    lsn_t goal;       /* an earlier master_end; 0: none is being timed */
    msec_t goal_ms;
    bool has_caught_up;
};

/* Call it after each change of master_end, and whenever the answer is needed. Returns whether the replica has caught up. */
bool replica_lag_update(struct replica_lag *lag, lsn_t own_end, msec_t now_ms);

#endif
