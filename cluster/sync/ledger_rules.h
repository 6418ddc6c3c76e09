/*
 * ledger_rules.h - how the core changes its shard's ledger, and how the ledger overrules the slot map (docs/internals/slot-migration.md).
 *
 * The driver of a master asks ledger_unsaved after every step and, before it obeys the step's actions, saves that text and appends it
 * to the log. When every member of the in-sync set has it, the driver reports LEDGER_COMMITTED. The driver of a replica passes what it
 * finds in the stream to ledger_load.
 */
#ifndef CAIRN_CLUSTER_SYNC_LEDGER_RULES_H
#define CAIRN_CLUSTER_SYNC_LEDGER_RULES_H

#include "cluster/model/ledger.h"
#include "cluster/model/step.h"
#include "cluster/ownership/handover.h"

/* ---- For the driver ---- */

enum ledger_op {
    LEDGER_BEGIN,     /* the shard is synchronous: a master without a ledger makes an empty one */
    LEDGER_END,       /* the shard is asynchronous: once no move is left, the map decides all slots again */
    LEDGER_COMMITTED, /* number: that version is committed */
    LEDGER_ARRIVE,    /* target, job: keys begin to arrive */
    LEDGER_CLAIM,     /* target, job: all keys are committed here, and the slots are this shard's */
    LEDGER_LEAVE,     /* source, job: FINISH is about to be sent */
    LEDGER_GIVE,      /* source, name: the target has answered that it has the slots */
    LEDGER_STAY,      /* source, name: it has answered that it will never take them, or FINISH was not sent */
    LEDGER_FORGET,    /* name: the other side needs a given or claimed move no longer. number: the source's config epoch, or 0.
                       * The target needs a greater one. It takes none while it is in a minority, and then keeps the move */
};

/* CLUSTER_EVENT_LEDGER. A replica ignores it, and so does a master whose ledger does not allow the change. All of it is borrowed. */
struct ledger_event {
    enum ledger_op op;
    const char *name, *peer; /* of the move, and the other shard's id */
    const struct handover *job;
    uint64_t number;
};

/*
 * The saved ledger, before START, and then each one that a replica receives. A new master takes one more until it has changed its
 * own. False if the text is malformed.
 */
bool ledger_load(struct cluster *c, struct slice text) WARN_UNUSED;

/* Appends the text and returns true if this master has a version that it has not handed out yet. */
bool ledger_unsaved(struct cluster *c, struct buf *out);

struct ledger_versions {
    uint64_t latest, saved, committed; /* 0: there is no ledger */
};
struct ledger_versions ledger_versions(const struct cluster *c);

/* The generation whose ledgers count. It is 0 until the active region changes for the first time. */
uint64_t ledger_generation(const struct cluster *c);

/* The ledger of this node's shard; NULL if there is none. Borrowed until the next step. */
const struct ledger *ledger_of(const struct cluster *c);
enum ledger_slot ledger_slot_state(const struct cluster *c, slot_t slot);

/* Whether LEDGER_END would change anything. */
bool ledger_may_end(const struct cluster *c);
/* Whether LEDGER_LEAVE, or LEDGER_CLAIM, would be accepted. */
bool ledger_may_leave(const struct cluster *c, const struct ledger_event *event);
bool ledger_may_claim(const struct cluster *c, const struct ledger_event *event);

/* The id of a node of that shard that says it is a master; each `turn` gives the next one. NULL if none is known. */
const char *ledger_peer_master(const struct cluster *c, const char *shard, unsigned turn);

/* What the source reports with DONE. */
uint64_t ledger_own_epoch(const struct cluster *c);

/* The node has answered, and is no Cairn node: its shard cannot be synchronous. */
bool ledger_peer_is_foreign(const struct cluster *c, const char *node);

/* ---- Inside the core ---- */

struct node;

void ledger_on_event(struct cluster *c, const struct ledger_event *event);

/* After every event, before anything is said of the map. */
void ledger_enforce(struct cluster *c, const struct cluster_event *event);

/* This shard has taken the slot from n's shard, which has not confirmed that yet: n's claim is an old one, whatever its epoch. */
bool ledger_defends(const struct cluster *c, slot_t slot, const struct node *n);

/* The slot is leaving for n's shard, which has all its keys if it claims it. */
bool ledger_offers(const struct cluster *c, slot_t slot, const struct node *n);

#endif
