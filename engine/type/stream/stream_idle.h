/*
 * stream_idle.h - finds the pending entries of a group that have been idle for long enough, for XREADGROUP CLAIM.
 *
 * Pending entries are stored by ID, not by delivery time. The search reads them in ID order and returns the idle ones oldest first. It
 * stops when it has enough and has read at least STREAM_IDLE_WINDOW entries, so taking a few from a long list costs the same as from a
 * short one. If too few are idle, it reads the whole list. If none is, it notes the oldest delivery, and later searches read nothing until
 * that entry would be idle.
 */
#ifndef CAIRN_ENGINE_TYPE_STREAM_STREAM_IDLE_H
#define CAIRN_ENGINE_TYPE_STREAM_STREAM_IDLE_H

#include "engine/type/stream/stream_group.h"

enum { STREAM_IDLE_WINDOW = 4096 };

struct stream_idle_search {
    int64_t idle_min_ms;
    uint64_t count;    /* 0: all */
    struct buf *ids;   /* gets a struct stream_id for each entry that is idle and has not been deleted from the stream, */
    struct buf *rows;  /* and its struct stream_pending_row */
    msec_t next_ms;    /* result: none of the other entries that were looked at becomes idle earlier; 0: none ever does */
    bool may_reappear; /* result: an idle entry has been deleted, but XSETID has made its ID available again */
};

/* Changes nothing. ERR_COLD if the list is long and the thread may not wait. */
enum err stream_idle_find(struct txn *t, struct obj *o, const struct stream_group *g, struct stream_idle_search *search) WARN_UNUSED;

/* Every delivery must be reported, because XCLAIM and XNACK can put its time in the past. */
void stream_idle_note_delivery(const struct obj *o, const struct stream_group *g, msec_t delivered_ms);

/* Call it when the last ID is set, because pending entries that were deleted could then be added again. */
void stream_idle_forget(const struct obj *o);

#endif
