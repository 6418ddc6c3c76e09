/*
 * release.h - decides when a standby node may give up slots (docs/internals/regions.md). The functions have no state, and
 * tests/unit/cluster/test_release_model.c explores them exhaustively.
 */
#ifndef CAIRN_CLUSTER_REGION_RELEASE_H
#define CAIRN_CLUSTER_REGION_RELEASE_H

#include "cluster/region/holdings.h"

enum { RELEASE_PARTNERS_MAX = 1024 };

/* On the wire: never renumber. */
enum release_wait {
    RELEASE_NONE = 0,
    RELEASE_STREAM = 1,   /* the next mark in the stream gives up slots */
    RELEASE_RECEIVED = 2, /* so does a full sync or rewind that is complete on the stage. The driver may discard it at any time */
    RELEASE_PREPARED = 3, /* that copy is durable. It outlives the link and the process, and only a verdict ends the wait */
};

enum release_verdict {
    RELEASE_WAIT,
    RELEASE_GO,      /* apply the mark, or switch to the copy. For a prepared copy, save the partners durably first */
    RELEASE_PREPARE, /* make the received copy durable, with its id */
    RELEASE_REFETCH, /* discard the copy, if there is one, and take a new one. A stream gives way to a full sync */
};

/* The ids of prepared copies that switch together. Whoever finds the id of its own copy here switches too. */
struct release_partners {
    size_t count;
    uint64_t ids[RELEASE_PARTNERS_MAX];
};

/* What a node announces to its region. */
struct release_note {
    struct holdings held; /* durable; while the node waits, it has applied nothing beyond them */
    enum release_wait wait;
    uint64_t id;                      /* of the wait: random, and not 0 */
    struct holdings next;             /* what it would hold after the wait */
    struct release_partners partners; /* durable */

    /* The core fills these in. */
    uint64_t clock;      /* the greatest that the sender knows in this generation */
    uint64_t withdrawal; /* not 0: the sender wants to discard its prepared copy, so nobody may begin to rely on it */
    uint64_t consent;    /* the recipient's withdrawal that the sender has seen */
    uint64_t seen;       /* likewise the id of the recipient's wait */
};

void release_note_print(const struct release_note *note, struct buf *out);

/* Reads outside bytes. False if they are not the text of a note; then *out holds nothing of use. */
bool release_note_parse(struct slice text, struct release_note *out) WARN_UNUSED;

/* One standby node as the deciding node sees it. */
struct release_node {
    const struct release_note *note; /* NULL: it has not been heard lately */
    const uint8_t *owned;            /* the slots of its master in the slot map, at one address for each master; NULL: it has no master */
    bool is_damaged;                 /* its present data is no substitute for another node's */
    bool is_advancing;               /* its stamp has grown lately */
};

struct release_region {
    const struct release_node *nodes; /* all standby nodes; nodes[0] decides, and is waiting */
    size_t count;
    bool is_overdue; /* it has waited long enough to suspect a deadlock */
};

struct release_decision {
    enum release_verdict verdict;
    bool withdraws;                   /* the node's note must have a withdrawal from now on; otherwise it must have none */
    struct release_partners partners; /* with RELEASE_GO */
    uint8_t needed[SLOT_BYTES];       /* the slots that it waits for */
};

void release_decide(const struct release_region *region, struct release_decision *out);

#endif
