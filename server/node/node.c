/*
 * node.c - what rooms see of the composed server: accessors, hooks, the wish to stop.
 */
#include "server/node/node.h"

#include <stdlib.h>
#include <uv.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log_line.h"
#include "server/node/node_priv.h"

enum { SHUTDOWN_ASKED = 0x100, SHUTDOWN_COMMITTED = 0x200 };

/* ---- Accessors ---- */

struct set *node_set(struct node *n)
{
    return n->set;
}

struct store *node_store(struct node *n)
{
    return n->store;
}

struct wal *node_wal(struct node *n)
{
    return n->wal;
}

struct commit_gate *node_commit_gate(struct node *n)
{
    return n->commit_gate;
}

const struct journal *node_journal(struct node *n)
{
    return &n->journal;
}

struct config *node_config(struct node *n)
{
    return n->config;
}

struct cluster_service *node_cluster(struct node *n)
{
    return n->cluster ? node_bus(n) : NULL;
}

struct cluster_service *node_bus(struct node *n)
{
    return atomic_load_explicit(&n->loading, memory_order_acquire) ? NULL : n->cluster_service;
}

struct acl *node_acl(struct node *n)
{
    return n->acl;
}

struct pubsub *node_pubsub(struct node *n)
{
    return n->pubsub;
}

struct moves *node_moves(struct node *n)
{
    return atomic_load_explicit(&n->loading, memory_order_acquire) ? NULL : n->moves;
}

struct snapshots *node_snapshots(struct node *n)
{
    return n->snapshots;
}

struct integrity *node_integrity(struct node *n)
{
    return n->integrity;
}

struct repl *node_replication(struct node *n)
{
    return n->repl;
}

struct clients *node_clients(struct node *n)
{
    return n->clients;
}

const struct registry *node_registry(struct node *n)
{
    return n->registry;
}

struct stats *node_stats(struct node *n)
{
    return n->stats;
}

struct pool *node_pool(struct node *n)
{
    return n->pool;
}

struct waiting *node_waiting(struct node *n)
{
    return n->waiting;
}

struct busy *node_busy(struct node *n)
{
    return n->busy;
}

struct tls_settings *node_tls(struct node *n)
{
    return n->tls;
}

struct remotes *node_remotes(struct node *n)
{
    return n->remotes;
}

struct watch *node_watch(struct node *n)
{
    return n->watch;
}

struct scripts *node_scripts(struct node *n)
{
    return n->scripts;
}

unsigned node_databases(const struct node *n)
{
    return n->databases;
}

bool node_is_cluster(const struct node *n)
{
    return n->cluster;
}

bool node_is_group(const struct node *n)
{
    return n->group_board != NULL;
}

bool node_has_bus(const struct node *n)
{
    return node_is_cluster(n) || node_is_group(n);
}

bool node_is_witness(const struct node *n)
{
    return atomic_load(&n->witness);
}

int node_port(const struct node *n)
{
    return n->port;
}

int node_tls_port(const struct node *n)
{
    return n->tls_port;
}

const char *node_dir(const struct node *n)
{
    return n->dir;
}

const char *node_log_dir(const struct node *n)
{
    return n->log_dir;
}

bool node_imports_leftover(const struct node *n)
{
    return n->imports_leftover;
}

const char *node_config_file(const struct node *n)
{
    return n->config_file;
}

const char *node_run_id(const struct node *n)
{
    return n->run_id;
}

msec_t node_started_ms(const struct node *n)
{
    return n->started_ms;
}

size_t node_workers(const struct node *n)
{
    return n->workers;
}

msec_t node_now(const struct node *n)
{
    (void)n;
    return clock_ms(CLOCK_REALTIME);
}

bool node_is_replica(const struct node *n)
{
    return atomic_load_explicit(&n->replica, memory_order_relaxed);
}

void node_set_replica(struct node *n, bool replica)
{
    if (n->role_hook != NULL && node_is_replica(n) != replica)
        n->role_hook(n->role_hook_context, replica);
    if (atomic_exchange(&n->replica, replica) != replica)
        atomic_store(&n->promoted, !replica);
    log_role_set(replica);
}

bool node_is_promoted(const struct node *n)
{
    return atomic_load(&n->promoted);
}

/* ---- Hooks ---- */

void node_set_role_hook(struct node *n, node_role_hook *hook, void *context)
{
    n->role_hook = hook;
    n->role_hook_context = context;
}

void node_set_route(struct node *n, node_gate *route, void *context)
{
    n->route = route;
    n->route_context = context;
}

void node_set_memory_short(struct node *n, bool is_short)
{
    atomic_store(&n->memory_short, is_short);
}

void node_set_stream_node_entries(struct node *n, uint64_t entries)
{
    atomic_store(&n->stream_node_entries, entries);
}

uint64_t node_stream_node_entries(const struct node *n)
{
    return atomic_load_explicit(&n->stream_node_entries, memory_order_relaxed);
}

bool node_memory_short(const struct node *n)
{
    return atomic_load_explicit(&n->memory_short, memory_order_relaxed);
}

void node_set_objects_share(struct node *n, uint64_t bytes)
{
    atomic_store(&n->objects_share, bytes);
}

uint64_t node_memory_total(const struct node *n)
{
    return atomic_load_explicit(&n->memory_total, memory_order_relaxed);
}

uint64_t node_objects_share(const struct node *n)
{
    return atomic_load(&n->objects_share);
}

void node_set_functions(struct node *n, const struct node_functions *f)
{
    n->functions = f;
}

const struct node_functions *node_functions(const struct node *n)
{
    return n->functions;
}

void node_set_exec_guard(struct node *n, node_exec_guard *guard, void *context)
{
    n->exec_guard = guard;
    n->exec_guard_context = context;
}

void node_set_permit(struct node *n, node_gate *permit, void *context)
{
    n->permit = permit;
    n->permit_context = context;
}

void node_add_admit(struct node *n, node_gate *admit, void *context)
{
    check(n->admits < NODE_HOOKS_MAX);
    n->admit[n->admits++] = (struct node_admit_hook){admit, context};
}

void node_set_authentication(struct node *n, node_authenticate *authenticate, node_default_user *default_user,
                             void *context)
{
    n->authenticate = authenticate;
    n->default_user = default_user;
    n->authentication_context = context;
}

enum err node_authenticate_session(struct node *n, struct session *s, struct slice user, struct slice password)
{
    return n->authenticate(n->authentication_context, s, user, password);
}

void node_add_session_end(struct node *n, node_session_end *end, void *context)
{
    check(n->session_ends < NODE_HOOKS_MAX);
    n->session_end[n->session_ends++] = (struct node_end_hook){end, context};
}

void node_set_observe(struct node *n, node_observe *observe, void *context)
{
    n->observe = observe;
    n->observe_context = context;
}

void node_set_deliver(struct node *n, node_deliver *deliver, void *context)
{
    n->deliver = deliver;
    n->deliver_context = context;
}

void node_set_read(struct node *n, node_read *read, void *context)
{
    n->read = read;
    n->read_context = context;
}

void node_observe_from(struct node *n, int64_t duration_us, int64_t bytes)
{
    atomic_store(&n->observe_from_us, duration_us);
    atomic_store(&n->observe_from_bytes, bytes);
}

struct slot_usage *node_slot_usage(const struct node *n)
{
    return n->slot_usage;
}

struct hot_keys *node_hot_keys(const struct node *n)
{
    return n->hot_keys;
}

void node_pause_ticks(struct node *n, bool paused)
{
    atomic_store(&n->ticks_paused, paused);
}

void node_add_tick(struct node *n, node_tick *tick, void *context)
{
    check(n->ticks < NODE_HOOKS_MAX);
    n->tick[n->ticks++] = (struct node_tick_hook){tick, context};
}

/* ---- Shutdown ---- */

void node_shutdown(struct node *n, unsigned how)
{
    atomic_fetch_or(&n->shutdown, SHUTDOWN_ASKED | how);
    if (n->wake != NULL)
        uv_async_send(n->wake);
}

bool node_shutdown_abort(struct node *n)
{
    unsigned was = atomic_load(&n->shutdown);

    while (was != 0 && (was & SHUTDOWN_COMMITTED) == 0)
        if (atomic_compare_exchange_weak(&n->shutdown, &was, 0))
            return true;
    return false;
}

bool node_shutdown_commit(struct node *n)
{
    unsigned was = atomic_load(&n->shutdown);

    while (was != 0)
        if (atomic_compare_exchange_weak(&n->shutdown, &was, was | SHUTDOWN_COMMITTED))
            return true;
    return false;
}

bool node_is_stopping(const struct node *n)
{
    return atomic_load(&n->shutdown) != 0;
}

/* ---- Loading ---- */

bool node_loading(const struct node *n, struct node_loading *out)
{
    if (!atomic_load_explicit(&n->loading, memory_order_acquire))
        return false;
    if (out != NULL)
        *out = (struct node_loading){.since_ms = atomic_load(&n->loading_since_ms),
                                     .total = atomic_load(&n->loading_end) - atomic_load(&n->loading_from),
                                     .done = atomic_load(&n->loading_at) - atomic_load(&n->loading_from)};
    return true;
}

void node_imported(const struct node *n, uint64_t *keys, uint64_t *expired)
{
    bool is_loading = node_loading(n, NULL);

    *keys = is_loading ? 0 : n->imported_keys;
    *expired = is_loading ? 0 : n->imported_expired;
}
