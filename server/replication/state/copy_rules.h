/*
 * copy_rules.h - decides what a node may do with its copy of the data: serve it, lead with it, follow a peer, or give it up.
 *
 * (1) A replica follows only the node that it means. An address is not an identity.
 * (2) A replica keeps what its master has lost, until an operator chooses between the two.
 * (3) Data that lacks a change is not served, and leads only if an operator accepts that.
 *
 * The function is pure, so the server and the simulator share it. repl_copy_state.c and repl_peer.c collect the facts, and
 * docs/internals/replication.md explains the rules. In a synchronous shard, the rules of the in-sync set apply in addition.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_COPY_RULES_H
#define CAIRN_SERVER_REPLICATION_STATE_COPY_RULES_H

enum copy_setup { COPY_STANDALONE, COPY_CLUSTER, COPY_SYNC_SHARD, COPY_SETUPS };

enum copy_phase {
    COPY_MASTER,
    COPY_MASTER_LOST, /* a cluster master that has lost data, and waits for a replica to take over */
    COPY_UNCONFIRMED, /* a replica that has not streamed since its start, a change of its master, or an interrupted full sync */
    COPY_REPLACING,   /* a replica during a full sync or a rewind */
    COPY_CONFIRMED,   /* a replica whose data its master has accepted */
    COPY_PHASES
};

/* Where a replica's data came from. */
enum copy_source {
    COPY_FROM_ELSEWHERE, /* it has none, or has been sent to another master, whose data may replace it */
    COPY_FROM_SHARD,     /* from an earlier master of the same shard, which may be this node itself */
    COPY_FROM_MASTER,
    COPY_SOURCES
};

enum copy_damage { COPY_INTACT, COPY_DAMAGED, COPY_DAMAGE_SKIPPED_CHANGE, COPY_DAMAGES };

struct copy_state {
    enum copy_setup setup;
    enum copy_phase phase;
    enum copy_source source;
    enum copy_damage damage;
    bool has_keys;
    bool lacks_change;
    bool master_has_failed;    /* as the cluster sees it */
    bool skips_unapplied;      /* replica-skip-unapplied */
    bool follows_empty_master; /* replica-follow-empty-master */
};

enum copy_match { COPY_MATCH_UNKNOWN, COPY_MATCH_SAME, COPY_MATCH_OTHER, COPY_MATCHES };

enum copy_history {
    COPY_HISTORY_UNKNOWN, /* the peer refuses INFO */
    COPY_HISTORY_SHARED,
    COPY_HISTORY_SHORTENED, /* it is shared, but the peer has lost synced writes that this node has */
    COPY_HISTORY_RESTORED,  /* it is shared, but the peer was restored from a backup that ends before this node's log */
    COPY_HISTORY_UNRELATED,
    COPY_HISTORIES
};

/* What a Cairn node of a cluster says about its last loss of data. */
enum copy_loss {
    COPY_LOSS_NONE,
    COPY_LOSS_PENDING,   /* it waits for a replica to take over */
    COPY_LOSS_UNSETTLED, /* it has gone on, because it knew of no better copy */
    COPY_LOSS_ACCEPTED,  /* an operator has given up the missing data */
    COPY_LOSSES
};

/* The server that answers at the master's address. */
struct copy_peer {
    enum copy_match node;      /* its node id, compared with the master's; only in a cluster */
    enum copy_match directory; /* its data directory, compared with the one that this node's data came from */
    enum copy_history history;
    enum copy_loss loss;
    bool is_empty; /* it has no keys, or had none when this node first met its history */
    bool started_empty;
    bool is_damaged;
};

enum copy_lead { COPY_LEAD_NEVER, COPY_LEAD_BY_OPERATOR, COPY_LEAD_YES };

enum copy_follow {
    COPY_FOLLOW,
    COPY_REFUSE_UNIDENTIFIED,
    COPY_REFUSE_OTHER_NODE,
    COPY_REFUSE_OTHER_SERVER,
    COPY_REFUSE_PENDING_LOSS,
    COPY_REFUSE_EMPTY,
    COPY_REFUSE_SHORTENED,
    COPY_REFUSE_RESTORED,
};

struct copy_verdict {
    bool may_serve;   /* commands that need the data */
    bool is_complete; /* the data counts as a complete copy of the shard's */
    enum copy_lead lead;
    enum copy_follow follow;
    bool may_discard; /* a full sync or a rewind from the peer may replace the data */
    bool keeps_data;  /* the peer is refused, and this node has data that the peer lacks */
};

/* peer is NULL if nobody has answered at the present master's address. */
struct copy_verdict copy_decide(const struct copy_state *own, const struct copy_peer *peer);

#endif
