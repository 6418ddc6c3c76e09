/*
 * task.h - what the threads of seeds and of self-repair have in common: their pace, and a state that INFO and the log show.
 */
#ifndef CAIRN_SERVER_REPAIR_TASK_H
#define CAIRN_SERVER_REPAIR_TASK_H

#include "base/background.h"
#include "base/buf.h"
#include "cluster/outlook.h"

struct node;
struct workers;

enum { TASK_LOOK_MS = 250, TASK_REASON_SIZE = 1024 };

struct task {
    /* Set once */
    const char *name; /* the prefix of its INFO fields and events */
    struct node *node;
    struct workers *workers;

    struct background thread;
    atomic_bool reconfigured; /* one of its directives has been set */
    atomic_ullong steps, failures;

    /* Only for the thread */
    uint64_t digest;
    msec_t due_ms, delay_ms, logged_ms;
    bool is_logged;

    /* Written by the thread under the lock, which is a leaf */
    pthread_mutex_t lock;
    const char *state;
    char reason[TASK_REASON_SIZE];
};

void task_init(struct task *t, struct node *n, const char *name);
void task_fini(struct task *t);

/* Sleeps until it is time for the next look at a running node on which the directive is set. Returns false if the thread must stop. */
bool task_await(struct task *t, const char *directive, struct outlook *out);
void task_look(const struct task *t, struct outlook *out);

/* Other nodes are asked at once when the outlook changes, and otherwise after delays that double up to a maximum. */
bool task_is_due(struct task *t, const struct outlook *o);
void task_back_off(struct task *t, msec_t delay_max_ms);
void task_rest(struct task *t, msec_t delay_ms);
void task_hurry(struct task *t);

/* The state must be a constant. */
void task_report(struct task *t, const char *state, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Any thread. */
void task_print(struct task *t, struct buf *out);

#endif
