/*
 * node_stop.h - what a node does between the request to stop and the closing of its ports.
 */
#ifndef CAIRN_SERVER_NODE_STOP_H
#define CAIRN_SERVER_NODE_STOP_H

#include "base/buf.h"
#include "base/types.h"
#include "server/replication/repl.h"

struct node;

enum stop_phase { STOP_IDLE, STOP_HANDING_OVER, STOP_REDIRECTING, STOP_CATCHING_UP, STOP_DISCONNECTING, STOP_DONE };

/* Begins as {.node = n}. The main thread's own. */
struct stop {
    struct node *node;
    enum stop_phase phase;
    msec_t deadline_ms;       /* the end of shutdown-timeout */
    msec_t phase_deadline_ms; /* the end of the present phase, if it has its own */
    struct repl_catch_up catch_up;
    struct buf closing; /* ids of the clients that are being disconnected, as uint64_t */
};

/* Call it every few milliseconds from node_shutdown on, until it returns STOP_DONE, or STOP_IDLE because the stop was cancelled. */
enum stop_phase stop_step(struct stop *s);

#endif
