/*
 * handover.h - what both sides of an atomic migration decide: whether slots may arrive, whether they may be claimed, and what the source
 * makes of silence. The jobs are the driver's (server/migration/move.h) and the simulator's; these decisions are the same in both.
 */
#ifndef CAIRN_CLUSTER_OWNERSHIP_HANDOVER_H
#define CAIRN_CLUSTER_OWNERSHIP_HANDOVER_H

#include "cluster/model/step.h"

/* A job as both sides name it; all of it borrowed. */
struct handover {
    const char *source, *target; /* ids */
    const slot_t *slots;
    size_t slot_count;
    bool synchronous; /* both shards are, and their ledgers decide the outcome (ledger_rules.h) */
};

/* Whose the job's slots are by this node's map. */
struct handover_owners {
    size_t mine, targets, others; /* others: or nobody's; a target that asks counts its own as mine */
    uint64_t epoch;               /* config epoch of mine */
    uint64_t current;             /* the cluster's */
};
struct handover_owners handover_owners(const struct cluster *core, const struct handover *h);

/* Whether all of them belong to the target, or to a successor of it. */
bool handover_has_arrived(const struct cluster *core, const struct handover *h);

/* ---- Target ---- */

enum handover_problem {
    HANDOVER_FINE,
    HANDOVER_NOT_ME,      /* another node is meant */
    HANDOVER_NO_MASTER,   /* this node is a replica */
    HANDOVER_NOT_SOURCES, /* by this node's map; it may learn better */
    HANDOVER_OPEN,        /* SETSLOT has opened the slot */
    HANDOVER_DROPPING,    /* keys of an earlier time are still there */
    HANDOVER_HAS_KEYS,    /* keys that nobody drops */
};

/* May the slots begin to arrive? Not FINE: *slot is the one it is about, if it is about one. */
enum handover_problem handover_may_arrive(const struct cluster *core, const struct handover *h, slot_t *slot);

/*
 * Whether a claim has to wait, for one of three reasons. Another claim is still open. An offer of this node awaits its answer
 * (epoch_is_held). Or this master has just started, and may not have heard yet that it was replaced: the epoch of a claim would give it
 * its old slots back.
 */
bool handover_is_early(const struct cluster *core);

/* Whether the second reason holds. Masters that move slots in a circle wait for each other then, until one withdraws its offer. */
bool handover_is_offering(const struct cluster *core);

/* The part of handover_may_claim that is about this node alone. */
bool handover_may_take_epoch(const struct cluster *core);

/*
 * May they be claimed now? Only while they are the source's and marked as arriving, and only by a master that a majority has heard lately:
 * the others' claim would win over writes that were taken here meanwhile. Nor while a vote of this node's own may make another one the
 * owner of what is here: a claim's epoch would win over it. Nor if the source may have taken them back since FINISH named source_epoch.
 * Nor if this node has voted to replace the source: it counts itself in the majority that settles the claim (claim.c, rule 3).
 */
bool handover_may_claim(const struct cluster *core, const struct handover *h, uint64_t source_epoch);

/*
 * Claims of either side take an epoch above which no election can have stayed: asked for by CLUSTER_EVENT_RESERVE (again, if others
 * have taken epochs since). above: as of the CLAIM.
 */
bool handover_reserved(const struct cluster *core, uint64_t above);

/* No claim of this node is open (claim.h): the next may be made, and writes to what was claimed let in. */
bool handover_is_settled(const struct cluster *core);

/* How many replicas of this node are up and could take over from it. A claim waits until so many have the keys. */
size_t handover_successors(const struct cluster *core);

/* Has the claim been made? The answer "no" binds: the driver gives the job up before it leaves. */
bool handover_claimed(const struct cluster *core, const struct handover *h);

/* ---- Source ---- */

/* May FINISH leave? Not while a vote of this node's own may make another one the owner (a failover by command). */
bool handover_may_finish(const struct cluster *core, const struct handover *h);

enum handover_verdict {
    HANDOVER_CLAIMED,     /* the target has them, or its successor has them all */
    HANDOVER_NOT_CLAIMED, /* and it will not */
    HANDOVER_UNKNOWN,     /* writes wait on */
    HANDOVER_TAKE_BACK,   /* the target stays away, and nobody heard of a claim: take back those that are mine, above handover_above() */
};

/*
 * FINISH has left and was not answered. `since` is kept for this: 0 at first, then when this node began to wait; it moves on as long as no
 * majority hears this node, because silence of a target tells something only while those who would have heard of its claim can speak.
 */
enum handover_verdict handover_judge(const struct cluster *core, const struct handover *h, msec_t *since);

/* Whether the target does not answer on the bus either, so that it is no use to wait for its answer to FINISH. */
bool handover_target_is_silent(const struct cluster *core, const struct handover *h);

enum handover_end {
    HANDOVER_SETTLED,   /* the target or its successor has the slots for good */
    HANDOVER_PENDING,   /* the claim is not known to be settled (departure.h) */
    HANDOVER_RETURNED,  /* this node has some of them again, or a replica that was elected in its place */
    HANDOVER_ELSEWHERE, /* a third shard has some of them */
};

/* What has become of a claim that this node has heard. shard: its own shard id at the time of the offer. */
enum handover_end handover_end_of(const struct cluster *core, const struct handover *h, const char *shard);

/* Still true when it is done? Behind handover_reserved. The new epoch would take back the slots of all offers, so all must be overdue. */
bool handover_may_take_back(const struct cluster *core, const struct handover *h);

/* Greater than any epoch that a claim which was not heard of can have, and in a later block (epoch.h). */
uint64_t handover_above(const struct handover_owners *o);

#endif
