/*
 * pursue.h - takes a census, plans a step and carries it out, until a goal is reached.
 */
#ifndef CAIRN_CLUSTER_ADMIN_PURSUE_H
#define CAIRN_CLUSTER_ADMIN_PURSUE_H

#include "cluster/admin/perform.h"

struct pursuit_progress {
    unsigned number, total; /* of the step, from 1; the total is an estimate */
    msec_t left_ms;         /* for this step and all later ones; -1 if it is not known */
};

struct pursuit {
    struct census_options census; /* the seeds serve only for the first census, because they may leave or restart */
    enum plan_job job;
    bool simulate; /* only announce the steps */

    /* Completes the goal for each new census, whose indices differ from those of the last one. An error ends the pursuit. */
    enum err (*aim)(void *context, const struct census *c, struct plan_goal *goal);
    void (*announce)(void *context, const struct plan_step *step, const struct pursuit_progress *progress);
    /* Only for PLAN_JOB_RESTART. It returns when the node's new process answers. */
    enum err (*restart)(void *context, const struct census *c, size_t node);
    void *context;
};

/*
 * A goal whose plan ends in a refusal is refused before the first change, with ERR_INVALID. ERR_BUSY: nothing has moved within the
 * admin's patience. ERR_CLOSED: cancelled. Every error has a text.
 */
enum err pursue(const struct admin *a, const struct pursuit *p) WARN_UNUSED;

#endif
