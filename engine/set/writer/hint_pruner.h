/*
 * hint_pruner.h - deletes the expiry hints of keys that are gone or expire at another time. Private to the working set.
 *
 * A write adds the hint of the key's new time and leaves the old one, which it may not know. Expiry removes a hint when it is due, but that
 * may be months later, and it does not look at hints on a replica or while all keys are in memory. So a slot is pruned when it has more
 * than about two hints for each key. The writer does this between its passes, so that writes cannot outrun it.
 */
#ifndef CAIRN_ENGINE_SET_WRITER_HINT_PRUNER_H
#define CAIRN_ENGINE_SET_WRITER_HINT_PRUNER_H

#include "engine/set/writer/writer.h"

struct hint_pruner { /* All zero at first. */
    msec_t looked_ms;
    uint64_t writes; /* at that time: the log's length plus the writer's passes */
    bool is_busy;    /* much is being written, so slots collect more stale hints before they are visited */
    bool wants_round, in_round, has_failed;
    unsigned request; /* that this round answers; 0: none */
    unsigned turn;    /* of set_space_next */
    struct space *space;
    /* The slot that is being visited */
    unsigned slot;
    bool deletes;     /* false while its hints are only counted */
    bool is_large;    /* a walk over its records has taken too long */
    struct buf next;  /* the hint at which the visit goes on; empty: the first */
    uint64_t counted; /* hints before that one which stay */
};

/* For the writer: whether a step has something to do, and one step. It holds `pass` for 10 ms, or up to 300 in a large slot. */
bool hint_pruner_is_due(struct set *s, struct hint_pruner *p);
void hint_pruner_step(struct set *s, struct hint_pruner *p);
void hint_pruner_fini(struct hint_pruner *p);

/* For COMPACT: asks for a round that deletes every stale hint, tells whether that round is still going on, and gives it up. */
void hint_pruner_request(struct set *s);
bool hint_pruner_is_requested(struct set *s);
void hint_pruner_cancel(struct set *s);

/* When that round is over. ERR_IO: it has left a slot out. */
enum err hint_pruner_result(struct set *s) WARN_UNUSED;

#endif
