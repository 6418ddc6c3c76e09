/*
 * reclaim_priv.h - what the thinner's thread needs to run compactions (reclaim.c) and to decide when one is due (reclaim_due.c).
 */
#ifndef CAIRN_ENGINE_SET_MAINTAIN_RECLAIM_PRIV_H
#define CAIRN_ENGINE_SET_MAINTAIN_RECLAIM_PRIV_H

#include "engine/set/txn/internal.h"

struct reclaim_watch {              /* All zero at first. */
    msec_t look_ms, waits_since_ms; /* of the next look; 0: it is not waiting for deletions to end */
    uint64_t seen, judged;          /* deleted bytes at the last look, and when they were last compared with the files */
};

struct reclaim_part { /* one database */
    struct compaction compaction;
    uint64_t bytes; /* that it had to read at the beginning */
};

struct reclaim { /* All zero at first. */
    struct reclaim_watch watch;
    struct reclaim_part *parts;
    size_t count, at;
    bool requested, begun;
    unsigned reaper_looks;
    uint64_t bytes_total, bytes_later; /* of all parts, and of those from `at` on */
    int64_t freed_bytes;
};

/* Adds a part to the compaction that is being planned. */
void reclaim_add(struct reclaim *r, const struct compaction *part);

/* Adds a part for each database in which enough has been deleted. It looks at most once a second. */
void reclaim_plan_due(struct set *s, struct reclaim *r);

/* Whether reclaim_step has work; and whether an operator is waiting for it. */
bool reclaim_has_work(struct set *s, struct reclaim *r);
bool reclaim_is_urgent(struct set *s);
void reclaim_step(struct set *s, struct reclaim *r);
void reclaim_fini(struct reclaim *r);

#endif
