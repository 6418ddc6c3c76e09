/*
 * health_state.h - what the watchdog and the cluster service tell each other. Either must go on while the other hangs, so there is no lock.
 *
 * Times are those of clock_steady_ms(). A zeroed struct is a healthy node.
 */
#ifndef CAIRN_SERVER_NODE_HEALTH_STATE_H
#define CAIRN_SERVER_NODE_HEALTH_STATE_H

#include <stdatomic.h>

#include "base/types.h"

struct node;

struct health_state {
    /* Written by the watchdog */
    atomic_uint watchdog_causes;
    _Atomic msec_t wait_ms;  /* the longest current wait of a disk operation or an event loop */
    _Atomic msec_t proof_ms; /* when the newest proof of health began (cluster/model/step.h); 0: there is none */

    /* Written by the cluster service */
    atomic_uint core_causes;
    atomic_bool proof_wanted;
    _Atomic msec_t replaceable_ms; /* from then on a replica may take over without this node's knowledge; 0: never */
    _Atomic msec_t hold_down_ms;   /* a duration; this and the next are for INFO */
    _Atomic uint64_t takeovers;
};

struct health_state *node_health_state(struct node *n);

#endif
