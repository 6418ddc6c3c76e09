/*
 * reclaim_priv.h - what the thinner's thread needs to run compactions (reclaim.c) and to decide when one is due (reclaim_due.c).
 */
#ifndef CAIRN_ENGINE_SET_RECLAIM_PRIV_H
#define CAIRN_ENGINE_SET_RECLAIM_PRIV_H

#include "engine/set/set_priv.h"

enum { RECLAIM_BYTES_MIN = 4 << 20 }; /* less deleted data is not worth a compaction */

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

/* ---- reclaim_saved.c ---- */

/* With `pass` or a slot held: writes the counts to the store; and the same after marking slots that were deleted as a range of rows. */
void reclaim_save(struct set *s, struct space *space);
void reclaim_owe(struct set *s, struct space *space, slot_t first, slot_t last);

/* These take `pass`: reads the saved counts, which are zero if there are none; and clears the marks of a compaction that has ended. */
void reclaim_load(struct set *s, struct space *space, uint64_t counts[COMPACTION_RANGES]);
void reclaim_settle(struct set *s, const struct compaction *done);

#endif
