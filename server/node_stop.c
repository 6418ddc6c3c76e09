/*
 * node_stop.c - a clean stop loses no acknowledged write, not even for the replica that takes over afterwards.
 *
 *   HANDING_OVER    With FAILOVER, a cluster master asks a replica to take over, and serves meanwhile. It has half of shutdown-timeout.
 *   REDIRECTING     The replica has taken over. Clients that waited during the failover get their MOVED replies.
 *   CATCHING_UP     Writes are paused until the replicas have acknowledged the end of the log. Then SAVE writes its file.
 *   DISCONNECTING   Clients are disconnected, and the replicas catch up once more.
 *
 * (1) A write that had passed the pause may still commit afterwards. The last check of the replicas therefore follows the last moment at
 *     which its client could have received a reply.
 * (2) SHUTDOWN ABORT works until DISCONNECTING begins.
 */
#include "server/node_stop.h"

#include <stdatomic.h>

#include "base/clock.h"
#include "base/log.h"
#include "server/client/clients.h"
#include "server/cluster/cluster_service.h"
#include "server/conf/config.h"
#include "server/node/node_priv.h"
#include "server/stat/save.h"
#include "server/stat/watch.h"

enum { REDIRECT_MS = 100, DISCONNECT_MS = 1000 };

static bool is_asked(const struct stop *s, unsigned how)
{
    return (atomic_load(&s->node->shutdown) & how) != 0;
}

static bool is_late(const struct stop *s, msec_t deadline_ms)
{
    return is_asked(s, SHUTDOWN_NOW) || clock_steady_ms() >= deadline_ms;
}

static void hold_writes(struct stop *s, bool on)
{
    set_expire_hold(s->node->set, clients_hold_for_stop(s->node->clients, on));
}

static void step_down(struct stop *s, bool on)
{
    if (node_bus(s->node) != NULL)
        cluster_service_step_down(node_bus(s->node), on);
}

static enum stop_phase cancel(struct stop *s)
{
    log_event(LOG_WARNING, "shutdown_aborted");
    step_down(s, false);
    hold_writes(s, false);
    clients_look_all(s->node->clients);
    return STOP_IDLE;
}

static enum stop_phase begin_catching_up(struct stop *s)
{
    step_down(s, false);
    hold_writes(s, true);
    s->catch_up = (struct repl_catch_up){0};
    return STOP_CATCHING_UP;
}

static enum stop_phase begin(struct stop *s)
{
    msec_t now_ms = clock_steady_ms(), timeout_ms = config_int(s->node->config, "shutdown-timeout") * 1000;

    if (node_loading(s->node, NULL))
        return node_shutdown_commit(s->node) ? STOP_DONE : cancel(s);
    s->deadline_ms = now_ms + timeout_ms;
    if (!is_asked(s, SHUTDOWN_FAILOVER) || node_is_replica(s->node))
        return begin_catching_up(s);
    if (node_bus(s->node) == NULL) {
        log_event(LOG_WARNING, "shutdown_failover_skipped reason=\"this node is not in a cluster\"");
        return begin_catching_up(s);
    }
    s->phase_deadline_ms = now_ms + timeout_ms / 2;
    if (!is_late(s, s->phase_deadline_ms))
        step_down(s, true);
    return STOP_HANDING_OVER;
}

static enum stop_phase hand_over(struct stop *s)
{
    bool possible = cluster_service_can_step_down(node_bus(s->node)); /* waits for a change of role that is under way */

    if (node_is_replica(s->node)) {
        log_event(LOG_NOTICE, "shutdown_failover_done");
        s->phase_deadline_ms = clock_steady_ms() + REDIRECT_MS;
        return STOP_REDIRECTING;
    }
    if (possible && !is_late(s, s->phase_deadline_ms))
        return STOP_HANDING_OVER;
    log_event(LOG_WARNING, "shutdown_failover_skipped reason=\"%s\"",
              possible ? "no replica took over in time" : "no replica can be elected");
    return begin_catching_up(s);
}

/* True when the wait is over, whether or not the replicas have everything. */
static bool replicas_waited_for(struct stop *s)
{
    struct cluster_service *cluster = node_bus(s->node);

    /* During a planned failover the end of the log is final, and the replicas acknowledge it within a second by themselves. */
    s->catch_up.may_ask = cluster == NULL || !cluster_service_writes_held(cluster);
    return repl_catch_up(s->node->repl, &s->catch_up) || is_late(s, s->deadline_ms);
}

static void note_client(void *context, const struct client_snapshot *client)
{
    if ((client->kind & (CLIENT_NORMAL | CLIENT_PUBSUB)) != 0)
        buf_append(context, &client->id, sizeof client->id);
}

static enum stop_phase catch_up(struct stop *s)
{
    if (!replicas_waited_for(s))
        return STOP_CATCHING_UP;
    if (is_asked(s, SHUTDOWN_SAVE) && !is_asked(s, SHUTDOWN_NOSAVE)) {
        enum err e = save_before_stop(watch_save(s->node->watch));

        if (e == ERR_AGAIN && !is_asked(s, SHUTDOWN_FORCE)) /* BGSAVE is running */
            return STOP_CATCHING_UP;
        if (e != OK && !is_asked(s, SHUTDOWN_FORCE) && node_shutdown_abort(s->node))
            return cancel(s);
    }
    if (!node_shutdown_commit(s->node))
        return cancel(s);
    if (s->catch_up.replicas == 0)
        return STOP_DONE;
    clients_list(s->node->clients, note_client, &s->closing);
    (void)clients_kill(s->node->clients, (const uint64_t *)s->closing.data, s->closing.size / sizeof(uint64_t));
    s->phase_deadline_ms = clock_steady_ms() + DISCONNECT_MS;
    return STOP_DISCONNECTING;
}

static bool clients_have_left(struct stop *s)
{
    for (; s->closing.size > 0; s->closing.size -= sizeof(uint64_t)) {
        struct client *client = clients_find(s->node->clients, ((const uint64_t *)(s->closing.data + s->closing.size))[-1]);

        if (client != NULL) {
            client_unref(client);
            return false;
        }
    }
    return true;
}

static enum stop_phase disconnect(struct stop *s)
{
    if ((!clients_have_left(s) && !is_late(s, s->phase_deadline_ms)) || !replicas_waited_for(s))
        return STOP_DISCONNECTING;
    buf_free(&s->closing);
    repl_catch_up_report(s->node->repl, &s->catch_up);
    return STOP_DONE;
}

static enum stop_phase next_phase(struct stop *s)
{
    if (!node_is_stopping(s->node))
        return s->phase == STOP_IDLE ? STOP_IDLE : cancel(s);
    switch (s->phase) {
    case STOP_IDLE:
        return begin(s);
    case STOP_HANDING_OVER:
        return hand_over(s);
    case STOP_REDIRECTING:
        return is_late(s, s->phase_deadline_ms) ? begin_catching_up(s) : STOP_REDIRECTING;
    case STOP_CATCHING_UP:
        return catch_up(s);
    case STOP_DISCONNECTING:
        return disconnect(s);
    case STOP_DONE:
        break;
    }
    return STOP_DONE;
}

enum stop_phase stop_step(struct stop *s)
{
    enum stop_phase before;

    if (s->phase == STOP_IDLE && !node_is_stopping(s->node)) /* cancelled before it began */
        clients_look_all(s->node->clients);
    do {
        before = s->phase;
        s->phase = next_phase(s);
    } while (s->phase != before);
    return s->phase;
}
