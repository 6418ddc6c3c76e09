/*
 * repl.c - replication as a whole: opening it with the right history, its settings, its gates, its threads.
 */
#include "server/replication/repl.h"

#include <stdlib.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "engine/set/copy/stage.h"
#include "server/conf/config.h"
#include "server/replication/repl_priv.h"
#include "server/replication/state/repl_archived.h"
#include "server/replication/state/repl_backup_times.h"
#include "server/replication/state/repl_holdings.h"
#include "server/replication/state/repl_ledger.h"
#include "server/replication/state/repl_region.h"
#include "server/replication/state/repl_users.h"
#include "server/replication/state/repl_verify.h"
#include "server/run/facts.h"
#include "server/run/gate.h"
#include "server/run/registry.h"
#include "server/run/session.h"
#include "server/stat/watch.h"

/* ---- Settings ---- */

static enum err settings_read(void *context, struct config *c)
{
    struct repl *r = context;
    struct repl_settings *s = &r->settings;
    struct buf repository = {0};

    atomic_store(&s->archives, config_string(c, "archive-repository", &repository)[0] != '\0');
    buf_free(&repository);
    atomic_store(&s->timeout_ms, config_int(c, "repl-timeout") * 1000);
    atomic_store(&s->ping_ms, config_int(c, "repl-ping-replica-period") * 1000);
    atomic_store(&s->max_lag_ms, config_int(c, "min-replicas-max-lag") * 1000);
    atomic_store(&s->min_replicas, atomic_load(&s->max_lag_ms) > 0 ? config_int(c, "min-replicas-to-write") : 0);
    atomic_store(&s->copies_max, config_int(c, "repl-copies-max"));
    atomic_store(&s->copy_hold_ms, config_int(c, "repl-copy-hold-seconds") * 1000);
    atomic_store(&s->apply_threads, config_int(c, "repl-apply-threads"));
    atomic_store(&s->copy_files, config_bool(c, "repl-copy-files"));
    atomic_store(&s->priority, config_int(c, "replica-priority"));
    atomic_store(&s->serve_stale, config_bool(c, "replica-serve-stale-data"));
    atomic_store(&s->announced, config_bool(c, "replica-announced"));
    atomic_store(&s->skips_unapplied, config_bool(c, "replica-skip-unapplied"));
    atomic_store(&s->follows_empty_master, config_bool(c, "replica-follow-empty-master"));
    atomic_store(&s->node_timeout_ms, config_int(c, "cluster-node-timeout"));
    atomic_store(&s->no_failover, node_has_bus(r->node) && config_bool(c, "cluster-replica-no-failover"));
    pthread_mutex_lock(&r->list.lock);
    repl_count_good(r, clock_steady_ms());
    pthread_mutex_unlock(&r->list.lock);
    return OK;
}

/*
 * Its log is its primary's stream, byte for byte: there is no place in it for writes of its own. In a
 * cluster a replica sends writers to their master, whatever this says.
 */
static enum err read_only(void *context, struct config *c)
{
    const struct repl *r = context;

    if (config_bool(c, "replica-read-only") || node_is_cluster(r->node))
        return OK;
    return err_set(ERR_INVALID, "a replica cannot be written to, because its log must be identical to its master's");
}

/* From a file of Redis: the node starts, says so, and tells the truth when it is asked. */
static void read_only_settle(struct repl *r, struct config *c)
{
    struct config_change yes = {.option = option_find(SLICE_LITERAL("replica-read-only")), .value = SLICE_LITERAL("yes"),
                                .name = SLICE_LITERAL("replica-read-only")};
    size_t failed;

    if (read_only(r, c) == OK)
        return;
    log_event(LOG_WARNING, "replica-read-only no has no effect: %s", err_text());
    check(config_set(c, &yes, 1, true, &failed) == OK);
}

static void settings_open(struct repl *r)
{
    static const char *const names[] = {"repl-timeout", "repl-ping-replica-period", "min-replicas-to-write",
                                        "min-replicas-max-lag", "replica-priority", "replica-serve-stale-data",
                                        "replica-announced", "repl-copies-max", "repl-copy-files", "repl-copy-hold-seconds",
                                        "repl-apply-threads", "replica-skip-unapplied", "replica-follow-empty-master",
                                        "cluster-node-timeout", "cluster-replica-no-failover", "archive-repository"};
    struct config *c = node_config(r->node);

    (void)settings_read(r, c);
    read_only_settle(r, c);
    config_on_change(c, "replica-read-only", CONFIG_CHECK, read_only, r);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        config_on_change(c, names[i], CONFIG_APPLY, settings_read, r);
}

/* ---- Gates ---- */

/*
 * CLIENT CAPA redirect: a standalone replica names its master for writes, and for reads unless the client has sent READONLY. During
 * FAILOVER the new master may still be a replica, and would send the client back.
 */
static enum err redirect(struct repl *r, const struct gate *g)
{
    const struct session *s = g->session;
    char host[REPL_HOST_MAX];
    int port;

    if (s->in_script || node_is_cluster(r->node) || (g->command->flags & (s->readonly ? FACT_WRITE : FACT_WRITE | FACT_READONLY)) == 0 ||
        atomic_load(&r->role.failover_state) != FAILOVER_NONE)
        return OK;
    port = repl_master_address(r, host);
    return host[0] != '\0' ? gate_refuse(g, "REDIRECT %s:%d", host, port) : OK;
}

/*
 * The link thread records a missing change before it unlocks the slots, so no client reads the partly changed keys. PING is still answered,
 * because a failed health check could restart the node during its full sync.
 */
static enum err refuse_if_incomplete(struct repl *r, const struct gate *g)
{
    if (__builtin_expect(!repl_is_incomplete(r), 1) || strcmp(g->command->name, "ping") == 0)
        return OK;
    return gate_refuse(g, "MASTERDOWN This replica lacks a change of its master and waits for a full sync");
}

static enum err gate(void *context, const struct gate *g)
{
    struct repl *r = context;
    int64_t least = atomic_load_explicit(&r->settings.min_replicas, memory_order_relaxed);
    bool write = (g->command->flags & FACT_WRITE) != 0;

    if (!node_is_replica(r->node)) {
        if (write && repl_data_lost(r)) /* commands with keys are refused earlier, by the route */
            return gate_refuse(g, "CLUSTERDOWN %s", repl_data_lost_text(r));
        if (__builtin_expect(write && least > 0, 0) && (int64_t)atomic_load(&r->list.good) < least)
            return gate_refuse(g, "NOREPLICAS Not enough good replicas to write.");
        return OK;
    }
    if (__builtin_expect(g->session->follows_redirects, 0))
        TRY(redirect(r, g));
    if (write)
        return gate_refuse(g, "READONLY You can't write against a read only replica.");
    if ((g->command->flags & FACT_STALE) != 0)
        return OK;
    if (!atomic_load_explicit(&r->settings.serve_stale, memory_order_relaxed) && repl_link_state(r) != REPL_LINK_CONNECTED)
        return gate_refuse(g, "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.");
    return refuse_if_incomplete(r, g);
}

/* ---- Life ---- */

static void tick(void *context, msec_t now_ms)
{
    struct repl *r = context;

    if (!r->started)
        return;
    repl_feed_tick(r, now_ms);
    repl_failover_tick(r, now_ms);
    repl_damage_tick(r, now_ms);
    repl_lost_tick(r);
    repl_generation_tick(r);
    repl_region_tick(r);
    repl_holdings_tick(r);
    repl_verify_tick(r, now_ms);
}

static bool syncs_every_write(struct repl *r)
{
    struct buf text = {0};
    bool always = strcmp(config_string(node_config(r->node), "appendfsync", &text), "always") == 0;

    buf_free(&text);
    return always;
}

/*
 * A log that followed another node goes on with that one's history only as its replica. A primary whose log may have lost
 * its end must not go on with a history of which replicas may know more.
 */
static enum err history_open(struct repl *r, bool lossless)
{
    bool was_replica, has_primary;
    char **words = NULL;
    size_t count = config_words(node_config(r->node), "replicaof", &words);
    enum err e = OK;

    has_primary = count == 2 && !node_has_bus(r->node);
    if (has_primary) {
        snprintf(r->link.host, sizeof r->link.host, "%s", words[0]);
        r->link.port = atoi(words[1]);
        atomic_store(&r->link.state, REPL_LINK_CONNECT);
    }
    config_words_free(words, count);
    TRY(repl_copy_load(r));
    was_replica = control_get(r->control).follows;
    if (has_primary || (was_replica && node_has_bus(r->node)))
        return repl_role_follow(r);
    if (was_replica) {
        if ((e = repl_check_promotion(r)) != OK)
            return err_context(e, "cannot start without replicaof");
        return repl_role_lead(r);
    }
    if (!lossless && wal_tail(r->wal) > 0)
        e = repl_role_begin_history(r, syncs_every_write(r) ? LAST_WRITES_ALL : 0);
    return e;
}

enum err repl_open(struct node *n, bool lossless, struct repl **out)
{
    struct repl *r = xcalloc(1, sizeof *r);
    enum err e;

    r->node = n;
    r->wal = node_wal(n);
    r->control = wal_control(r->wal);
    r->failover = xcalloc(1, sizeof *r->failover);
    pthread_mutex_init(&r->role.lock, NULL);
    pthread_mutex_init(&r->role.publish_lock, NULL);
    pthread_mutex_init(&r->link.lock, NULL);
    pthread_mutex_init(&r->list.lock, NULL);
    settings_open(r);
    repl_region_open(r);
    repl_dialect_open(r);
    repl_verify_open(r);
    repl_ledger_open(r);
    repl_holdings_open(r);
    repl_backup_times_open(r);
    repl_archived_open(r);
    repl_users_open(r);
    repl_copy_open(r);
    repl_marks_open(r);
    repl_master_open(r);
    repl_replica_open(r);
    e = history_open(r, lossless);
    if (e == OK && !lossless)
        e = wal_loss_handled(r->wal);
    if (e == OK)
        e = repl_sync_open(r);
    if (e == OK)
        e = repl_holdings_load(r);
    if (e == OK && !repl_holdings_prepared(r, NULL))
        e = set_stage_clear(node_set(n)); /* what a copy left that a crash has cut in two */
    if (e != OK) {
        repl_close(r);
        return e;
    }
    node_add_admit(n, gate, r);
    node_add_session_end(n, repl_session_end, r);
    node_add_tick(n, tick, r);
    repl_master_add_gauges(r);
    repl_replica_add_gauges(r);
    watch_section_add(node_watch(n), "replication", repl_info, r);
    *out = r;
    return OK;
}

void repl_start(struct repl *r)
{
    repl_master_start(r);
    repl_sync_start(r);
    repl_link_start(r);
    r->started = true;
}

void repl_stop(struct repl *r)
{
    if (r == NULL || !r->started)
        return;
    r->started = false;
    atomic_store(&r->stopping, true);
    repl_link_stop(r);
    repl_holdings_stop(r);
    repl_sync_stop(r);
    repl_master_stop(r);
}

void repl_close(struct repl *r)
{
    if (r == NULL)
        return;
    repl_replica_close(r);
    repl_master_close(r);
    repl_sync_close(r);
    repl_verify_close(r);
    repl_ledger_close(r);
    repl_holdings_close(r);
    repl_archived_close(r);
    repl_backup_times_close(r);
    repl_marks_close(r);
    repl_copy_close(r);
    repl_region_close(r);
    pthread_mutex_destroy(&r->role.lock);
    pthread_mutex_destroy(&r->role.publish_lock);
    pthread_mutex_destroy(&r->link.lock);
    pthread_mutex_destroy(&r->list.lock);
    free(r->failover);
    free(r);
}
