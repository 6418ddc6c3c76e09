/*
 * replica_lag.c - see replica_lag.h.
 */
#include "server/replication/replica/replica_lag.h"

bool replica_lag_update(struct replica_lag *lag, lsn_t own_end, msec_t now_ms)
{
    if (own_end >= lag->master_end) {
        lag->has_caught_up = true;
        lag->goal = 0;
    } else if (own_end >= lag->goal) {
        lag->has_caught_up |= lag->goal != 0 && now_ms - lag->goal_ms <= REPLICA_LAG_MAX_MS / 2;
        lag->goal = lag->master_end;
        lag->goal_ms = now_ms;
    } else if (now_ms - lag->goal_ms > REPLICA_LAG_MAX_MS) {
        lag->has_caught_up = false;
    }
    return lag->has_caught_up;
}
