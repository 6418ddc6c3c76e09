/*
 * health.h - the node's judgement of its own health. server/watchdog measures, the cluster core adds what the bus shows, and all may read.
 *
 * Threads: any. Nothing here takes a lock or touches the disk.
 */
#ifndef CAIRN_SERVER_NODE_HEALTH_H
#define CAIRN_SERVER_NODE_HEALTH_H

#include "cluster/model/health.h"

struct node;

/* Bits of enum health_cause; 0 means that the node is healthy. */
unsigned node_health(const struct node *n);

/* The same without what the cluster core has found. */
unsigned node_health_measured(const struct node *n);

/* While this is true, a lock that is ever held during disk I/O may stay taken for good. */
bool node_health_is_stalled(const struct node *n);

#endif
