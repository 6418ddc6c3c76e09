/*
 * region_state.h - the state of regions, c->region. The generation and each node's region are in the model.
 */
#ifndef CAIRN_CLUSTER_REGION_REGION_STATE_H
#define CAIRN_CLUSTER_REGION_REGION_STATE_H

#include "cluster/bus/bus_state.h"
#include "cluster/region/activation.h"
#include "cluster/region/region.h"

/* On the wire: never renumber. */
enum region_message_kind {
    REGION_MESSAGE_ACTIVATION = 1,
    REGION_MESSAGE_HOLDINGS = 2,
    REGION_MESSAGE_PROMOTION = 3,
    REGION_MESSAGE_REMOVALS = 4,
    REGION_MESSAGE_REFUSAL = 5,
};

/* See removal.c. */
struct removal {
    char id[CLUSTER_ID_SIZE + 1];
    uint64_t version;
    msec_t learned_at; /* 0: before the start */
    bool has_met;      /* since then, the node has been told to MEET this one */
};

struct removals {
    struct removal *entries; /* owned */
    size_t count, capacity;
    uint64_t changes; /* since the start */
};

/* Of a standby that a group's list lacks. In nodes.conf: never renumber. */
enum standby_fate { STANDBY_UNDECIDED, STANDBY_KEPT, STANDBY_PROMOTED };

/* A group's standby that has not been removed on request (cluster/group/expected_standby.h). The first two fields are in nodes.conf. */
struct expected_standby {
    bool exists;
    char name[CLUSTER_REGION_SIZE]; /* "" if it is not known */
    bool is_listed;
    unsigned spent_sets;   /* group_config.live_sets when no request to remove the standby was last pending */
    bool has_unknown_node; /* the list has a standby node that is not in the table */
};

struct region_state {
    struct holdings_state *holdings; /* owned */

    unsigned bugs;
    struct activation activation;      /* of c->generation */
    msec_t committed_at;               /* on this node's clock; 0: long ago, or before this process started */
    msec_t entered_at;                 /* when this node adopted it; 0: before this process started */
    bool offer_due, greeting_due;      /* at the end of the step, all nodes get the activation and a PING */
    bool displaced;                    /* this node has data of an older generation, and no master in this one yet */
    msec_t move_at;                    /* when it changes shards; 0: no move is due */
    char move_to[CLUSTER_ID_SIZE + 1]; /* the master that it then follows */
    struct region_status reported;     /* to the driver */
    bool pinned;                       /* a promotion or switchover relies on this node keeping its region and its shard */

    struct removals removals;
    bool may_have_removed_standby; /* nodes.conf says so, or is from a version that did not note it */
    msec_t refused_at, warned_at;  /* when a promotion of removed nodes was last heard, and last logged */
    struct buf deferred;           /* the message of an activation that this node cannot judge yet */
    struct codec_header deferred_header;
    enum adoption_state adoption; /* never ADOPTION_PENDING, which follows from `deferred` */
    bool joined_empty;            /* this node of a group had no earlier generation; in nodes.conf while it is provisional */
    bool standby_is_unlisted;     /* a group's list lacks the standby, which is still a member (cluster/group/unlisted_standby.h) */
    bool standby_is_dormant;      /* and that standby has fallen silent */
    enum standby_fate standby_fate;
    struct expected_standby expected;

    struct promotion_state *promotion; /* owned */
};

/* The name of the active region; "" in generation 0. */
static inline const char *region_active(const struct cluster *c)
{
    return c->region->activation.region;
}

static inline bool region_awaits_list(const struct cluster *c)
{
    return c->region->standby_fate == STANDBY_PROMOTED;
}

static inline bool region_is_disowned(const struct cluster *c)
{
    return c->region->adoption == ADOPTION_DISOWNED;
}

/* Whether this node cannot tell which region is active. It serves nothing meanwhile. */
static inline bool region_is_undecided(const struct cluster *c)
{
    return c->region->deferred.size > 0 || region_awaits_list(c) || c->region->adoption != ADOPTION_FINAL;
}

static inline bool region_has_bug(const struct cluster *c, unsigned bug)
{
    return (c->region->bugs & bug) != 0;
}

#endif
