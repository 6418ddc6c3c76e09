/*
 * verdict.h - decides, for each slot and moment, whether a repository holds all acknowledged changes, and where they are.
 *
 * verdict_at is the only function that decides this. Restores, `list`, `log`, `verify` and the servers' metrics all ask it. It is pure: it
 * reads no file and no clock, and its answer depends only on the catalog and the question.
 *
 * (1) If a slot has no lack, its sources give exactly what the slot's master had acknowledged at that moment.
 * (2) Where the repository cannot show that, the slot has a lack.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_VERDICT_H
#define CAIRN_PERSISTENCE_TIMELINE_VERDICT_H

#include "persistence/timeline/lack.h"
#include "persistence/timeline/sources.h"

/* Working memory for questions about one owner. Asking for ascending moments is cheap. */
struct judge;
struct judge *judge_new(const struct catalog *c, size_t owner);
void judge_free(struct judge *j);

struct question {
    const struct catalog_backup *backup; /* to begin with; it is not later than the moment */
    struct until until;
    size_t node; /* 1 to N: follows this node of the backup through its failovers, and ignores the others; 0: all */
    /* Asks only for the changes that were made at the moment, not for those that lead there. The backup may then be NULL. */
    bool log_only;
    bool is_last; /* the moment stands for all writes so far, so writes that are known to have followed it are missing too */
    /* Accepts the data of a region although the other one may have been active by then. The caller deals with that itself. */
    bool ignores_doubts;
};

struct verdict {
    struct lacks lacks;
    /* Of the slots without a lack, in the order of the backup's nodes. Masters that were added follow. The caller frees them. */
    struct sources sources;
};

/* Returns whether nothing is missing. */
bool verdict_at(struct judge *j, const struct question *q, struct verdict *out);

/* The part of a verdict that matters for a backup alone: whether another region may have been active at that time. */
void verdict_of_region(struct judge *j, msec_t time_ms, struct lacks *out);

/* Whether the archive says which node had which slot after this backup. Older versions did not record that. */
bool verdict_knows_slots(const struct judge *j, const struct catalog_backup *b);

#endif
