/*
 * cluster_health.h - passes the node's health between the watchdog and the cluster core. Call both functions under the service's lock.
 */
#ifndef CAIRN_SERVER_CLUSTER_CLUSTER_HEALTH_H
#define CAIRN_SERVER_CLUSTER_CLUSTER_HEALTH_H

struct cluster_replication;
struct cluster_service;

/* Adds what the watchdog has measured to a report for the core. */
void cluster_health_report(struct cluster_service *s, struct cluster_replication *r);

/* After a tick: publishes what the core has found, and until when this master is safe if no further tick follows. */
void cluster_health_publish(struct cluster_service *s);

/* Call this after each step but a tick. The watchdog must learn of a first successor at once, because the next tick may never come. */
void cluster_health_note_successor(struct cluster_service *s);

#endif
