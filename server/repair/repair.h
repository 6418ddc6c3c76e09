/*
 * repair.h - a cluster node finds its cluster through seeds, and repairs it (docs/self-repair.md).
 */
#ifndef CAIRN_SERVER_REPAIR_REPAIR_H
#define CAIRN_SERVER_REPAIR_REPAIR_H

#include "base/err.h"

struct node;
struct repair;
struct workers;

/* Call it before the first command. Outside a cluster it returns NULL, which the other functions accept. */
struct repair *repair_new(struct node *n);

/* Starts the threads. They sleep while their directives are off, and until the node has loaded its data. */
enum err repair_start(struct repair *r, struct workers *workers) WARN_UNUSED;

void repair_stop(struct repair *r); /* before the workers stop; it waits for no other node */
void repair_free(struct repair *r); /* after they have stopped */

/* The part of the readiness probe that applies with cluster-seeds or cluster-repair. NULL means ready. */
const char *repair_why_not_ready(struct node *n);

#endif
