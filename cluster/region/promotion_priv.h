/*
 * promotion_priv.h - the state of promotions and switchovers, c->region->promotion, and the functions that their files share.
 *
 * Comments cite the rules of docs/internals/regions.md as "rule A3".
 */
#ifndef CAIRN_CLUSTER_REGION_PROMOTION_PRIV_H
#define CAIRN_CLUSTER_REGION_PROMOTION_PRIV_H

#include "cluster/model/node.h"
#include "cluster/region/attempt_message.h"
#include "cluster/region/promotion.h"
#include "cluster/region/region_state.h"

enum {
    UNDECIDED_MAX = 8,
    GONE_AFTER_MS = 1500, /* a node that has been silent for so long counts as unreachable */
};

enum participant_stage { PARTICIPANT_IDLE, PARTICIPANT_PAUSED, PARTICIPANT_PREPARED, PARTICIPANT_YIELDED };

struct participant {
    /* These are in nodes.conf, where a paused node counts as idle. */
    enum participant_stage stage;
    struct attempt_id last;                     /* the last attempt that it joined */
    struct attempt_id undecided[UNDECIDED_MAX]; /* in the order of their generations. Only a standby node has more than one */
    size_t undecided_count;

    /* The request that is being carried out. */
    bool has_request;
    struct attempt_message request;
    link_t link; /* CLUSTER_LINK_NONE if this node is the coordinator */

    msec_t pause_end;
    msec_t held_at; /* when the driver was last told to hold writes; 0: they are not held */
    bool is_still;  /* the driver reports that the end of the log is final */
    bool has_final_offset;
    uint64_t final_offset;

    bool freeze_sent, is_frozen;
    msec_t deferred_at; /* when an activation was last put off */
};

/* What the coordinator knows about a node, which may be itself. */
struct attempt_peer {
    char id[CLUSTER_ID_SIZE + 1];
    bool is_standby;
    bool is_member;  /* it answered the last survey, and every later step needs it */
    bool is_awaited; /* it has not answered the present round */
    bool has_report;
    link_t asked_on;
    msec_t asked_at;
    uint64_t goal;     /* master: the offset that a copy must have reached */
    bool is_candidate; /* standby: it may become a master */
    struct attempt_report report;
};

struct attempt {
    uint64_t number;
    enum promotion_phase phase;
    bool is_switchover, is_plan, is_rehearsal, force;
    char region[CLUSTER_REGION_SIZE]; /* the one that is to become active */
    msec_t timeout_ms;

    struct attempt_id id;
    struct attempt_peer *peers; /* owned; peers[0] is this node */
    size_t peer_count;
    uint64_t round;
    msec_t round_began, deadline, goals_at;
    msec_t retry_at; /* when the survey is repeated; 0 while a round is under way */

    /* The result of the last round. */
    struct activation activation;
    unsigned missing_count;
    slot_t first_missing;
    char error[PROMOTION_TEXT_SIZE];
    struct buf plan;
};

struct promotion_state {
    struct participant participant;
    struct attempt attempt;
};

static inline struct participant *participant_of(const struct cluster *c)
{
    return &c->region->promotion->participant;
}

static inline struct attempt *attempt_of(const struct cluster *c)
{
    return &c->region->promotion->attempt;
}

static inline struct attempt_peer *attempt_find_peer(const struct attempt *a, const char *id)
{
    for (size_t i = 0; i < a->peer_count; i++)
        if (strcmp(a->peers[i].id, id) == 0)
            return &a->peers[i];
    return NULL;
}

/* ---- participant_report.c ---- */

/* For how long the node has left a PING or a connection unanswered. NULL stands for a forgotten node. */
msec_t participant_silence_of(const struct cluster *c, const struct node *n);

enum obstacle participant_obstacle(const struct cluster *c, const struct attempt_id *id);

/* Fills in everything but the obstacle. */
void participant_report(const struct cluster *c, const struct attempt_id *id, struct attempt_report *out);

/* ---- participant.c ---- */

bool participant_send(struct cluster *c, const struct link *l, const struct attempt_message *m, const struct attempt_report *report);
void participant_on_request(struct cluster *c, link_t link, const struct attempt_message *m);
void participant_on_query(struct cluster *c, const struct link *l, const struct attempt_id *id);
bool participant_is_bound(const struct cluster *c, const struct attempt_id *id);

/* The attempt will never be committed. participant_abandon also tells all nodes. */
void participant_leave(struct cluster *c, struct attempt_id id);
void participant_abandon(struct cluster *c, struct attempt_id id);

void participant_on_generation(struct cluster *c);
void participant_run(struct cluster *c, enum cluster_event_type type);
void participant_instruct_driver(struct cluster *c);
const char *participant_stage_name(enum participant_stage stage);

/* ---- attempt_plan.c ---- */

/* Computes the activation and the missing slots from the members' reports. */
void attempt_plan(struct cluster *c, struct attempt *a);

/* The members that will be in the shard, including its master. */
unsigned attempt_plan_copies(const struct attempt *a, const struct activation_shard *shard);

void attempt_plan_print(const struct cluster *c, const struct attempt *a, struct buf *out);

/* ---- attempt_check.c ---- */

enum attempt_verdict { ATTEMPT_GO, ATTEMPT_RETRY, ATTEMPT_REFUSE };

/* Plans, and judges the reports of a complete round. Unless the verdict is ATTEMPT_GO, a->error has the reason. */
enum attempt_verdict attempt_check(struct cluster *c, struct attempt *a);

bool attempt_has_majority(const struct attempt *a, bool of_standby);

/* Whether the active region has seen no member of a promotion at its present address. */
bool attempt_may_promote_clones(const struct attempt *a);

/* These two texts live until the next step. */
const char *attempt_name_node(struct cluster *c, const char *id);
const char *attempt_describe_obstacle(struct cluster *c, const struct attempt_peer *p);

/* ---- coordinator.c ---- */

void coordinator_begin(struct cluster *c, const struct promotion_event *command, const char *region);
void coordinator_on_report(struct cluster *c, const char *sender, uint64_t round, const struct attempt_report *report);
void coordinator_fail(struct cluster *c, const char *error);
void coordinator_on_generation(struct cluster *c);
void coordinator_run(struct cluster *c);

#endif
