/*
 * plan.h - the next safe step from an inventory towards a goal (docs/internals/planner.md).
 *
 * The planner is pure and remembers nothing. A caller takes an inventory, asks for a step, carries it out, and begins again.
 */
#ifndef CAIRN_CLUSTER_PLAN_PLAN_H
#define CAIRN_CLUSTER_PLAN_PLAN_H

#include "cluster/plan/inventory.h"

enum { PLAN_COPIES_MAX = RISK_LIST_MAX, PLAN_TEXT_SIZE = 1024 };

#define PLAN_NEVER INT64_MAX

enum plan_job {
    PLAN_JOB_CHANGE,    /* add, remove or replace the nodes that the goal names */
    PLAN_JOB_CREATE,    /* the same, and slots without an owner are assigned */
    PLAN_JOB_REPAIR,    /* every empty member is a spare, and nodes that are gone are replaced */
    PLAN_JOB_REBALANCE, /* only move slots, among all masters including the empty ones */
    PLAN_JOB_RESTART,   /* only fail over and restart */
};

enum plan_balance {
    PLAN_BALANCE_LOAD,  /* by bytes and slots together; a small imbalance is left alone */
    PLAN_BALANCE_SLOTS, /* exactly by the number of slots */
};

/* What the goal wants of one node. */
struct plan_wish {
    bool joins;         /* it is to become a member and get a role; keep this set after it has joined */
    bool leaves;        /* it is to be removed, whether it is up or not */
    bool restarts;      /* it has yet to be restarted */
    bool has_restarted; /* by this job, which therefore waits for it even if it is a standby node */
    bool was_emptied;   /* this job has moved its shard's last slots away, so it follows another shard only until it leaves */
    size_t shard_of;    /* a joining node is to hold a copy of this node's shard; INVENTORY_NONE lets the planner choose */
    double weight;      /* of a master's share of the slots */
};

/* To replace a node, let it leave, and let its successor join with `shard_of` naming it. */
struct plan_goal {
    enum plan_job job;
    enum plan_balance balance;
    unsigned copies;          /* of each shard, with its master; 0 stands for what most shards have, and for 2 in a new cluster */
    unsigned shards;          /* 0: enough free nodes become a shard, and a shard whose nodes all leave is dissolved */
    unsigned spares;          /* with `shards` 0, so many free nodes are kept out of new shards */
    msec_t replace_after_ms;  /* a repair replaces a failed node after this time, or PLAN_NEVER */
    bool accepts_risk;        /* allow a step that stops a shard for a while or leaves fewer copies or zones, but never the loss of data */
    struct plan_wish *wishes; /* one for each node of the inventory */
};

enum plan_kind {
    PLAN_DONE,
    PLAN_WAIT,      /* no step is safe now, but that can change by itself; `node` is the one waited for, if any */
    PLAN_REFUSED,   /* the goal cannot be reached safely until an operator changes something */
    PLAN_JOIN,      /* the empty `node` gets the users, functions and settings of the member `other`, and meets it */
    PLAN_ASSIGN,    /* the targets of `moves` take slots that have no owner */
    PLAN_REPLICATE, /* `node`, which has no slots, becomes a replica of `other` */
    PLAN_FAILOVER,  /* the replica `node` takes over from its master `other` in a planned failover */
    PLAN_MOVE,      /* the slots of `moves` migrate, in any order or at once */
    PLAN_REMOVE,    /* `node`, which has no slots, is reset if it is up, and all members forget it */
    PLAN_RESTART,   /* `node` is restarted */
};

struct plan_move {
    size_t source, target; /* PLAN_ASSIGN has no source */
    slot_t *slots;         /* in ascending order */
    unsigned slot_count;
    uint64_t bytes;
};

struct plan_step {
    enum plan_kind kind;
    size_t node, other;
    /*
     * PLAN_REPLICATE and PLAN_REMOVE delete what the node holds, so they are conditional. If `former_master` is INVENTORY_NONE, the node
     * must still be without slots. Otherwise it must still be a replica of that master, which must still have `copies_left` complete
     * copies without it, including the master's own. If that number is 0, the master must still be without slots.
     */
    size_t former_master;
    unsigned copies_left;
    struct plan_move *moves;
    size_t move_count;
    uint64_t bytes;            /* that the step copies, or that a wait is for */
    char text[PLAN_TEXT_SIZE]; /* the step or the reason, in complete sentences on one line */
};

/* The goal starts without wishes, with weights of 1, and with PLAN_NEVER. */
void plan_goal_init(struct plan_goal *goal, enum plan_job job, const struct inventory *inventory);
void plan_goal_copy(const struct plan_goal *from, const struct inventory *inventory, struct plan_goal *to);
void plan_goal_fini(struct plan_goal *goal);

/* The caller finishes the step, whatever its kind. */
void plan_next(const struct inventory *inventory, const struct plan_goal *goal, struct plan_step *step);
void plan_step_fini(struct plan_step *step);

static inline bool plan_step_is_action(const struct plan_step *step)
{
    return step->kind >= PLAN_JOIN;
}

/* One word in lower case, such as "replicate". */
const char *plan_kind_name(enum plan_kind kind);

/* The number of copies that `copies` 0 stands for. A caller that takes several steps should put it into its goal at the start. */
unsigned plan_usual_copies(const struct inventory *inventory, const struct plan_goal *goal);

/* Sets `was_emptied` for a step that is about to be taken. A caller that takes several steps should keep that in its goal. */
void plan_note_emptied(const struct inventory *inventory, struct plan_goal *goal, const struct plan_step *step);

/* Changes the inventory and the goal as if the step had succeeded and its full sync had ended. All indices stay valid. */
void plan_apply(struct inventory *inventory, struct plan_goal *goal, const struct plan_step *step);

/*
 * Plans to the end on copies, assuming that running full syncs end. It calls `visit`, which may be NULL, with each action and the
 * inventory before it. `last` receives the final PLAN_DONE, PLAN_WAIT or PLAN_REFUSED, and the bytes of all actions together.
 */
void plan_simulate(const struct inventory *inventory, const struct plan_goal *goal, struct plan_step *last, void *context,
                   void (*visit)(void *context, const struct inventory *before, const struct plan_step *step));

#endif
