/*
 * repl_copy_state.c - the state of this node's copy of the data: its changes, and the verdict of copy_rules.h on it.
 *
 * What must survive a restart is in the control file (persistence/control_state.h), and the rest is in r->copy->
 */
#include "server/replication/state/repl_copy_state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/log.h"
#include "engine/set/set.h"
#include "engine/store/damage.h"
#include "server/replication/state/repl_state.h"
#include "server/replication/state/repl_unapplied.h"
#include "server/replication/state/slot_imports.h"

enum { REPL_SOURCE_MAX = REPL_HOST_MAX + 8 }; /* host:port, or a node id */
static_assert((int)REPL_SOURCE_MAX <= (int)CONTROL_TEXT_MAX, "the control file holds the name of any master");

struct repl_copy {
    /* Under link.lock */
    bool is_confirmed;
    bool has_peer; /* a server has answered at the master's address, and neither a stream nor a full sync has begun since */
    struct copy_peer peer;
    bool had_keys; /* this node, when that server answered */
    struct repl_cluster_view cluster;

    /* Any thread */
    atomic_bool started_empty; /* for INFO: as the control file had it at the start, or this process began as a master without data */
    atomic_bool data_lost;     /* as in `cluster`, for commands to read without a lock */
    atomic_uint identity;      /* likewise */
};

void repl_copy_open(struct repl *r)
{
    r->copy = xcalloc(1, sizeof *r->copy);
}

void repl_copy_close(struct repl *r)
{
    free(r->copy);
}

/* ---- The verdict ---- */

/* Under link.lock, or before the threads start. */
static void name_master(const struct repl *r, char out[REPL_SOURCE_MAX])
{
    if (node_has_bus(r->node))
        snprintf(out, REPL_SOURCE_MAX, "%s", r->link.primary_id);
    else
        snprintf(out, REPL_SOURCE_MAX, "%s:%u", r->link.host, (unsigned)(uint16_t)r->link.port);
}

/* Under link.lock. */
static bool is_from_master(const struct repl *r)
{
    const struct control_state state = control_get(r->control);
    char master[REPL_SOURCE_MAX];

    name_master(r, master);
    return state.source[0] != '\0' && strcmp(master, state.source) == 0;
}

bool repl_source_is_master(struct repl *r)
{
    bool same;

    pthread_mutex_lock(&r->link.lock);
    same = is_from_master(r);
    pthread_mutex_unlock(&r->link.lock);
    return same;
}

bool repl_source_may_be_master(struct repl *r)
{
    bool has_keys_of_shard;

    pthread_mutex_lock(&r->link.lock);
    has_keys_of_shard = r->copy->cluster.has_keys_of_shard;
    pthread_mutex_unlock(&r->link.lock);
    return has_keys_of_shard || repl_source_is_master(r);
}

uint64_t repl_key_count(struct repl *r)
{
    uint64_t keys = 0;

    for (unsigned db = 0; db < node_databases(r->node); db++)
        keys += set_keys(node_set(r->node), db);
    return keys;
}

/* Under link.lock. A full sync at position 0 can bring keys, because an import is not logged. */
static enum copy_source source_of(struct repl *r)
{
    if (is_from_master(r) && (wal_tail(r->wal) > 0 || r->copy->had_keys))
        return COPY_FROM_MASTER;
    return r->copy->cluster.has_keys_of_shard ? COPY_FROM_SHARD : COPY_FROM_ELSEWHERE;
}

/* Under link.lock. */
static enum copy_phase phase_of(struct repl *r)
{
    if (!node_is_replica(r->node))
        return repl_data_lost(r) ? COPY_MASTER_LOST : COPY_MASTER;
    if (r->copy->is_confirmed)
        return COPY_CONFIRMED;
    return repl_link_state(r) == REPL_LINK_SYNC ? COPY_REPLACING : COPY_UNCONFIRMED;
}

static enum copy_setup setup_of(const struct repl *r)
{
    if (!node_has_bus(r->node))
        return COPY_STANDALONE;
    return atomic_load(&r->synchronous) ? COPY_SYNC_SHARD : COPY_CLUSTER;
}

static enum copy_damage damage_of(const struct store *store)
{
    if (store_is_incomplete(store))
        return COPY_DAMAGE_SKIPPED_CHANGE;
    return store_is_damaged(store) ? COPY_DAMAGED : COPY_INTACT;
}

/* Under link.lock. */
static struct copy_state state_of(struct repl *r)
{
    return (struct copy_state){
        .setup = setup_of(r),
        .phase = phase_of(r),
        .source = source_of(r),
        .damage = damage_of(node_store(r->node)),
        .has_keys = r->copy->had_keys,
        .lacks_change = atomic_load(&r->unapplied.lacks_change),
        .master_has_failed = r->copy->cluster.master_has_failed,
        .skips_unapplied = atomic_load(&r->settings.skips_unapplied),
        .follows_empty_master = atomic_load(&r->settings.follows_empty_master),
    };
}

struct copy_verdict repl_verdict_locked(struct repl *r)
{
    const struct copy_state state = state_of(r);

    return copy_decide(&state, r->copy->has_peer ? &r->copy->peer : NULL);
}

struct copy_verdict repl_verdict(struct repl *r)
{
    struct copy_verdict verdict;

    pthread_mutex_lock(&r->link.lock);
    verdict = repl_verdict_locked(r);
    pthread_mutex_unlock(&r->link.lock);
    return verdict;
}

struct copy_verdict repl_verdict_on_peer(struct repl *r, const struct copy_peer *peer)
{
    const bool had_keys = repl_key_count(r) > 0;
    struct copy_verdict verdict;

    pthread_mutex_lock(&r->link.lock);
    r->copy->had_keys = had_keys;
    r->copy->has_peer = true;
    r->copy->peer = *peer;
    verdict = repl_verdict_locked(r);
    r->copy->is_confirmed = verdict.is_complete;
    pthread_mutex_unlock(&r->link.lock);
    return verdict;
}

bool repl_refuses_data_of_master(struct repl *r)
{
    const enum copy_follow follow = repl_verdict(r).follow;

    return follow == COPY_REFUSE_EMPTY || follow == COPY_REFUSE_SHORTENED || follow == COPY_REFUSE_OTHER_SERVER;
}

enum err repl_check_promotion(struct repl *r)
{
    struct copy_state state;

    if (node_has_bus(r->node)) /* the core has decided, from repl_report */
        return OK;
    pthread_mutex_lock(&r->link.lock);
    state = state_of(r);
    pthread_mutex_unlock(&r->link.lock);
    state.phase = COPY_UNCONFIRMED; /* also at a start, when a former replica has no role yet */
    if (copy_decide(&state, NULL).lead != COPY_LEAD_NEVER)
        return OK;
    return err_set(ERR_INVALID,
                   "this replica lacks a change of its master, so some keys may be outdated or partly changed. Let it take a "
                   "full sync, or set replica-skip-unapplied yes to make it a master as it is");
}

bool repl_data_lost(const struct repl *r)
{
    return r != NULL && atomic_load_explicit(&r->copy->data_lost, memory_order_relaxed);
}

enum identity_status repl_identity(const struct repl *r)
{
    return r != NULL ? (enum identity_status)atomic_load(&r->copy->identity) : IDENTITY_STATUS_OK;
}

const char *repl_data_lost_text(const struct repl *r)
{
    if (repl_identity(r) == IDENTITY_STATUS_COPY)
        return IDENTITY_COPY_ADVICE;
    return "This master has lost data and waits for a replica to take over";
}

/* Every read on a replica asks this, so the verdict and its lock are needed only if a change is missing. */
bool repl_is_incomplete(struct repl *r)
{
    return (repl_lacks_change(r) || store_is_incomplete(node_store(r->node))) && !repl_verdict(r).may_serve;
}

enum err repl_rewind_check_data(struct repl *r)
{
    if (store_data_is_damaged(node_store(r->node)))
        return err_set(ERR_INVALID, "the data is damaged");
    if (control_get(r->control).inexact)
        return err_set(ERR_INVALID, "the data may differ from the log, because a write was not applied or the log was cut");
    return OK;
}

void repl_copy_info(struct repl *r, const struct history *h, lsn_t tail, struct buf *out)
{
    const struct control_state state = control_get(r->control);
    const bool has_lost_end = history_holds(h, state.lost_end_replid, state.lost_end_position, tail);

    REPL_LINE(out, "started_empty:%d", atomic_load(&r->copy->started_empty));
    REPL_LINE(out, "log_end_lost_offset:%lld", has_lost_end ? (long long)state.lost_end_position : -1);
    REPL_LINE(out, "data_loss_detected:%d", repl_data_lost(r) || repl_verdict(r).keeps_data);
    REPL_LINE(out, "directory_id:%llu", (unsigned long long)state.directory_id);
    pthread_mutex_lock(&r->link.lock);
    if (r->copy->cluster.node_id[0] != '\0') {
        REPL_LINE(out, "node_id:%s", r->copy->cluster.node_id);
        REPL_LINE(out, "node_identity:%s", identity_status_name(r->copy->cluster.identity));
        REPL_LINE(out, "node_rollback_accepted:%d", r->copy->cluster.has_accepted_rollback);
    }
    pthread_mutex_unlock(&r->link.lock);
}

/* ---- Changes ---- */

void repl_set_cluster_view(struct repl *r, const struct repl_cluster_view *view)
{
    pthread_mutex_lock(&r->link.lock);
    r->copy->cluster = *view;
    atomic_store(&r->copy->data_lost, view->data_lost);
    atomic_store(&r->copy->identity, view->identity);
    pthread_mutex_unlock(&r->link.lock);
}

bool repl_is_unconfirmed(struct repl *r)
{
    bool is_unconfirmed;

    pthread_mutex_lock(&r->link.lock);
    is_unconfirmed = r->copy->cluster.is_unconfirmed;
    pthread_mutex_unlock(&r->link.lock);
    return is_unconfirmed;
}

void repl_copy_set_confirmed(struct repl *r, bool is_confirmed)
{
    pthread_mutex_lock(&r->link.lock);
    r->copy->is_confirmed = is_confirmed;
    r->copy->has_peer = false;
    pthread_mutex_unlock(&r->link.lock);
}

enum err repl_copy_load(struct repl *r)
{
    struct control_state *state = control_edit(r->control);

    atomic_store(&r->unapplied.lacks_change, state->follows && state->lacks_change);
    if (strcmp(state->source, CONTROL_SOURCE_UNKNOWN) == 0)
        name_master(r, state->source);
    return control_commit(r->control);
}

/* Its former replicas may connect only after this master has taken writes and has been restarted, so the fact is saved. */
void repl_source_start(struct repl *r)
{
    const bool had_no_data = (wal_tail(r->wal) == 0 && repl_key_count(r) == 0) || node_imports_leftover(r->node);
    struct control_state *state;

    if (node_is_replica(r->node))
        return;
    state = control_edit(r->control);
    atomic_store(&r->copy->started_empty, had_no_data || state->started_empty);
    state->started_empty |= had_no_data && !node_has_bus(r->node);
    if (control_commit(r->control) != OK)
        log_event(LOG_WARNING, "cannot record that this master started without data: %s", err_text());
}

enum err repl_copy_shared(struct repl *r, bool may_wait)
{
    if (!control_get(r->control).started_empty)
        return OK;
    if (!may_wait)
        return ERR_COLD;
    control_edit(r->control)->started_empty = false;
    if (control_commit(r->control) != OK)
        log_event(LOG_WARNING, "cannot remove the record that this master started without data: %s", err_text());
    return OK;
}

enum err repl_copy_follow(struct repl *r)
{
    control_edit(r->control)->follows = true;
    return control_commit(r->control);
}

enum err repl_copy_lead(struct repl *r)
{
    struct control_state *state = control_edit(r->control);

    state->follows = state->lacks_change = state->needs_full_sync = false;
    state->source[0] = state->refused_replid[0] = state->unapplied[0] = '\0';
    state->source_directory_id = 0;
    TRY(control_commit(r->control));
    atomic_store(&r->unapplied.lacks_change, false);
    if (slot_imports_save(&(struct slot_imports){0}, node_dir(r->node)) != OK) /* the imports of the former master have ended */
        log_event(LOG_WARNING, "slot_imports_left_behind error=\"%s\"", err_text());
    return OK;
}

enum err repl_source_forget(struct repl *r)
{
    control_edit(r->control)->source[0] = '\0';
    return control_commit(r->control);
}

enum err repl_source_note(struct repl *r, uint64_t directory_id)
{
    struct control_state *state = control_edit(r->control);

    state->refused_replid[0] = '\0';
    state->started_empty = false;
    atomic_store(&r->copy->started_empty, false);
    state->source_directory_id = directory_id;
    pthread_mutex_lock(&r->link.lock);
    if (r->link.host[0] != '\0' || r->link.primary_id[0] != '\0') /* else the link is being halted */
        name_master(r, state->source);
    pthread_mutex_unlock(&r->link.lock);
    return control_commit(r->control);
}
