/*
 * slot_usage.h - what the commands about each slot cost (CLUSTER SLOT-STATS). Counted while cluster-slot-stats-enabled says so.
 */
#ifndef CAIRN_SERVER_RUN_SLOT_USAGE_H
#define CAIRN_SERVER_RUN_SLOT_USAGE_H

#include "base/types.h"

struct slot_usage;

struct slot_cost {
    uint64_t cpu_ns, bytes_in, bytes_out;
};

struct slot_usage *slot_usage_new(void);
void slot_usage_free(struct slot_usage *u); /* NULL is fine */

/* Any thread. Switching it off forgets what was counted. */
void slot_usage_switch(struct slot_usage *u, bool on);
bool slot_usage_on(const struct slot_usage *u);
void slot_usage_reset(struct slot_usage *u);
void slot_usage_add(struct slot_usage *u, slot_t slot, const struct slot_cost *cost);
void slot_usage_get(struct slot_usage *u, slot_t slot, struct slot_cost *out);

#endif
