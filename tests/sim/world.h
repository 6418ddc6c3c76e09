/*
 * world.h - many cluster cores in one process: simulated time, links, crashes and restarts.
 *
 * Everything that happens follows from the seed. The world obeys the cores' actions as a driver must: in order, a
 * synced PERSIST before what stands behind it; and it crashes nodes between any two actions.
 */
#ifndef CAIRN_TESTS_SIM_WORLD_H
#define CAIRN_TESTS_SIM_WORLD_H

#include "base/buf.h"
#include "cluster/cluster.h"
#include "network.h"

struct world;
struct conn;

struct world_options {
    uint64_t seed;
    unsigned nodes;
    msec_t node_timeout_ms;
    bool replication;      /* cores may become replicas */
    bool lazy_setslot;     /* see struct cluster_config */
    unsigned planted_bugs; /* CLUSTER_BUG_* */
    unsigned crash_per_million_actions;
    msec_t down_max_ms; /* a crashed node comes back within this time */
    msec_t clock_offset_max_ms;
    unsigned clock_drift_max_ppm;
    struct network_options network;
    void (*first_conf)(void *context, unsigned node, struct buf *out); /* its nodes.conf at the start; NULL: none */
    void (*configure)(void *context, unsigned node, struct cluster_options *options); /* before each start; NULL: the defaults */
    unsigned redis_nodes; /* the first so many keep Redis' schedule */
    bool verbose;
};

struct world_end {
    link_t link;
    struct conn *conn;
};

struct sim_node {
    unsigned index;
    unsigned address; /* it has the address with which the node of this index began */
    char id[CLUSTER_ID_SIZE + 1]; /* "" until it has started */
    struct world *world;
    struct cluster *core; /* NULL: down */
    unsigned life;        /* grows with each restart: events of an earlier life are void */
    msec_t clock_offset_ms;
    int64_t clock_drift_ppm;
    struct buf durable;   /* nodes.conf as it would be found after a crash */
    struct buf unsynced;  /* written without sync: may or may not survive */
    bool has_unsynced;
    bool powerless;       /* its machine is off: a connection to it is not even refused */
    msec_t frozen_until;  /* its process is stopped: events for it wait until then */
    bool disk_hangs;      /* a PERSIST freezes the process until this is cleared */
    bool cannot_dial;     /* nothing arrives that it sends on its outbound bus links */
    bool port_blocked, reaches_no_port; /* connections to its client port, or from it to any client port, get no answer */
    struct cluster_actions unfinished;  /* the rest of a step that waits for the disk */
    uint64_t next_inbound;
    struct world_end *ends; /* sorted by link */
    size_t end_count, end_capacity;
    uint8_t last_header[2256]; /* of its last PING: what a candidate's request looks like */
    bool has_header;
};

/* What the world tells its observer (the checker and the operator). */
struct world_observer {
    void (*stepped)(void *context, struct sim_node *node);
    void (*sent)(void *context, struct sim_node *node, unsigned to, struct slice message);
    void (*slot_lost)(void *context, struct sim_node *node, slot_t slot);
    void (*replicates)(void *context, struct sim_node *node); /* its data set is about to be replaced */
    void (*restarted)(void *context, struct sim_node *node);
    void (*obeyed)(void *context, struct sim_node *node, const struct cluster_action *a); /* roles, pauses, wishes */
    void (*ticking)(void *context, struct sim_node *node); /* before every TICK; may call world_event */
    void (*crashed)(void *context, struct sim_node *node);
    uint64_t (*keys)(void *context, unsigned node, slot_t slot); /* NULL: no keys anywhere */
    void *context;
};

/* *out is set before the first event, so that the observer may use it. */
struct world *world_new(const struct world_options *options, const struct world_observer *observer, struct world **out);
void world_free(struct world *w);

msec_t world_now(const struct world *w); /* simulated milliseconds since the beginning */
msec_t world_clock(const struct world *w, unsigned node); /* the time as that node reads it, with its offset and drift */
struct rng *world_rng(struct world *w);
struct network *world_network(struct world *w);
struct sim_node *world_node(struct world *w, unsigned index);
unsigned world_node_count(const struct world *w);
uint64_t world_steps(const struct world *w);

/* Handles all events up to that time. */
void world_run_until(struct world *w, msec_t time);

/* Runs a command on a node. False if it is down, or went down before the reply left; reply text is copied. */
struct world_reply {
    bool answered;
    bool ok; /* not an error */
    char text[256];
};
struct world_reply world_command(struct world *w, unsigned node, enum cluster_command_type type, const char *words);

/* The same for any event that the core answers. */
struct world_reply world_ask(struct world *w, unsigned node, const struct cluster_event *event);

/* Where to MEET a node, and which node has an address. */
void world_address(unsigned node, char ip[CLUSTER_IP_SIZE], unsigned *port);
unsigned world_node_at(const char *ip);

/* Two nodes that are down exchange their addresses. The two functions above go on describing the beginning. */
void world_exchange_addresses(struct world *w, unsigned a, unsigned b);
unsigned world_node_with(const struct world *w, const char *ip);

/* Lets a replica ask every peer for a vote, as if it ran an election (FORCEACK). */
void world_ask_for_votes(struct world *w, unsigned node);

/* An event from outside the bus: what a driver says. */
bool world_event(struct world *w, unsigned node, const struct cluster_event *event);

void world_crash(struct world *w, unsigned node);
void world_crash_for(struct world *w, unsigned node, msec_t down_ms);

/* Crashes the node and starts it again at once. */
void world_restart(struct world *w, unsigned node);

/* Deletes the nodes.conf of a node that is down. It starts with a new id. */
void world_wipe(struct world *w, unsigned node);

/* The node stays down until world_calm. Peers hear at once of a killed process; of a machine that lost its power they hear nothing. */
enum world_loss { WORLD_KILLED, WORLD_POWERLESS };
void world_lose(struct world *w, unsigned node, enum world_loss how);

/* Stops the node's process for a while, as SIGSTOP does. Its clock goes on. */
void world_freeze(struct world *w, unsigned node, msec_t duration_ms);

/* Whether the node is up and not frozen. */
bool world_is_running(const struct world *w, unsigned node);

void world_set_crash_rate(struct world *w, unsigned per_million_actions);

void world_calm(struct world *w); /* no faults from here on; nodes that are down come back now */

#endif
