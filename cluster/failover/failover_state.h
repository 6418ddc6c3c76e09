/*
 * failover_state.h - the state of votes, elections and planned failovers, c->failover.
 */
#ifndef CAIRN_CLUSTER_FAILOVER_FAILOVER_STATE_H
#define CAIRN_CLUSTER_FAILOVER_FAILOVER_STATE_H

#include "cluster/model/node.h"

enum {
    BALLOTS_MAX = 23,          /* as many as one vote can name */
    VOTE_PAUSE_FACTOR = 2,     /* x node timeout: between two votes to replace the same master */
    STARTUP_DELAY_MS = 2000,   /* a master that was started again does not turn ok before */
    REJOIN_DELAY_MIN_MS = 500, /* clamp of the node timeout after a minority */
    REJOIN_DELAY_MAX_MS = 5000,
};

/* A vote to replace a master, given here or heard of. See ballot.h. */
struct ballot {
    struct node *master;
    char candidate[CLUSTER_ID_SIZE + 1];
    uint64_t epoch; /* of the election */
    msec_t at;
    bool failed;   /* the master was held as FAIL: it is not a failover by command */
    uint64_t quit; /* the master said in this epoch that it is none any more; 0: it has not. Not kept by nodes.conf */
};

/* This node's own election; a restart forgets it, and with it the votes. See election.c. */
struct own_election {
    msec_t at;       /* when the request leaves or left; 0: none is planned */
    msec_t delay_ms; /* of the plan: it starts again while other shards have their turn */
    bool sent;
    uint64_t epoch;
    unsigned rank, votes;
    msec_t asked;                       /* first */
    msec_t ask_again, ask_interval_ms;  /* those who have not voted */
    msec_t answered;                    /* the last vote or denial of this round, or its start */
    bool contested;                     /* another shard's candidate has asked in this epoch, or a voter has denied its vote */
    unsigned retries;                   /* rounds of this plan that were given up early */
    msec_t retry_at;                    /* the next round does not start before */
    bool won;                           /* in a synchronous shard: it has the votes or needs none, and waits for the term */
    uint8_t reported_slots[SLOT_BYTES]; /* the slots that voters know as the master's (missed_claim.h) */
};

/* This master's attempt to regain its vote. See reelection.h. */
struct reelection {
    uint64_t doubted_epoch; /* of the abandoned ballot that was last reported */
    msec_t doubted_at;
    uint64_t epoch; /* in which it stands; 0: it does not */
    msec_t began, ask_at, retry_at;
};

/* This node's part in spreading the masters. See placement/spread.h. */
struct spread {
    struct spread_step {
        char replica[CLUSTER_ID_SIZE + 1]; /* to which this master plans to hand over; empty if there is none */
        msec_t since;
        uint64_t epoch, offset; /* the current epoch and this master's offset at that time */
    } step;
    msec_t retry_at;
    unsigned doublings;  /* of the wait after the next attempt */
    msec_t ready_since;  /* since when this replica could take over; 0: it cannot */
    msec_t pause_end;    /* of the pause for an operator; nodes.conf keeps it */
    msec_t moving_until; /* slots count as moving until then */
};

/* A manual failover, on either side. See manual.c. */
struct manual {
    msec_t end; /* 0: none */
    /* On the master. */
    struct node *replica;
    bool paused; /* no write is under way any more */
    /* On the replica. */
    link_t link;   /* on which the master was asked */
    unsigned skip; /* PONGs on it that answer what was said before that */
    msec_t hinted;
    bool target_known;
    uint64_t target; /* the master's offset at the pause */
    bool may_start;
    bool takeover; /* in a synchronous shard: it needs the term, but no votes */
    bool resigned; /* the sick master has fenced itself (resign.h) */
};

/* This node's reasons not to be a master. See stepdown.h. */
struct stepdown {
    uint64_t copy_id;       /* as nodes.conf has it; 0: none */
    uint64_t found_copy_id; /* of the data in place */
    bool found_other_copy;
    bool lost, leaving;
    msec_t ask_at;          /* the next request to a replica */
    unsigned asked;         /* requests so far */
    bool has_named_standby; /* it has logged that it waits because of a standby copy */
    msec_t all_up_at;       /* lost: since when every replica answers; 0: not all do */
};

/* The evidence for this node's health. The judgement is node_sickness(c->myself). See diagnosis.c. */
struct diagnosis {
    unsigned reported;       /* the driver's causes */
    msec_t proven_at;        /* when the driver's newest proof began; 0: there is none */
    msec_t started, changed; /* the start of this process, and the last change of the judgement or that start */
    msec_t unanswered_since; /* since when a majority is heard but does not answer; 0: that is not so */
    bool seen_crashing;      /* by a node of this shard */
    bool notes_due;
};

/* See port_check.c. A request is named by its time. */
struct port_check {
    msec_t asked, asked_all; /* the last request, and the last one that went to all observers */
    msec_t open_at;          /* the newest request that found the port open */
    msec_t failing_since;    /* the first one after it that failed; 0: none has */
    msec_t met;              /* when a new process of a peer was last heard */
    unsigned turn;
    unsigned dials; /* this node's checks of other nodes that are under way */
};

/* A sick master's attempt to hand over. See resign.c. */
struct resignation {
    char successor[CLUSTER_ID_SIZE + 1];
    msec_t first_offer;  /* since when it could have chosen a successor; 0: it cannot */
    msec_t force_at;     /* when the wait for a planned failover ends; 0: no attempt is under way */
    msec_t accepted;     /* the successor's offer, on that node's clock */
    msec_t fenced_until; /* 0: it is not fenced */
    msec_t fenced_at;
    bool may_tell; /* the successor of the acceptance */
    unsigned failures, failed_causes;
    uint64_t first_offset, last_offset; /* of its stream, at the first sign of the fault and at the last tick */
    uint64_t mark_bytes;                /* of marks for a standby region that last_offset does not include yet */
    unsigned busy_ticks;                /* in how many ticks the stream has grown since that sign */
};

/* The replica's side of it. */
struct succession {
    const struct node *master; /* may be followed only while it equals myself->master */
    msec_t since;              /* when it learned that this master is sick; 0: the master is not */
    unsigned causes;
    bool offers, has_offered;
    msec_t doubted;  /* when a proof was last overdue */
    uint64_t target; /* after the acceptance: the master's offset, */
    uint64_t offset; /* how far it has got, */
    msec_t advanced; /* and since when */
};

struct failover_state {
    /* Votes are durable before any message tells of them. */
    uint64_t last_vote_epoch;
    uint64_t lost_since; /* this node has won no election that it began in this epoch or a later one; 0: it has begun none since it won */
    uint64_t lost_first, lost_last; /* lost_since and the current epoch when it last left a shard in which it had lost; 0: never */
    struct ballot ballots[BALLOTS_MAX];
    unsigned ballot_count;

    struct own_election election;
    struct reelection reelection;
    struct spread spread;
    struct manual manual;
    struct stepdown stepdown;
    bool changed_shard; /* this replica has come from another shard, and has no copy of its new one yet */
    uint64_t failovers; /* that this node has won */

    struct diagnosis diagnosis;
    struct port_check port_check;
    struct resignation resignation;
    struct succession succession;
    msec_t penalty_ms; /* of this node's shard: see struct health_note */
    unsigned penalty_causes;
    uint64_t takeovers; /* the failovers that replaced a sick master */

    msec_t ok_from;       /* a master that was started again is not ok before; 0: not computed yet */
    msec_t minority_time; /* when this node last saw itself in a minority */
    msec_t new_until;     /* nobody can have replaced this node before: state.c */
};

static inline bool cluster_is_damaged(const struct cluster *c)
{
    return (node_sickness(c->myself) & HEALTH_DAMAGED) != 0;
}

/* The offset that peers are told: a replica whose data is not whole, or is damaged, has none. */
static inline uint64_t cluster_my_offset(const struct cluster *c)
{
    return c->myself->master == NULL || (c->repl_whole && !cluster_is_damaged(c)) ? c->repl_offset : 0;
}

#endif
