/*
 * holdings.h - the slots that are complete in a node's data, each with the stamp until which it has them (docs/internals/regions.md).
 *
 * This is a plain value. Its text is one word, the same in the log, in files and on the bus:
 *
 *     generation.clock.time=slots[;generation.clock.time=slots]...
 *
 * The slots are ranges ("5,7-9"), or "x" and a bitmap in hexadecimal if that is shorter.
 */
#ifndef CAIRN_CLUSTER_REGION_HOLDINGS_H
#define CAIRN_CLUSTER_REGION_HOLDINGS_H

#include "cluster/model/core.h"

enum { HOLDINGS_PARTS_MAX = 8, HOLDINGS_TEXT_MAX = HOLDINGS_PARTS_MAX * (2 * SLOT_BYTES + 64) };

#define STAMP_CLOCK_MAX (UINT64_MAX / 4)

/* A zeroed stamp means "not held", and is less than every other. */
struct stamp {
    uint64_t generation;
    uint64_t clock; /* a hybrid logical clock: it runs with the time, but never falls and overtakes the clocks that it hears of */
    msec_t unix_ms; /* the master's time, for operators. It has no part in the order */
};

struct holdings_part {
    struct stamp stamp;
    uint8_t slots[SLOT_BYTES];
};

/*
 * parts[0] has the slots that the master was serving, and the newest stamp. The following `leaving_count` parts have slots that it no
 * longer served but still had, with the stamps at which it last served them. No slot is in two parts. A zeroed struct holds nothing.
 */
struct holdings {
    size_t leaving_count;
    struct holdings_part parts[HOLDINGS_PARTS_MAX];
};

/* Negative, zero or positive, like strcmp. */
int stamp_compare(struct stamp a, struct stamp b);

/* A zeroed stamp if the slot is not held. */
struct stamp holdings_stamp_of(const struct holdings *h, slot_t slot);

static inline struct stamp holdings_newest(const struct holdings *h)
{
    return h->parts[0].stamp;
}

/* Writes the bitmap of all held slots, and returns their number. */
unsigned holdings_slots(const struct holdings *h, uint8_t out[SLOT_BYTES]);

/* Removes from *h the slots that `other` holds with a greater stamp, or also with an equal one. Returns whether any slot is left. */
bool holdings_subtract(struct holdings *h, const struct holdings *other, bool if_equal);

/* Whether a change from `held` to `next` gives up a slot, or lowers its stamp. If not, it needs no permission. */
bool holdings_gives_up(const struct holdings *held, const struct holdings *next);

/* Whether `next` serves a slot with a lower stamp than `held` has. A later copy from the same master will not. */
bool holdings_is_behind(const struct holdings *next, const struct holdings *held);

/* What a master knows about its slots when it writes a mark. */
struct holdings_change {
    struct stamp stamp;         /* of the served slots; zeroed if the master may not vouch for the present */
    uint8_t served[SLOT_BYTES]; /* complete, and open to clients */
    uint8_t intact[SLOT_BYTES]; /* nothing will remove their keys before the next mark; includes the served ones */
};

/* Turns the last mark into the next one. Without a stamp it only removes the slots that are not intact. */
void holdings_apply(struct holdings *h, const struct holdings_change *change);

/* Whether the two have the same slots in the same parts. */
bool holdings_same_slots(const struct holdings *a, const struct holdings *b);

void holdings_print(const struct holdings *h, struct buf *out);

/* Reads outside bytes. False if they are not the text of holdings; then *out is unchanged. */
bool holdings_parse(struct slice text, struct holdings *out) WARN_UNUSED;

/* ---- Bitmaps of slots ---- */

void slot_mask_add(uint8_t slots[SLOT_BYTES], const uint8_t other[SLOT_BYTES]);
void slot_mask_remove(uint8_t slots[SLOT_BYTES], const uint8_t other[SLOT_BYTES]);
void slot_mask_keep(uint8_t slots[SLOT_BYTES], const uint8_t other[SLOT_BYTES]); /* removes all but those of `other` */
bool slot_mask_overlaps(const uint8_t a[SLOT_BYTES], const uint8_t b[SLOT_BYTES]);
unsigned slot_mask_count(const uint8_t slots[SLOT_BYTES]);

#endif
