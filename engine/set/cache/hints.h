/*
 * hints.h - a slot's expiry hints in the order of their times, read from the store ahead of need.
 *
 * A seek in the store costs as much as five look-ups, and keys that expire one after the other are in different slots. So one seek also
 * reads the hints of the next seconds, and the slot keeps them. All functions need the slot locked.
 */
#ifndef CAIRN_ENGINE_SET_CACHE_HINTS_H
#define CAIRN_ENGINE_SET_CACHE_HINTS_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

struct set;
struct space;
struct slot;

enum { HINTS_MAX = 256 }; /* of one visit: their keys go in one transaction */

struct hint {
    msec_t ms;
    struct slice key; /* valid until hints_end */
};

/* One visit: begin, take until it says false, end. The caller deletes the rows of what it took before the next visit. */
enum err hints_begin(struct set *s, struct space *space, slot_t number, msec_t now_ms) WARN_UNUSED;
bool hints_take(struct slot *slot, msec_t now_ms, struct hint *out);
size_t hints_due(const struct slot *slot, msec_t now_ms, struct slice keys[HINTS_MAX]); /* what is left to take; returns how many */
void hints_end(struct set *s, struct slot *slot); /* sets slot->hint_ms */

/* Drops what was read ahead. If called instead of hints_end, the next visit returns the taken hints again. */
void hints_forget(struct set *s, struct slot *slot);

/* A hint for that time, or several from then on, are in the store now. */
void hints_added(struct space *space, slot_t number, msec_t ms);

#endif
