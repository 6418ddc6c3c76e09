/*
 * audit.h - what must hold at every moment of a history with two regions.
 *
 * (1) A standby node never votes, stands, owns a slot, answers as a master or appears in a record. No client is sent to one.
 * (2) Whoever answers for a slot, in either region, has all its keys. So has every standby node that says it holds the slot.
 * (3) Once the standby region durably holds a slot, its greatest stamp never falls, unless a disk is lost.
 * (4) An activation gives each slot to one node, which has all its keys and the newest copy among the prepared nodes. In a synchronous
 *     shard, that copy has every write that was acknowledged before its stamp.
 * (5) A generation has one activation, and a node's generation never falls. Without FORCE, only one successor of a generation serves.
 * (6) A switchover keeps every acknowledged write, also if a promotion completes it. The old generation acknowledges none afterwards.
 * (7) Between two promotions, synchronous shards lose no acknowledged write and serve no stale read.
 */
#ifndef CAIRN_TESTS_SIM_REGIONS_AUDIT_H
#define CAIRN_TESTS_SIM_REGIONS_AUDIT_H

#include "../sync/cargo.h"
#include "../sync/wire.h"
#include "cluster/region/holdings.h"

enum { AUDIT_GENERATIONS_MAX = 64 };

struct generation {
    uint64_t number, digest;
    unsigned region;
    struct generation *parent;
    bool has_served, has_switched_over;
    struct counter shown[CARGO_SLOTS_MAX]; /* the newest value that a client has seen; zero if a failover may have lost it */
    msec_t served[CARGO_SLOTS_MAX];        /* when the last acknowledged write began */
    struct stamp held[CARGO_SLOTS_MAX];    /* the greatest that its standby nodes have had on disk */
};

struct audit {
    struct generation generations[AUDIT_GENERATIONS_MAX]; /* the first is generation 1, and also stands for generation 0 */
    unsigned generation_count;
    struct generation *newest, *saved[SCENE_NODES_MAX];
    msec_t read[CARGO_SLOTS_MAX]; /* when a standby node last answered */
    bool was_forced;
    bool has_lost_disk; /* since the standby was last complete */
};

void audit_init(struct audit *a);

/* The server is about to obey the action. */
void audit_action(struct server *s, const struct cluster_action *a);

/* A node has saved the record. */
void audit_record(struct scene *scene, unsigned node, const struct sync_record *record);

/* What clients of the server's generation have seen of cargo.slots[index]. */
struct counter audit_shown(const struct server *s, unsigned index);

/* What a client gets: a master's reply, a standby's reply, or the id of a node to turn to. */
void audit_reply(const struct server *s, const struct cargo_reply *reply);
void audit_standby_read(const struct server *s, unsigned index);
void audit_referral(const struct server *s, const char *id);

/* Every SERVER_TURN_MS. */
void audit_turn(struct scene *scene);

#endif
