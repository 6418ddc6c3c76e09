/*
 * sites.h - a cluster in two regions on the simulator's network. Every replica has its master's data at once.
 */
#ifndef CAIRN_TESTS_UNIT_CLUSTER_SITES_H
#define CAIRN_TESTS_UNIT_CLUSTER_SITES_H

#include "cluster/region/region_state.h"
#include "tests/sim/world.h"

/* Master EAST + i owns a third of the slots, and WEST + i is its standby copy. The last three nodes have not joined. */
enum { SHARDS = 3, EAST = 0, WEST = EAST + SHARDS, EAST_EXTRA = WEST + SHARDS, WEST_EXTRA, WEST_OTHER, NODES };
enum { SITES_TIMEOUT_MS = 1000, SITES_SETTLE_MS = 6000 };

struct sites {
    struct world *world;
    struct site_node {
        const char *region;
        uint64_t copy_id, offset;
        bool has_log;             /* the identity check sees `offset` as the synced end of a log */
        uint8_t keys[SLOT_BYTES]; /* the slots in which it has a key */
        unsigned delivered;       /* messages for subscribers */
        unsigned state_changes;
    } nodes[NODES];
};

/* Without `named`, no node has the directive. */
void sites_open(struct sites *s, bool named);
void sites_close(struct sites *s);

struct cluster *sites_core(const struct sites *s, unsigned node);

/* The entry of `node` in the table of `viewer`, or NULL. */
struct node *sites_view(const struct sites *s, unsigned viewer, unsigned node);

/* Whether `node` is a replica of `master` in its own view. */
bool sites_follows(const struct sites *s, unsigned node, unsigned master);

void sites_run(struct sites *s, msec_t duration_ms);

/* These fail the test if the command does. The only argument of the second is the id of `other`. */
void sites_command(struct sites *s, unsigned node, enum cluster_command_type type, const char *words);
void sites_command_on(struct sites *s, unsigned node, enum cluster_command_type type, unsigned other);

/* Introduces `node` to `other`, and waits for the news to spread. The second one also makes it a replica of that node. */
void sites_meet(struct sites *s, unsigned node, unsigned other);
void sites_add_replica(struct sites *s, unsigned node, unsigned master);

/* As CONFIG SET region does. */
void sites_set_region(struct sites *s, unsigned node, const char *region);

void sites_cut(struct sites *s);
void sites_heal(struct sites *s);

/* Node `first` commits an activation in which `count` nodes, beginning with itself, share the slots evenly. */
void sites_activate(struct sites *s, unsigned first, unsigned count);

#endif
