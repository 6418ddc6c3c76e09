/*
 * conditions.h - the states that two regions must reach in bounded time.
 */
#ifndef CAIRN_TESTS_SIM_REGIONS_CONDITIONS_H
#define CAIRN_TESTS_SIM_REGIONS_CONDITIONS_H

#include "base/types.h"

/* A slot that is served acknowledges a write at least this often. Its clients send one every 160 ms. */
enum { CONDITIONS_GAP_MAX_MS = 450 };

struct scene;
struct server;

/* Returns NULL if the condition holds, or else what is missing (static text). `since` is when the wait began. */
typedef const char *region_condition(struct scene *scene, msec_t since);

/* Every node knows every other one. */
region_condition conditions_acquainted;

/* The newest generation has acknowledged a write to every slot. */
region_condition conditions_serving;

/* No node is coordinating a promotion or a switchover. */
region_condition conditions_idle;

/* No node is bound by one. */
region_condition conditions_decided;

/* Every node has saved the newest generation. */
region_condition conditions_adopted;

/* The active region serves, each slot has keys on its one owner only, and all replicas there are connected and in their in-sync sets. */
region_condition conditions_active_settled;

/* In addition all nodes agree, every standby node is up to date, and the standby answers reads of every slot. */
region_condition conditions_settled;

/* Runs until the condition holds, and returns how long that took. `after` names the last event, for the message if it takes too long. */
msec_t conditions_await(struct scene *scene, const char *after, msec_t limit_ms, region_condition *condition);

/* The running master of the newest generation that owns the slot; NULL if there is none, or more than one. */
struct server *conditions_owner(struct scene *scene, slot_t slot);

#endif
