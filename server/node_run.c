/*
 * node_run.c - the main thread: signals, ticks, the listener; recovery on a thread beside the open port.
 */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <uv.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/progress.h"
#include "base/thread.h"
#include "engine/set/txn/recall.h"
#include "server/cluster/cluster_service.h"
#include "server/conf/config.h"
#include "server/http/http.h"
#include "server/lifecycle.h"
#include "server/memory_watch.h"
#include "server/migration/move.h"
#include "server/net/loop.h"
#include "server/node/node_priv.h"
#include "server/node/rehearsal.h"
#include "server/node_stop.h"
#include "server/ports.h"
#include "server/proxy/proxy.h"
#include "server/repair/repair.h"
#include "server/replication/repl.h"
#include "server/script/script.h"
#include "server/sentinel/sentinel.h"
#include "server/snapshot/archiver.h"
#include "server/start_settings.h"
#include "server/tls_reload.h"
#include "server/watchdog/watchdog.h"

enum { TICK_MS = 100, STOP_STEP_MS = 2 };

struct main_loop {
    struct node *node;
    uv_loop_t loop;
    uv_signal_t term, interrupt;
    uv_timer_t timer, stop_timer, memory_timer;
    struct memory_watch memory;
    struct stop stop;
    uv_async_t wake, recovered;
    struct recovery { /* on a thread of its own, from the listener's opening to on_recovered */
        pthread_t thread;
        const struct options *options;
        node_ready *ready;
        void *context;
        bool running;
        enum err error;
        char text[512];
    } recovery;
    struct ports *ports;
    struct tls_reload tls_reload;
};

static void close_handles(struct main_loop *m)
{
    uv_close((uv_handle_t *)&m->term, NULL);
    uv_close((uv_handle_t *)&m->interrupt, NULL);
    uv_close((uv_handle_t *)&m->timer, NULL);
    uv_close((uv_handle_t *)&m->stop_timer, NULL);
    uv_close((uv_handle_t *)&m->memory_timer, NULL);
    uv_close((uv_handle_t *)&m->wake, NULL);
    uv_close((uv_handle_t *)&m->recovered, NULL);
    ports_close(m->ports);
}

static void on_signal(uv_signal_t *handle, int number)
{
    struct main_loop *m = handle->data;
    unsigned how = (unsigned)config_int(m->node->config, number == SIGTERM ? "shutdown-on-sigterm" : "shutdown-on-sigint");

    log_event(LOG_WARNING, "Received %s, stopping", number == SIGTERM ? "SIGTERM" : "SIGINT");
    if (number == SIGINT && node_is_stopping(m->node)) /* a second Ctrl-C does not wait, as in Redis */
        how |= SHUTDOWN_NOW | SHUTDOWN_FORCE;
    rehearsal_cancel_restart(m->node);
    node_shutdown(m->node, how);
}

static void on_stop_step(uv_timer_t *timer)
{
    struct main_loop *m = timer->data;
    enum stop_phase phase;

    progress_loop_end(); /* a step may wait for a long time, for example in SHUTDOWN SAVE */
    phase = stop_step(&m->stop);
    if (phase == STOP_IDLE)
        uv_timer_stop(timer);
    else if (phase == STOP_DONE)
        close_handles(m);
}

static void on_main_wake(uv_async_t *async)
{
    struct main_loop *m = async->data;

    if (!uv_is_closing((uv_handle_t *)&m->wake))
        uv_timer_start(&m->stop_timer, on_stop_step, 0, STOP_STEP_MS);
}

static void on_memory_glance(uv_timer_t *timer)
{
    struct main_loop *m = timer->data;

    memory_watch_glance(&m->memory, m->node);
}

static void on_tick(uv_timer_t *timer)
{
    struct main_loop *m = timer->data;
    struct node *n = m->node;
    msec_t now_ms = clock_steady_ms();

    if (memory_watch_is_urgent(&m->memory, n))
        uv_timer_start(&m->memory_timer, on_memory_glance, MEMORY_GLANCE_MS, MEMORY_GLANCE_MS);
    else
        uv_timer_stop(&m->memory_timer);
    if (node_loading(n, NULL)) { /* the rooms that tick may use the log */
        memory_watch_loading(n);
        return;
    }
    progress_loop_turn();
    for (size_t i = 0; i < n->ticks && !atomic_load(&n->ticks_paused); i++)
        n->tick[i].tick(n->tick[i].context, now_ms);
}

/* ---- Recovery beside the open port ---- */

static void *recovery_thread(void *context)
{
    struct main_loop *m = context;
    struct recovery *r = &m->recovery;

    r->error = node_recover(m->node, r->options);
    if (r->error != OK)
        snprintf(r->text, sizeof r->text, "%s", err_text());
    uv_async_send(&m->recovered);
    return NULL;
}

static void recovery_join(struct main_loop *m)
{
    if (m->recovery.running)
        pthread_join(m->recovery.thread, NULL);
    m->recovery.running = false;
}

/* Everything that recovery made is visible to whoever sees that loading is over. */
static void serve_data(struct main_loop *m)
{
    struct node *n = m->node;

    repl_source_start(n->repl);
    atomic_store_explicit(&n->loading, false, memory_order_release);
    repl_start(n->repl);
    if (n->cluster_service != NULL)
        cluster_service_start(n->cluster_service);
    m->recovery.ready(m->recovery.context);
}

static void on_recovered(uv_async_t *async)
{
    struct main_loop *m = async->data;

    recovery_join(m);
    if (uv_is_closing((uv_handle_t *)&m->wake))
        return;
    if (m->recovery.error == OK)
        serve_data(m);
    else
        close_handles(m);
}

static void loop_init(struct main_loop *m, struct node *n)
{
    m->node = n;
    check(uv_loop_init(&m->loop) == 0);
    check(uv_async_init(&m->loop, &m->wake, on_main_wake) == 0);
    check(uv_async_init(&m->loop, &m->recovered, on_recovered) == 0);
    uv_signal_init(&m->loop, &m->term);
    uv_signal_init(&m->loop, &m->interrupt);
    uv_timer_init(&m->loop, &m->timer);
    uv_timer_init(&m->loop, &m->stop_timer);
    uv_timer_init(&m->loop, &m->memory_timer);
    m->stop = (struct stop){.node = n};
    m->term.data = m->interrupt.data = m->timer.data = m->stop_timer.data = m->memory_timer.data = m->wake.data = m->recovered.data = m;
    uv_signal_start(&m->term, on_signal, SIGTERM);
    uv_signal_start(&m->interrupt, on_signal, SIGINT);
    uv_timer_start(&m->timer, on_tick, TICK_MS, TICK_MS);
}

/*
 * A replica may still win an election that its master has asked for, as when all nodes stop together. It must do so before the last round,
 * or the repository would show a master without a successor. A master keeps its bus, by which it knows until when it may vouch for its log.
 */
static void finish_archive(struct node *n)
{
    if (n->cluster_service != NULL && node_is_replica(n))
        cluster_service_stop_bus(n->cluster_service);
    archiver_finish(n->archiver, config_int(n->config, "shutdown-timeout") * 1000);
}

enum err node_run(struct node *n, const struct options *o, node_ready *listening, node_ready *ready, void *context)
{
    struct main_loop m = {0};
    struct proxy *proxy = proxy_new(n);
    struct repair *repair = repair_new(n);
    struct workers *workers = NULL;
    struct http *http = NULL;
    struct sentinel *sentinel = NULL;
    struct watchdog *watchdog = watchdog_new(n, n->lock_fd);
    enum err e;

    m.recovery = (struct recovery){.options = o, .ready = ready, .context = context};
    loop_init(&m, n);
    n->wake = &m.wake;
    m.ports = ports_new(n, &m.loop);
    e = workers_start(n, n->workers, &workers);
    if (e == OK)
        e = ports_open(m.ports, workers);
    if (e == OK)
        e = proxy_open(proxy, workers);
    if (e == OK)
        e = http_open(n, workers, &http);
    if (e == OK)
        e = sentinel_open(n, &sentinel);
    if (e == OK && !rehearsal_is_on(n)) /* its seeds and its plans name nodes of production */
        e = repair_start(repair, workers);
    if (e == OK)
        e = tls_reload_start(&m.tls_reload, n);
    if (e == OK) {
        listening(context);
        if (!node_loading(n, NULL))
            serve_data(&m);
        else
            check(thread_start(&m.recovery.thread, "recovery", recovery_thread, &m) == OK);
        m.recovery.running = node_loading(n, NULL);
        uv_run(&m.loop, UV_RUN_DEFAULT);
        recovery_join(&m);
        if (m.recovery.error != OK && m.recovery.error != ERR_CLOSED)
            e = err_set(m.recovery.error, "%s", m.recovery.text);
    } else {
        char text[512];

        snprintf(text, sizeof text, "%s", err_text());
        close_handles(&m);
        uv_run(&m.loop, UV_RUN_DEFAULT);
        (void)err_set(e, "%s", text);
    }
    progress_loop_end();
    tls_reload_stop(&m.tls_reload);
    watchdog_stop(watchdog);
    if (e == OK && (atomic_load(&n->shutdown) & SHUTDOWN_NOW) == 0)
        proxy_drain(proxy, config_int(n->config, "shutdown-timeout") * 1000);
    proxy_close(proxy);
    commit_gate_stop(n->commit_gate);
    http_stop(http);
    sentinel_close(sentinel);
    n->wake = NULL;
    recall_for_good(node_set(n));
    scripts_stop(n, (atomic_load(&n->shutdown) & SHUTDOWN_NOSAVE) != 0);
    moves_stop(node_moves(n));
    repair_stop(repair);
    repl_stop(n->repl);
    if (workers != NULL)
        workers_stop(workers);
    workers_free(workers);
    if (n->archiver != NULL && e == OK && (atomic_load(&n->shutdown) & SHUTDOWN_NOW) == 0)
        finish_archive(n);
    repair_free(repair);
    proxy_free(proxy);
    ports_free(m.ports);
    http_free(http);
    watchdog_free(watchdog);
    check(uv_loop_close(&m.loop) == 0);
    return e;
}
