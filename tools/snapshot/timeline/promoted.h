/*
 * promoted.h - decides from the running nodes whether an owner's standby has been promoted, or may have been, without archiving here.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_PROMOTED_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_PROMOTED_H

#include "tools/snapshot/timeline/node_search.h"

/* What the nodes that have answered know. It is zeroed at first. */
struct promoted_evidence {
    bool knows_all;    /* a node has told of every standby node whether it has been promoted */
    bool knows_most;   /* or of enough of them that only force could have promoted the others */
    bool sees_cut_off; /* a node has told that it does not reach most of the standby */
    /* A promoted master; "": none is known. */
    char master[MANIFEST_ADDRESS_MAX];
    msec_t told_ms;     /* the earliest time of the promotion that such a master has told */
    bool is_exact;      /* one of them knows that time */
    msec_t received_ms; /* until when they had all received the archived log */
};

/* Notes what a node of the owner says about the standby. */
void promoted_note_node(struct promoted_evidence *e, const struct answer *info, uint64_t newest_generation);

/* Notes a master of a generation that the repository lacks. */
void promoted_note_master(struct promoted_evidence *e, const struct answer *info, const char *address, msec_t received_ms);

/* Notes a master of the repository's own region, which is active again. It matters only if it has given up a part of the stored log. */
void promoted_note_return(struct promoted_evidence *e, const char *address, msec_t received_ms);

struct promoted_question {
    msec_t until_ms;        /* the moment that matters; INT64_MAX: the end of the archive */
    bool is_active_missing; /* the archive is overdue, and no node has explained that */
};

/* After the search, sets the owner's `unrecorded`, or warns. The search may go on, and add to the evidence. */
void promoted_judge(struct catalog *c, struct node_search *s, const struct promoted_evidence *e, struct promoted_question q);

#endif
