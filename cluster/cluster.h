/*
 * cluster.h - the cluster core: events in, an ordered list of actions out. No sockets, clock, threads or files.
 *
 *     struct cluster_actions todo = cluster_step(core, &event, now);
 *     for (i = 0; i < todo.count; i++) obey(&todo.list[i]);        in order, always
 *
 * The order of actions is the contract: a CLUSTER_PERSIST with `sync` set must be durable before any action behind it
 * is obeyed, and before a command's reply leaves. A driver that cannot make it durable must stop the process.
 *
 * Links are numbers. The core picks the ids of outbound links (CLUSTER_CONNECT); the driver picks those of inbound ones
 * and sets CLUSTER_LINK_INBOUND in them. An id is never used twice. After CLUSTER_CLOSE or CLUSTER_EVENT_LINK_DOWN
 * neither side speaks of the link again; an event for a link that the core does not know is ignored.
 *
 * Threads: none here. The driver holds one lock around cluster_step and around everything that reads the core
 * (report.h); workers route by a published struct cluster_map (routing.h) and take no lock.
 *
 * Time: `now` is unix time in milliseconds and should not jump: take the wall clock at start and advance it by the
 * monotonic one. A `now` before the last one counts as the last one.
 */
#ifndef CAIRN_CLUSTER_CLUSTER_H
#define CAIRN_CLUSTER_CLUSTER_H

#include "cluster/failover/standing.h"
#include "cluster/model/step.h"

void cluster_config_default(struct cluster_config *config);

/* ERR_CORRUPT with text if nodes_conf does not parse. At the first start a random id is made. */
enum err cluster_new(const struct cluster_options *options, struct cluster **out) WARN_UNUSED;
void cluster_free(struct cluster *c);

struct cluster_actions cluster_step(struct cluster *c, const struct cluster_event *event, msec_t now);

/* ---- For the driver ------------------------------------------------------------------------------------------- */

/* At a clean stop: appends the text of nodes.conf, if a change is waiting for the next tick. */
void cluster_print_unsaved(const struct cluster *c, struct buf *out);

/* This node's id, 40 characters and a terminator; borrowed, changes with RESET HARD, and in a copy of a group's node. */
const char *cluster_my_id(const struct cluster *c);

/* The master has answered, at the address of the last CLUSTER_REPLICATE, a PING that was sent after the probe was first reported. */
bool cluster_probe_answered(const struct cluster *c);

struct cluster_claim {
    const uint8_t *slots; /* the bits of this master's slots, borrowed until the next step; NULL on a replica */
    uint64_t epoch;
    bool is_open;      /* a majority has yet to accept some of them */
    bool has_replicas; /* outside the standby region */
};

struct cluster_claim cluster_own_claim(const struct cluster *c);

/* Keys of an earlier ownership are still being dropped: nothing may be imported into the slot. */
bool cluster_slot_dropping(const struct cluster *c, slot_t slot);
/* Sets the bits of all slots that another shard owns and whose keys arrive here or are being dropped; false: there are none. */
bool cluster_slots_in_between(const struct cluster *c, uint8_t bits[SLOTS / 8]);

/* An atomic migration brings keys of the slot. */
bool cluster_slot_arriving(const struct cluster *c, slot_t slot);

/* The slot is this node's by a claim that no majority is known to have heard: no write to it yet (claim.h). */
bool cluster_slot_claimed(const struct cluster *c, slot_t slot);

/* Id and config epoch of the slot's owner; NULL: nobody. Borrowed until the next step. */
const char *cluster_slot_owner(const struct cluster *c, slot_t slot, uint64_t *epoch);

/* Appends the slots that SETSLOT opened at this master, for its replicas (CLUSTER_EVENT_INHERIT); false: it is none. */
bool cluster_print_open(const struct cluster *c, struct buf *out);

/* Whether this replica may soon replace its master, whose stream it is still applying. */
bool cluster_must_catch_up(const struct cluster *c);

/* Whether SETSLOT has opened the slot: it moves key by key. */
bool cluster_slot_is_open(const struct cluster *c, slot_t slot);

/* The bus port to listen on, and the port that peers are told. */
uint16_t cluster_bus_port(const struct cluster_config *config);

#endif
