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
};

/* This node's reasons not to be a master. See stepdown.h. */
struct stepdown {
    uint64_t copy_id;       /* as nodes.conf has it; 0: none */
    uint64_t found_copy_id; /* of the data in place */
    bool found_other_copy;
    bool lost, damaged, leaving;
    msec_t ask_at;    /* the next request to a replica */
    unsigned asked;   /* requests so far */
    msec_t all_up_at; /* lost: since when every replica answers; 0: not all do */
};

struct failover_state {
    /* Votes are durable before any message tells of them. */
    uint64_t last_vote_epoch;
    uint64_t lost_since; /* this node has won no election that it began in this epoch or a later one; 0: it has begun none since it won */
    struct ballot ballots[BALLOTS_MAX];
    unsigned ballot_count;

    struct own_election election;
    struct manual manual;
    struct stepdown stepdown;
    bool changed_shard; /* this replica has come from another shard, and has no copy of its new one yet */
    uint64_t failovers; /* that this node has won */

    msec_t ok_from;       /* a master that was started again is not ok before; 0: not computed yet */
    msec_t minority_time; /* when this node last saw itself in a minority */
    msec_t new_until;     /* nobody can have replaced this node before: state.c */
};

/* The offset that peers are told: a replica whose data is not whole, or is damaged, has none. */
static inline uint64_t cluster_my_offset(const struct cluster *c)
{
    return c->myself->master == NULL || (c->repl_whole && !c->failover->stepdown.damaged) ? c->repl_offset : 0;
}

#endif
