/*
 * holder.h - this node's holdings in the core: the marks of a master, and the announcements and the waiting of a standby node.
 *
 * A node's holdings are the last mark in its log. A full sync or a rewind brings the last mark before its position along.
 *
 * The driver of a master calls holder_next_mark after each step, before it obeys the actions, and again after it has obeyed a PROMOTE.
 * Every driver sends a holdings_event after START and whenever its content changes. Before a standby node applies a mark or switches to
 * a copy for which holdings_gives_up is true, it syncs its log and reports a wait. It reads holder_verdict after obeying each step.
 */
#ifndef CAIRN_CLUSTER_REGION_HOLDER_H
#define CAIRN_CLUSTER_REGION_HOLDER_H

#include "cluster/region/release.h"

enum { HOLDER_MARK_MS = 200, HOLDER_REASON_SIZE = 200 };

/* Faults that the simulator must find, as bits of options.region_bugs. Never set elsewhere. */
enum {
    HOLDER_BUG_NO_WAIT = 1 << 8,       /* a standby node gives up slots at once */
    HOLDER_BUG_EARLY_GAIN = 1 << 9,    /* a master marks slots that are still arriving */
    HOLDER_BUG_LATE_RELEASE = 1 << 10, /* a master marks slots while it deletes their keys */
    HOLDER_BUG_NO_REFETCH = 1 << 11,   /* nobody breaks a deadlock */
};

struct holdings_event {
    struct holdings applied; /* the last mark in the log. Like note.held, it is empty if the data lacks a change */
    struct release_note note;
};

struct holder_log {
    const struct holdings *last; /* the last mark */
    bool is_paused;              /* the log must not grow, unless keys are about to be deleted */
    msec_t unix_ms;
};

/* True if this master must append the mark *out now. */
bool holder_next_mark(struct cluster *c, const struct holder_log *log, struct holdings *out);

/* The answer to the wait that was last reported. */
struct holder_verdict {
    enum release_wait wait;
    uint64_t id;
    enum release_verdict verdict;
    struct release_partners partners; /* with RELEASE_GO of a prepared copy: those to save and to report from now on */
    unsigned needed_count;            /* with RELEASE_WAIT: the slots that no other node holds yet, */
    char reason[HOLDER_REASON_SIZE];  /* and a sentence for the operator */
};

/* These three results are borrowed until the next step. */
const struct holder_verdict *holder_verdict(const struct cluster *c);
const struct holdings *holder_own(const struct cluster *c);

/* On a standby node: what a standby node, which may be this one, durably holds. NULL if it has not been heard lately. */
const struct holdings *holder_of(const struct cluster *c, const struct node *n);

/* ---- Inside the core ---- */

/* Whether this replica's data is from before the last promotion or switchover, and lacks a slot that its shard has gained since. */
bool holder_lacks_slots(const struct cluster *c);

void holder_on_event(struct cluster *c, const struct holdings_event *event);
void holder_on_message(struct cluster *c, struct node *sender, link_t link, struct slice bytes);
void holder_on_generation(struct cluster *c);
void holder_run(struct cluster *c, enum cluster_event_type type);
void holder_send(struct cluster *c);
void holder_readable_slots(const struct cluster *c, uint8_t out[SLOT_BYTES]);

#endif
