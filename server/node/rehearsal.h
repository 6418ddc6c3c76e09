/*
 * rehearsal.h - whether this node takes part in the rehearsal of a promotion (docs/internals/regions.md#rehearsal).
 *
 * That is fixed for the life of the process. A node enters and leaves a rehearsal by restarting itself.
 * Threads: any.
 */
#ifndef CAIRN_SERVER_NODE_REHEARSAL_H
#define CAIRN_SERVER_NODE_REHEARSAL_H

#include "base/net/subnet.h"

#include <stdatomic.h>

#define REHEARSAL_NOT_PROMOTED "CLUSTERDOWN This node is in a rehearsal, and its region has not been promoted yet"
/* cairn-snapshot reads this, so that a rehearsal with a password does not pass for a promotion. */
#define REHEARSAL_NOAUTH_SUFFIX " This node is in a rehearsal."

struct node;

enum rehearsal_step { REHEARSAL_STAY, REHEARSAL_BEGIN, REHEARSAL_END };

/* It outlives the node. */
struct rehearsal {
    bool is_on;
    bool can_restart;           /* the configuration can be read again */
    struct subnet_list clients; /* who may connect, besides this machine */

    atomic_flag is_asked;
    _Atomic enum rehearsal_step step; /* what follows when the node has stopped */
    struct buf next_clients;          /* of REHEARSAL_BEGIN, as text */
};

bool rehearsal_is_on(const struct node *n);

/* Whether the peer of this TCP socket is not among the clients of a running rehearsal. */
bool rehearsal_keeps_out(const struct node *n, int fd);

/* Stops the node, which then takes the step and starts again. `clients` counts for REHEARSAL_BEGIN. ERR_INVALID has a text. */
enum err rehearsal_restart(struct node *n, enum rehearsal_step step, struct slice clients) WARN_UNUSED;

/* The node stops for good, even if it was about to restart. */
void rehearsal_cancel_restart(struct node *n);

#endif
