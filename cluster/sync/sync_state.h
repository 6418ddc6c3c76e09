/*
 * sync_state.h - the core's state of synchronous replication, c->sync->
 */
#ifndef CAIRN_CLUSTER_SYNC_SYNC_STATE_H
#define CAIRN_CLUSTER_SYNC_SYNC_STATE_H

#include "cluster/model/node.h"
#include "cluster/sync/sync.h"

/* What this node has accepted for one set. Promise and record are in nodes.conf. */
struct sync_entry {
    uint64_t promise; /* never below record.term */
    struct sync_record record;
    char promised_to[SYNC_ID_SIZE + 1]; /* the candidate that may ask for `promise` again; "": none */
    msec_t known_at;                    /* when a node of the shard was last in the table */
};

struct round {
    uint64_t id; /* 0: none is under way */
    bool store;
    bool to_voters;
    msec_t began;
};

enum term_phase { TERM_NONE, TERM_STANDING, TERM_HELD };

/* This node's candidacy or reign. A restart forgets it. See term.c. */
struct own_term {
    enum term_phase phase;
    uint64_t number;
    struct sync_record basis; /* the record that it stands with, or has last proposed */
    msec_t refused_at;        /* standing: when a witness first refused; 0: none has */
    msec_t retry_at;          /* no candidacy before this time */
    msec_t yield_until;       /* another node is taking over: no candidacy before this time, unless an operator asks */
    bool reset;               /* SYNCSET RESET is waiting for the lease */
    bool turned_off;          /* the last term that this node held has ended with a stored record that is marked off */

    /* The leases that this node has granted. */
    uint64_t lease_promise; /* from the driver's last report */
    msec_t lease_end;
    char lease_to[SYNC_ID_SIZE + 1];
    msec_t old_lease_end; /* of those from before the start */
};

/* What the master of a term knows and plans. It is cleared when the term ends. See roster.c. */
struct roster {
    struct sync_record stored; /* term 0: nothing is stored in this term yet */
    struct sync_member joining[SYNC_MEMBERS_MAX], lagging[SYNC_MEMBERS_MAX];
    unsigned joining_count, lagging_count;
    msec_t drop_since; /* when a drop became due; 0: none is */
    msec_t steer_at;   /* when the witnesses are looked at again */
    bool turn_off;
    bool contested, confirming; /* a rival claims the shard's slots; the proposed record is newer than that news */
    uint64_t rival_epoch;
};

struct sync_core {
    unsigned bugs; /* SYNC_BUG_* */
    uint64_t salt; /* turns the data's copy id into the member's; in nodes.conf */

    struct sync_entry **entries;
    size_t entry_count;
    struct sync_entry *own; /* of this node's shard; NULL: none */
    msec_t own_since;

    struct own_term term;
    struct roster roster;
    struct round rounds[ROUND_KINDS];
    uint64_t last_round;
    bool send_due; /* requests may be due at the end of this step */

    msec_t usurped_since;  /* replica: since when its master is no member; 0: it is one */
    msec_t orphaned_since; /* replica: since when most voters hold its master as gone; 0: they do not */
    msec_t deposed_since;  /* master: since when it is no member; 0: it is one */
    msec_t ask_at;         /* then: when it next asks a member to take over */
    unsigned asked;        /* and the place in the record of the member that it asked last */

    struct ledger_state *ledger; /* owned; NULL until the shard has been synchronous: ledger_rules.h */

    uint64_t members_dropped;
    struct sync_view said; /* the last view */
    bool view_due;         /* the view must be looked at before the next SEND */
    bool view_said;        /* there has been one */
};

#endif
