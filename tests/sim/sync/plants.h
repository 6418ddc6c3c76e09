/*
 * plants.h - the broken rules of synchronous replication that the simulator must find. They have the names that the model gives them.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_PLANTS_H
#define CAIRN_TESTS_SIM_SYNC_PLANTS_H

/* Bugs in the simulated server. Those in the core are SYNC_BUG_* of cluster/sync/sync.h. */
enum server_bug {
    SERVER_BUG_NONE,
    SERVER_BUG_MODE_OFF, /* no bug: asynchronous replication, held to the guarantees of synchronous replication */
    SERVER_BUG_REPLICA_UNSYNCED,
    SERVER_BUG_MASTER_UNSYNCED,
    SERVER_BUG_ANY_REPLICA,
    SERVER_BUG_ACK_ANY_TERM,
    SERVER_BUG_READ_UNHELD,
    SERVER_BUG_REPLICA_UNHELD,
    SERVER_BUG_NO_LEASE,
    SERVER_BUG_HELD_KEPT,
    SERVER_BUG_JOIN_BEHIND,
    SERVER_BUG_JOIN_AT_COMMIT,

    /* Only with --clones. */
    SERVER_BUG_COPY_UNANNOUNCED, /* a replica keeps its link when it takes a new copy id */
    SERVER_BUG_OLD_LINK_KEPT,    /* a master keeps a link whose member has announced itself on another */

    /* Only with --moving. */
    SERVER_BUG_FINISH_EARLY,
    SERVER_BUG_LEAVING_READS,
    SERVER_BUG_TAKE_BACK,
    SERVER_BUG_QUERY_NOT_BINDING,
    SERVER_BUG_DONE_EARLY,
    SERVER_BUG_SLOTS_BY_MAP,
};

struct plant {
    const char *name;
    unsigned group_bugs; /* GROUP_BUG_*; only with --group */
    enum server_bug server_bug;
    unsigned core_bugs;
    unsigned region_bugs;   /* REGION_BUG_* and HOLDER_BUG_*; only with --regions */
    unsigned identity_bugs; /* IDENTITY_BUG_*; only with --clones */
    unsigned cluster_bugs;  /* CLUSTER_BUG_*; only with --sick */
};

/* NULL if there is no such plant. */
const struct plant *plant_named(const char *name);

#endif
