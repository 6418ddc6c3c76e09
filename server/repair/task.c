/*
 * task.c - a look at the core is cheap, and a call to other nodes is not. So a task looks often and calls rarely.
 */
#include "server/repair/task.h"

#include "base/clock.h"
#include "base/log.h"
#include "cluster/admin/info_text.h"
#include "server/cluster/cluster_service.h"
#include "server/conf/config.h"
#include "server/node/health.h"
#include "server/node/node.h"

#include <stdarg.h>
#include <stdio.h>

enum { LOG_REASON_MS = 10000 };

void task_init(struct task *t, struct node *n, const char *name)
{
    *t = (struct task){.name = name, .node = n, .state = "off", .is_logged = true};
    pthread_mutex_init(&t->lock, NULL);
}

void task_fini(struct task *t)
{
    pthread_mutex_destroy(&t->lock);
}

/* ---- Pace ---- */

static void read_outlook(void *context, struct cluster *core)
{
    outlook_get(core, context);
}

void task_look(const struct task *t, struct outlook *out)
{
    cluster_service_read(node_cluster(t->node), read_outlook, out);
}

static bool is_running(struct node *n)
{
    return !node_loading(n, NULL) && !node_is_stopping(n) && !node_health_is_stalled(n) && cluster_service_started(node_cluster(n));
}

bool task_await(struct task *t, const char *directive, struct outlook *out)
{
    for (msec_t timeout_ms = TASK_LOOK_MS; background_wait(&t->thread, timeout_ms);) {
        const bool is_on = config_bool(node_config(t->node), directive);

        if (is_on && is_running(t->node)) {
            task_look(t, out);
            return true;
        }
        task_report(t, is_on ? "waiting" : "off", "%s", is_on ? "This node is loading, stopping or stalled." : "");
        task_hurry(t);
        timeout_ms = is_on ? TASK_LOOK_MS : BACKGROUND_FOREVER;
    }
    return false;
}

void task_hurry(struct task *t)
{
    t->due_ms = t->delay_ms = 0;
}

bool task_is_due(struct task *t, const struct outlook *o)
{
    if (o->digest != t->digest)
        task_hurry(t);
    t->digest = o->digest;
    return clock_steady_ms() >= t->due_ms;
}

void task_rest(struct task *t, msec_t delay_ms)
{
    t->delay_ms = delay_ms;
    t->due_ms = clock_steady_ms() + delay_ms;
}

void task_back_off(struct task *t, msec_t delay_max_ms)
{
    const msec_t delay_ms = t->delay_ms < TASK_LOOK_MS ? TASK_LOOK_MS : 2 * t->delay_ms;

    task_rest(t, delay_ms < delay_max_ms ? delay_ms : delay_max_ms);
}

/* ---- State ---- */

/* A reason may contain another node's words, and may change with every look. */
void task_report(struct task *t, const char *state, const char *format, ...)
{
    const bool is_new_state = strcmp(state, t->state) != 0;
    char text[TASK_REASON_SIZE], reason[TASK_REASON_SIZE];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    info_text_copy(reason, sizeof reason, slice_str(text));
    t->is_logged &= strcmp(reason, t->reason) == 0;
    pthread_mutex_lock(&t->lock);
    t->state = state;
    memcpy(t->reason, reason, strlen(reason) + 1);
    pthread_mutex_unlock(&t->lock);
    if (!is_new_state && (t->is_logged || clock_steady_ms() - t->logged_ms < LOG_REASON_MS))
        return;
    log_event(LOG_NOTICE, "%s_state state=%s reason=\"%s\"", t->name, state, reason);
    t->is_logged = true;
    t->logged_ms = clock_steady_ms();
}

void task_print(struct task *t, struct buf *out)
{
    pthread_mutex_lock(&t->lock);
    buf_append_format(out, "%s_state:%s\r\n%s_reason:%s\r\n", t->name, t->state, t->name, t->reason);
    pthread_mutex_unlock(&t->lock);
}
