/*
 * watchdog.c - two threads: one judges and never touches the disk, and the other probes the disk and may hang.
 */
#include "server/watchdog/watchdog.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/background.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "server/client/fence.h"
#include "server/conf/config.h"
#include "server/node/health.h"
#include "server/node/health_state.h"
#include "server/node/node.h"
#include "server/stat/watch.h"
#include "server/watchdog/crash_count.h"
#include "server/watchdog/stall.h"

enum {
    TICK_MS = 100,
    ELAPSED_MAX_MS = 3 * TICK_MS, /* after a longer pause of this thread, the others have probably stood still too */
    PROBES_PER_PATIENCE = 4,
    PROBE_PERIOD_MAX_MS = 5000,
    CRASH_LOOP_RUNS = 3,
    STABLE_RUN_PATIENCES = 2,
};

struct watchdog {
    /* Set once */
    struct node *node;
    struct health_state *state;
    int lock_fd;
    struct background judge, prober;

    /* The judge's */
    struct progress_observer *observer;
    struct stall stall;
    msec_t observed_ms, probe_asked_ms;
    unsigned logged_causes;
    bool was_fenced;
    bool stalled_as_master; /* during the current stall */

    /* Under lock, which is a leaf */
    pthread_mutex_t lock;
    struct probe_result probe;
    struct probe_space space;

    /* Any thread */
    atomic_bool is_crashing;
    _Atomic enum progress_kind waiting;
    _Atomic uint64_t stalls;
};

static msec_t setting(const struct watchdog *w, const char *name)
{
    return config_int(node_config(w->node), name);
}

static msec_t patience_of(const struct watchdog *w)
{
    return health_patience_of(setting(w, "health-timeout"), setting(w, "cluster-node-timeout"));
}

/* ---- Probing ---- */

static void measure_space(struct watchdog *w)
{
    const struct probe_space space = probe_space(node_dir(w->node));

    pthread_mutex_lock(&w->lock);
    w->space = space;
    pthread_mutex_unlock(&w->lock);
}

static void run_prober(void *context)
{
    struct watchdog *w = context;
    struct probe *probe = probe_new(node_dir(w->node));
    bool is_stable = node_has_bus(w->node);
    msec_t first_ms = 0;

    while (background_wait(&w->prober, BACKGROUND_FOREVER)) {
        struct probe_result result;

        measure_space(w);
        if (patience_of(w) == 0)
            continue;
        result = probe_run(probe);
        pthread_mutex_lock(&w->lock);
        w->probe = result;
        pthread_mutex_unlock(&w->lock);
        background_wake(&w->judge);
        if (first_ms == 0)
            first_ms = result.began_ms;
        if (!is_stable && result.began_ms - first_ms >= STABLE_RUN_PATIENCES * patience_of(w)) {
            is_stable = true;
            crash_count_clear(w->lock_fd);
            atomic_store(&w->is_crashing, false);
        }
    }
    probe_free(probe);
}

static struct probe_result newest_probe(struct watchdog *w)
{
    struct probe_result result;

    pthread_mutex_lock(&w->lock);
    result = w->probe;
    pthread_mutex_unlock(&w->lock);
    return result;
}

static void schedule_probe(struct watchdog *w, const struct stall_sample *sample)
{
    const bool is_urgent = atomic_load(&w->state->proof_wanted) || sample->probe.failed != 0;
    const msec_t period_ms = is_urgent ? TICK_MS : sample->patience_ms / PROBES_PER_PATIENCE;
    const msec_t age_ms = sample->now_ms - w->probe_asked_ms;
    const bool is_due = age_ms >= PROBE_PERIOD_MAX_MS || (sample->patience_ms != 0 && age_ms >= period_ms);

    if (!is_due || node_loading(w->node, NULL))
        return;
    w->probe_asked_ms = sample->now_ms;
    background_wake(&w->prober);
}

/* ---- Judging ---- */

static void publish(struct watchdog *w, msec_t patience_ms)
{
    const bool is_crashing = patience_ms != 0 && atomic_load(&w->is_crashing);

    if (w->stall.kinds != 0 && !node_health_is_stalled(w->node))
        atomic_fetch_add(&w->stalls, 1);
    atomic_store(&w->waiting, w->stall.waiting);
    atomic_store(&w->state->wait_ms, w->stall.wait_ms);
    atomic_store(&w->state->proof_ms, w->stall.proof_ms);
    atomic_store(&w->state->watchdog_causes, stall_causes(&w->stall) | (is_crashing ? HEALTH_CRASHING : 0));
}

/*
 * A master that is cut off, or whose bus thread hangs, is replaced without resigning. Its lease refuses new writes, but those that wait for
 * the disk would be acknowledged afterwards. The lease can end before the patience does, so a long wait is enough here.
 */
static bool is_replaced_unawares(const struct watchdog *w, msec_t now_ms)
{
    const msec_t replaceable_ms = atomic_load(&w->state->replaceable_ms);

    if (replaceable_ms == 0 || now_ms + TICK_MS < replaceable_ms)
        return false;
    return w->stall.kinds != 0 || w->stall.wait_ms >= health_patience_of(HEALTH_TIMEOUT_AUTO, setting(w, "cluster-node-timeout")) / 2;
}

static void update_fence(struct watchdog *w, msec_t now_ms)
{
    const bool is_replica = node_is_replica(w->node);
    bool cannot_redirect; /* clients with an old slot map still come to a former master */

    w->stalled_as_master = w->stall.kinds != 0 && (w->stalled_as_master || atomic_load(&w->state->replaceable_ms) != 0);
    cannot_redirect = is_replica && w->stalled_as_master && stall_blocks_replies(&w->stall);
    clients_fence(node_clients(w->node), FENCE_WATCHDOG, cannot_redirect || is_replaced_unawares(w, now_ms));
}

static const char *waiting_for(const struct watchdog *w, msec_t wait_ms)
{
    return wait_ms > 0 ? progress_kind_name(atomic_load(&w->waiting)) : "none";
}

static void log_changes(struct watchdog *w)
{
    const unsigned causes = node_health(w->node);
    const bool is_fenced = clients_are_fenced(node_clients(w->node));
    char text[HEALTH_TEXT_SIZE];

    if (causes != w->logged_causes)
        log_event(LOG_WARNING, "health_changed status=%s waiting_for=%s wait_ms=%lld probe_failed=%d", health_causes_text(causes, text),
                  waiting_for(w, w->stall.wait_ms), (long long)w->stall.wait_ms, w->stall.failing_ms != 0);
    if (is_fenced != w->was_fenced)
        log_event(LOG_WARNING, "health_fenced=%d: %s", is_fenced,
                  is_fenced ? "a replica may take over, so all client connections are closed" : "clients are accepted again");
    w->logged_causes = causes;
    w->was_fenced = is_fenced;
}

static void judge(struct watchdog *w)
{
    struct stall_sample sample = {.now_ms = clock_steady_ms(),
                                  .patience_ms = patience_of(w),
                                  .reserve_bytes = (uint64_t)setting(w, "disk-free-min"),
                                  .probe = newest_probe(w)};
    const msec_t elapsed_ms = sample.now_ms - w->observed_ms;

    w->observed_ms = sample.now_ms;
    progress_observe(w->observer, elapsed_ms <= ELAPSED_MAX_MS ? elapsed_ms : TICK_MS, sample.waits_ms);
    stall_judge(&w->stall, &sample);
    publish(w, sample.patience_ms);
    update_fence(w, sample.now_ms);
    schedule_probe(w, &sample);
    log_changes(w);
}

static void run_judge(void *context)
{
    struct watchdog *w = context;

    while (background_wait(&w->judge, TICK_MS))
        judge(w);
}

/* ---- INFO ---- */

static void info_number(struct buf *out, const char *name, int64_t value)
{
    buf_append_format(out, "%s:%lld\r\n", name, (long long)value);
}

static void info_space(struct watchdog *w, struct buf *out)
{
    struct probe_space space;

    pthread_mutex_lock(&w->lock);
    space = w->space;
    pthread_mutex_unlock(&w->lock);
    if (space.total_bytes == 0)
        return;
    info_number(out, "disk_free_bytes", (int64_t)space.free_bytes);
    info_number(out, "disk_total_bytes", (int64_t)space.total_bytes);
    info_number(out, "disk_free_min_bytes", setting(w, "disk-free-min"));
}

static void info_section(void *context, struct buf *out)
{
    struct watchdog *w = context;
    const unsigned causes = node_health(w->node);
    const msec_t wait_ms = atomic_load(&w->state->wait_ms);
    char text[HEALTH_TEXT_SIZE];

    buf_append_format(out, "health_status:%s\r\n", health_causes_text(causes, text));
    info_number(out, "health_ok", causes == 0);
    info_number(out, "health_timeout_ms", patience_of(w));
    info_number(out, "health_wait_ms", wait_ms);
    buf_append_format(out, "health_waiting_for:%s\r\n", waiting_for(w, wait_ms));
    info_number(out, "health_probe_ms", newest_probe(w).slowest_ms);
    info_number(out, "health_stalls", (int64_t)atomic_load(&w->stalls));
    info_number(out, "health_fenced", clients_are_fenced(node_clients(w->node)));
    info_number(out, "health_takeovers", (int64_t)atomic_load(&w->state->takeovers));
    info_number(out, "health_hold_down_ms", atomic_load(&w->state->hold_down_ms));
    info_space(w, out);
}

/* ---- Life ---- */

struct watchdog *watchdog_new(struct node *n, int lock_fd)
{
    struct watchdog *w = xcalloc(1, sizeof *w);

    w->node = n;
    w->state = node_health_state(n);
    w->lock_fd = lock_fd;
    w->observer = progress_observer_new();
    w->observed_ms = w->probe_asked_ms = clock_steady_ms();
    pthread_mutex_init(&w->lock, NULL);
    atomic_init(&w->is_crashing, !node_has_bus(n) && patience_of(w) != 0 && crash_count_begin(lock_fd) >= CRASH_LOOP_RUNS);
    publish(w, patience_of(w));
    measure_space(w);
    watch_section_add(node_watch(n), "health", info_section, w);
    check(background_start(&w->prober, "disk-probe", run_prober, w) == OK);
    check(background_start(&w->judge, "watchdog", run_judge, w) == OK);
    return w;
}

void watchdog_stop(struct watchdog *w)
{
    background_stop(&w->prober);
    background_stop(&w->judge);
    crash_count_clear(w->lock_fd);
}

void watchdog_free(struct watchdog *w)
{
    if (w == NULL)
        return;
    progress_observer_free(w->observer);
    pthread_mutex_destroy(&w->lock);
    free(w);
}
