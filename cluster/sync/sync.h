/*
 * sync.h - synchronous replication: what the core and its driver tell each other (docs/internals/sync-replication.md).
 *
 * The core decides who is a member and who holds the term. The driver moves the data: it acknowledges, commits, grants leases and holds
 * replies. The core speaks through one action, CLUSTER_SYNC. The driver speaks through CLUSTER_EVENT_SYNC and through three fields of
 * struct cluster_replication.
 */
#ifndef CAIRN_CLUSTER_SYNC_SYNC_H
#define CAIRN_CLUSTER_SYNC_SYNC_H

#include "cluster/model/syncset.h"

enum { SYNC_WAITS_MAX = 2 * SYNC_MEMBERS_MAX };

/*
 * CLUSTER_SYNC carries the whole view, at START and whenever a field changes. It comes after the PERSIST and the PROMOTE that it relies
 * on, and before any SEND, MAP or REPLICATE that relies on it. Before the driver obeys the next action:
 *
 * (1) If `promise` is above the term of the stream that this replica takes, it stops acknowledging and granting leases in that term.
 *     Whenever `promise` has risen, it sends CLUSTER_EVENT_REPLICATION right after the step: a candidate waits for that report.
 * (2) If `term` has changed, the old term is over: nothing more is committed or released in it, and its acknowledgements and leases are
 *     forgotten. (If `turned_off` is set, held replies may be released.) A master that may have lost the end of its log
 *     must have forked the log's history before it feeds a replica. Between two sets of a generation there is a view in SYNC_OFF.
 * (3) It commits and releases output only while `leading`, with acknowledgements and leases from all of `waits`.
 *
 * A member may be promoted although the driver does not call its data `whole`. It then abandons a full sync and keeps the data in place.
 * The driver never gives up data that it has acknowledged: a rewind or a full sync replaces the data in one durable step, by a snapshot
 * that is no older than the last acknowledgement.
 */
struct sync_view {
    enum sync_state state;     /* never SYNC_STOPPING */
    bool stopping;             /* SYNC_ON, but the mode is being turned off, and may have ended on another node */
    bool turned_off;           /* SYNC_OFF, because this master has completed that in its own term */
    struct sync_member self;   /* what this node announces. The copy id is derived from cluster_options.copy_id; the core renews it */
    uint64_t promise;          /* 0 without a record */
    struct sync_record record; /* the newest of this node's shard; term 0: none. In SYNC_OFF it may be a record marked off */
    bool member;               /* `self` is in `record` */
    bool standby;              /* this node is in the standby region: it grants no lease, and is sent only committed writes (rule 22) */
    bool standing;             /* it is asking for a term. A replica keeps its link, but does not open a new one meanwhile */

    /* On a master. */
    uint64_t term;      /* the term that it has won; 0: none */
    bool leading;       /* and a record of that term is stored: it may commit, and may give `record` to replicas */
    bool changing;      /* `record` is proposed and not yet stored */
    bool enough_copies; /* the stored record has at least sync-min-copies members */
    unsigned wait_count;
    struct sync_member waits[SYNC_WAITS_MAX]; /* the others in the stored and the proposed record, and replicas that are READY */

    unsigned witnesses_reachable; /* of record.witness_count, this node included */
    uint64_t members_dropped;     /* by this node, since its start */
};

/* Every event is answered in cluster_actions.reply, by OK or by an error. As always, the reply counts after the last action. */
enum sync_event_type {
    /*
     * On a master; member, promise. A replica has announced itself. A promise above the master's term ends that term. OK: answer with the
     * view's record (in SYNC_OFF there may be none). The error is "NOTERM ...": the replica tries again later.
     */
    SYNC_EVENT_ANNOUNCE,
    /*
     * On a master; member, term. The replica has acknowledged, in this term, a position that was the end of the log when the driver
     * started to wait for it. OK: it is in `waits` from this step on and will become a member, so the driver needs no wait of its own
     * any more. Error: it cannot join now; stop waiting for it and try again later. For a member, READY takes back a DROP that has not
     * been proposed yet.
     */
    SYNC_EVENT_READY,
    /*
     * On a master; member, term. It lags, has closed its link, or has not connected in this term. The request stands until it is carried
     * out, READY takes it back, or the term ends; repeating it does no harm. The driver waits for the member as long as it is in `waits`.
     * The core itself drops members that are FAIL, forgotten, or have announced another copy id.
     */
    SYNC_EVENT_DROP,
    /*
     * On a replica; member.node (the master that the link leads to), record. The master's answer to the announcement, or a later record on
     * the link. `record` is NULL if the master has none or does not know the command. While the view's state is not SYNC_OFF, the driver
     * takes no data from a new link without an OK. OK: what had to be saved is durable, and the stream's term is record->term. The
     * step may renew the copy id; if `self` is no longer what was announced, announce again. Error: close the link and try again later.
     */
    SYNC_EVENT_RECORD,
    /* CONFIG SET sync-replication no, whatever the value was. OK: there is nothing to end here, or the view is `stopping` now. */
    SYNC_EVENT_TURN_OFF,
    /* SYNCSET RESET. OK: when its last lease is over, this node is the master, the only member and the only witness of a new term. */
    SYNC_EVENT_RESET,
};

struct sync_event {
    enum sync_event_type type;
    struct sync_member member;
    uint64_t promise;
    uint64_t term;                    /* READY, DROP: the view's term that they belong to; events of another term get an error */
    const struct sync_record *record; /* borrowed during the step */
    bool force;                       /* RESET: even if this node has lost writes that another node may have */
};

/* Broken rules that the simulator must find (cluster_options.sync_bugs). Never set elsewhere. */
enum {
    SYNC_BUG_LEASE_IGNORED = 1 << 0,    /* a candidate does not wait for the end of its lease */
    SYNC_BUG_LEASE_FORGOTTEN = 1 << 1,  /* nor for a lease from before its start */
    SYNC_BUG_OUTSIDER_STANDS = 1 << 2,  /* a node that is no member stands */
    SYNC_BUG_OLD_RECORD_WINS = 1 << 3,  /* a witness promises to a candidate with an older record */
    SYNC_BUG_PROMISE_VOLATILE = 1 << 4, /* a restart forgets the promise */
    SYNC_BUG_STORE_OLD_TERM = 1 << 5,   /* a witness stores a record of a term below its promise */
    SYNC_BUG_FOLLOW_OLD_TERM = 1 << 6,  /* a replica follows a term below its promise */
    SYNC_BUG_NO_FIRST_RECORD = 1 << 7,  /* the winner leads before its first record is stored */
    SYNC_BUG_RESUME = 1 << 8,           /* a restarted master goes on in its old term */
    SYNC_BUG_DROP_EARLY = 1 << 9,       /* the master stops waiting for a member before the record is stored */
    SYNC_BUG_BELOW_MINIMUM = 1 << 10,   /* the set shrinks below sync-min-copies */
    SYNC_BUG_JOIN_LATE = 1 << 11,       /* the master waits for a new member only after the record is stored */
    SYNC_BUG_WITNESSES_JUMP = 1 << 12,  /* all witnesses are replaced in one change */
    SYNC_BUG_CHANGES_OVERLAP = 1 << 13, /* a change begins before the last one is stored */
    SYNC_BUG_WITNESS_FORGETS = 1 << 14, /* a node that leaves the witnesses forgets promise and record */
    SYNC_BUG_NO_COPY_ID = 1 << 15,      /* a node whose data is gone is still a member */
    SYNC_BUG_OFF_AT_ONCE = 1 << 16,     /* a record is marked off before one marked stopping is stored */
};

#endif
