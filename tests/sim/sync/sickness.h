/*
 * sickness.h - the ways in which a simulated machine fails without dying, and the watchdog that measures them.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_SICKNESS_H
#define CAIRN_TESTS_SIM_SYNC_SICKNESS_H

#include "cluster/cluster.h"

struct server;

enum sickness_kind {
    SICKNESS_NONE,
    SICKNESS_DISK_HUNG, /* the log and nodes.conf */
    SICKNESS_LOG_HUNG,  /* nodes.conf is on another disk */
    SICKNESS_LOG_SLOW,
    SICKNESS_STORE_HUNG, /* commands on cached keys still work */
    SICKNESS_WORKERS_HUNG,
    SICKNESS_DISK_FULL,
    SICKNESS_CRASH_LOOP,
    SICKNESS_NO_DIALING,
    SICKNESS_PORT_CLOSED, /* to new connections */
    SICKNESS_PORT_CUT,    /* to established ones too */
    SICKNESS_BLIND,       /* the node reaches nobody's client port */
    SICKNESS_KINDS,
};

struct sickness {
    enum sickness_kind kind;
    msec_t sync_ms;  /* LOG_SLOW */
    msec_t crash_at; /* CRASH_LOOP; 0: the node is down */
};

/* It ends with the process. */
struct watchdog {
    msec_t probe_began, proof_began; /* 0: none */
    unsigned stalls;
    bool stood_first; /* the node's present election began before any stall was found */
};

const char *sickness_name(enum sickness_kind kind);

/* Replaces the server's sickness. SICKNESS_NONE heals it. */
void sickness_set(struct server *s, enum sickness_kind kind);

/* Every SERVER_TURN_MS, also while the node is down. */
void sickness_turn(struct server *s);

/* Runs the watchdog, and adds its findings to the report. */
void sickness_report(struct server *s, struct cluster_replication *r);

/* Whether the node has a stall that its watchdog had not found yet when the node last stood for election. */
bool sickness_was_undetected(const struct server *s);

/* Whether a sync of the log that would normally have ended at that time is still running. */
bool sickness_delays_sync(const struct server *s, msec_t due);

bool sickness_refuses(const struct server *s, bool is_write);

#endif
