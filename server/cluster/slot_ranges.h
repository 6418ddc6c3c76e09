/*
 * slot_ranges.h - a set of slots, as a master's stream names it to replicas: "0-5,7-7".
 */
#ifndef CAIRN_SERVER_CLUSTER_SLOT_RANGES_H
#define CAIRN_SERVER_CLUSTER_SLOT_RANGES_H

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

/* Sets the bits of the slots; an empty text names none. False: malformed, as outside bytes may be. */
bool slot_ranges_parse(struct slice text, uint8_t bits[SLOTS / 8]) WARN_UNUSED;

/* Appends that text, with this separator between the ranges. */
void slot_ranges_print(const uint8_t bits[SLOTS / 8], char separator, struct buf *out);

struct slot_change {
    bool is_gain;
    uint64_t epoch; /* of a gain */
    uint8_t slots[SLOTS / 8];
};

/* Cuts the first line off the text of repl_take_changes. False: that line is malformed. */
bool slot_ranges_next_change(struct slice *lines, struct slot_change *out) WARN_UNUSED;

#endif
