/*
 * watchdog.h - measures the node's health (server/node/health.h).
 */
#ifndef CAIRN_SERVER_WATCHDOG_WATCHDOG_H
#define CAIRN_SERVER_WATCHDOG_WATCHDOG_H

struct node;
struct watchdog;

/* Adds the section `health` to INFO and starts the threads. Call it before commands run. lock_fd is that of the data directory. */
struct watchdog *watchdog_new(struct node *n, int lock_fd);

/* Ends the threads, and records a clean stop. Call it before the workers stop. */
void watchdog_stop(struct watchdog *w);

/* No command runs any more. */
void watchdog_free(struct watchdog *w);

#endif
