/*
 * waiter.h - the pause in a polling loop. It reports the progress, estimates the time left, and gives up when nothing moves.
 */
#ifndef CAIRN_CLUSTER_ADMIN_WAITER_H
#define CAIRN_CLUSTER_ADMIN_WAITER_H

#include "cluster/admin/admin.h"

/* A waiter begins as {.admin = a}. */
struct waiter {
    const struct admin *admin;
    msec_t patience_ms;               /* optional: it is used if it is shorter than the admin's */
    uint64_t done_bytes, total_bytes; /* set by the caller, if it knows them */

    unsigned pauses;
    uint64_t first_bytes, most_bytes;
    msec_t first_ms, moved_ms;
};

/* The text says what is going on. ERR_BUSY: done_bytes has not reached a new maximum within the patience. ERR_CLOSED: cancelled. */
enum err waiter_pause(struct waiter *w, const char *format, ...) __attribute__((format(printf, 2, 3))) WARN_UNUSED;

/* Counts as progress. It is for work that the nodes themselves end when it stalls. */
void waiter_extend(struct waiter *w);

#endif
