/*
 * settings.h - the directives that a node had at the time of a backup, as far as its guarantees depend on them, and how current it was.
 *
 * They are a file of the backup, which is not restored. Backups of earlier versions lack it. Unknown lines are ignored.
 *
 *   sync-replication yes|no
 *   sync-min-copies <number>
 *   tls-cluster yes            only if it is on
 *   replica yes                these two only if the node was one
 *   cut-off yes|no             whether its link to the master was down
 *   last-frame <unix ms>       the time of the last frame of its log, if that is known
 *   unchanged-since <position> only if the log has nothing but marks, such as pings, from there on
 *   uncommitted yes            only if a failover may take back the end of the log
 *   shard-agreed <unix ms>     only if its shard or group has other nodes: since then, each has answered and had the same master; 0: not so
 *   group-id <40 hex>          these two only in a replica group
 *   group-name <name>
 *   generation <number>        these two only in an active region
 *   generation-since <unix ms>
 *   generation-confirmed <unix ms>     if it is known: struct archive_generation
 *   standby removed            only if the node was a master whose region had removed its standby, and had no other
 *   region <name>              only if the node has one
 *   neighbour <host:port>      for its master and for each connected replica
 *   standby-node <host:port>   for each standby node of its cluster or group; `standby-node-tls` has the TLS port
 *   standby-heard <unix ms>    after the lines of such a node, only if it is not answering: when it last did; 0: never
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_SETTINGS_H
#define CAIRN_PERSISTENCE_TIMELINE_SETTINGS_H

#include "base/slice.h"
#include "persistence/archive_notes.h"

#define SETTINGS_PATH "log/settings"

enum { SETTINGS_GROUP_ID_SIZE = 41, SETTINGS_GROUP_NAME_SIZE = 65, SETTINGS_REGION_SIZE = 27 };

/* Zeroed: the backup does not record them. */
struct settings {
    bool known, synchronous, is_replica, is_cut_off;
    bool is_uncommitted, ends_with_marks, has_tls_bus, has_removed_standby;
    bool misses_peer; /* shard-agreed is 0 */
    uint64_t min_copies;
    lsn_t unchanged_since; /* if ends_with_marks */
    msec_t last_frame_ms, shard_agreed_ms;
    struct archive_generation generation;
    char group_id[SETTINGS_GROUP_ID_SIZE], group_name[SETTINGS_GROUP_NAME_SIZE]; /* "": not in a group */
    char region[SETTINGS_REGION_SIZE];                                           /* "": none, or not recorded */
};

struct settings settings_parse(struct slice text);

bool settings_have_neighbour(struct slice text, const char *address);

#endif
