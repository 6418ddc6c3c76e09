/*
 * sync_backoff.h - keeps a replica out of the in-sync set if it is late again and again (docs/internals/sync-replication.md, rule 9).
 *
 * Each drop of a late replica stalls the clients for sync-replica-timeout, so all durations are multiples of that timeout. The first drop
 * has no consequence. The second keeps the replica out for four timeouts, and each further one doubles that.
 *
 * Pure: times are arguments, in microseconds. A zeroed struct remembers nothing.
 */
#ifndef CAIRN_SERVER_REPLICATION_SYNC_SYNC_BACKOFF_H
#define CAIRN_SERVER_REPLICATION_SYNC_SYNC_BACKOFF_H

#include "cluster/sync/sync.h"

enum {
    SYNC_BACKOFF_TIMEOUTS_MAX = 64, /* the longest backoff; as long a time after its end, the replica's drops are forgotten */
    SYNC_BACKOFF_REPLICAS_MAX = 16, /* a further replica replaces the one whose backoff ends first */
};

struct sync_backoff {
    struct sync_backoff_entry {
        struct sync_member member;
        unsigned next_timeouts; /* the length of its next backoff */
        int64_t until_us;
    } list[SYNC_BACKOFF_REPLICAS_MAX];
};

void sync_backoff_note_drop(struct sync_backoff *b, const struct sync_member *member, int64_t now_us, int64_t timeout_us);

/* The replica may not join before this time. 0 if it has no history. */
int64_t sync_backoff_until_us(const struct sync_backoff *b, const struct sync_member *member);

/* Lets all replicas join now, because the shard needs them. Their drops are still remembered. */
void sync_backoff_end(struct sync_backoff *b, int64_t now_us);

#endif
