/*
 * repl_role.c - becoming a replica, becoming a primary, and handing over (FAILOVER).
 *
 * While a node follows another one, its log is that one's stream: the control file says so from before
 * the first foreign byte until a history of its own has begun. A start that finds that and is no replica any more
 * begins a new history before anybody can write (repl.c).
 *
 *   FAILOVER:  NONE --command, writes paused--> WAITS --replica has everything--> RUNS --+CONTINUE--> NONE
 *                ^                                | ABORT, timeout                 | ABORT, the replica refuses
 *                '--------------------------------'--------------------------------'
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/num.h"
#include "base/progress.h"
#include "base/rng.h"
#include "engine/set/set.h"
#include "persistence/restored.h"
#include "server/client/clients.h"
#include "server/conf/config.h"
#include "server/node/commit_gate.h"
#include "server/node/group_view.h"
#include "server/replication/repl_priv.h"
#include "server/replication/state/repl_moved.h"
#include "server/run/call.h"
#include "server/run/session.h"

enum { FAILOVER_PAUSE_MS = 24 * 3600 * 1000, FAILOVER_RETRY_MS = 5000 };

/* ---- Roles ---- */

/* Under role.lock, after repl_copy_follow. From here on only the primary's stream goes into the log. */
static void follow(struct repl *r)
{
    repl_copy_set_confirmed(r, false);
    node_set_replica(r->node, true);
    pthread_mutex_lock(&r->role.publish_lock); /* a message that is being written is in the log before the first foreign byte */
    pthread_mutex_unlock(&r->role.publish_lock);
    recall_begin(node_set(r->node));
    set_follow(node_set(r->node), true);
    recall_end(node_set(r->node));
    wal_follow(r->wal, true);
    repl_sync_set_role(r, true);
    if (node_clients(r->node) != NULL)
        clients_unblock_all(node_clients(r->node));
}

enum err repl_role_follow(struct repl *r)
{
    TRY(repl_copy_follow(r));
    follow(r);
    return OK;
}

static void replid_draw(char out[HISTORY_ID_BYTES + 1])
{
    struct rng rng;

    rng_seed(&rng, repl_random());
    rng_hex(&rng, out, HISTORY_ID_BYTES);
    out[HISTORY_ID_BYTES] = '\0';
}

enum err repl_role_begin_history(struct repl *r, msec_t complete_until_ms)
{
    char replid[HISTORY_ID_BYTES + 1];

    if (complete_until_ms == LAST_WRITES_ALL)
        return wal_history_fork(r->wal, repl_random());
    replid_draw(replid);
    restored_mark_unsure_after(replid, complete_until_ms);
    return wal_history_adopt(r->wal, replid);
}

/* Under role.lock; the link does nothing any more. */
enum err repl_role_lead(struct repl *r)
{
    /* Only witnesses can prove that this node is still a member. A master without them may have gone on alone. */
    const bool is_member = !atomic_exchange(&r->role.is_reset, false) && repl_sync_is_on(r) && node_has_bus(r->node);
    const msec_t complete_until_ms = repl_link_complete_until(r);

    TRY(repl_moved_on_promotion(r));
    TRY(repl_role_begin_history(r, is_member ? LAST_WRITES_ALL : complete_until_ms));
    TRY(repl_copy_lead(r));
    repl_sync_set_role(r, false);
    wal_follow(r->wal, false);
    set_follow(node_set(r->node), false);
    node_set_replica(r->node, false);
    repl_drop_replicas(r); /* they come again and hear of the new history */
    return OK;
}

/* For CONFIG GET and CONFIG REWRITE: what a start would do. In a cluster nodes.conf says it. */
static void setting_note(struct repl *r, const char *host, int port)
{
    char name[REPL_HOST_MAX], text[16];
    bool none = host[0] == '\0';

    if (node_has_bus(r->node))
        return;
    snprintf(name, sizeof name, "%s", none ? "no" : host);
    snprintf(text, sizeof text, "%d", port);
    config_note_change(node_config(r->node), "replicaof");
    if (config_apply(node_config(r->node), SLICE_LITERAL("replicaof"), (char *[]){name, none ? "one" : text}, 2) != OK)
        log_event(LOG_WARNING, "replicaof_not_noted error=\"%s\"", err_text());
}

static void aim(struct repl *r, const char *host, int port, bool failover)
{
    setting_note(r, host, port);
    repl_link_aim(r, host, port, failover);
}

/* Under role.lock. A failover that was left running would pause the writes of the new role. */
static enum err check_not_failing_over(const struct repl *r)
{
    return repl_is_failing_over(r) ? err_set(ERR_INVALID, "REPLICAOF not allowed while failing over.") : OK;
}

/* Under role.lock. */
static void failover_end(struct repl *r)
{
    if (!node_is_replica(r->node) && repl_copy_lead(r) != OK) /* the next start then begins one more history than it needs */
        log_event(LOG_WARNING, "cannot record that this server is still the master: %s", err_text());
    atomic_store(&r->role.failover_refused, false);
    atomic_store(&r->role.failover_has_term, false);
    atomic_store(&r->role.failover_state, FAILOVER_NONE);
    set_expire_hold(node_set(r->node), clients_hold_writes(node_clients(r->node), 0));
}

/* Under role.lock. */
static enum err follow_address(struct repl *r, const char *host, int port, bool failover)
{
    if (!node_is_replica(r->node))
        TRY(repl_role_follow(r));
    else if (node_has_bus(r->node)) /* for another master, repl_follow has ended the stream already */
        repl_sync_keep_era(r);
    aim(r, host, port, failover);
    log_event(LOG_NOTICE, "replica_of address=%s:%d", host, port);
    return OK;
}

enum err repl_become_replica(struct repl *r, const char *host, int port, bool *already)
{
    enum err e;

    if (strlen(host) >= REPL_HOST_MAX)
        return err_set(ERR_INVALID, "the host name is too long");
    pthread_mutex_lock(&r->role.lock);
    if ((e = check_not_failing_over(r)) != OK) {
        pthread_mutex_unlock(&r->role.lock);
        return e;
    }
    pthread_mutex_lock(&r->link.lock);
    *already = node_is_replica(r->node) && r->link.port == port && strcmp(r->link.host, host) == 0;
    pthread_mutex_unlock(&r->link.lock);
    if (!node_has_bus(r->node) && node_is_replica(r->node) && (!*already || repl_link_state(r) != REPL_LINK_CONNECTED)) {
        *already = *already && !repl_verdict(r).keeps_data;
        e = repl_source_forget(r);
    }
    if (e == OK && !*already)
        e = follow_address(r, host, port, false);
    pthread_mutex_unlock(&r->role.lock);
    return e;
}

static bool is_synchronous_pair(const struct repl *r)
{
    return !node_has_bus(r->node) && atomic_load(&r->synchronous);
}

/*
 * Under role.lock. Commands ask before they stop the link, so that a refusal does not interrupt the full sync. A master that hands over
 * may always take its role back.
 */
static enum err check_may_lead(struct repl *r)
{
    return node_is_replica(r->node) && !repl_is_failing_over(r) ? repl_check_promotion(r) : OK;
}

/* Under role.lock. After a failure the node follows its master as before. */
static enum err lead(struct repl *r)
{
    char host[REPL_HOST_MAX];
    int port = repl_master_address(r, host);
    enum err e;

    if (!node_is_replica(r->node))
        return OK;
    aim(r, "", 0, false);
    /* The link may have skipped a change just now. A synchronous server has already changed its set or its term, and cannot go back. */
    e = is_synchronous_pair(r) ? OK : check_may_lead(r);
    if (e != OK || (e = repl_role_lead(r)) != OK) {
        aim(r, host, port, atomic_load(&r->role.failover_state) == FAILOVER_RUNS);
        return e;
    }
    repl_link_wake(r); /* half a copy is of no use any more */
    log_event(LOG_NOTICE, "primary_now position=%llu", (unsigned long long)wal_tail(r->wal));
    return OK;
}

/* Under role.lock. */
static enum err reset(struct repl *r)
{
    char host[REPL_HOST_MAX];
    int port = repl_master_address(r, host);
    enum err e;

    if (node_is_replica(r->node))
        aim(r, "", 0, false);
    repl_sync_outwait_leases(r); /* the former master may serve reads until then */
    if ((e = check_may_lead(r)) == OK)
        e = repl_sync_reset_record(r, false);
    if (e == OK)
        e = lead(r);
    else if (node_is_replica(r->node)) /* it is still a member, and its master waits for it */
        aim(r, host, port, atomic_load(&r->role.failover_state) == FAILOVER_RUNS);
    return e;
}

enum err repl_sync_reset(struct repl *r, bool force)
{
    enum err e;

    if (!atomic_load(&r->synchronous) && !node_is_group(r->node)) /* the core explains that the node has not joined its group */
        return err_set(ERR_INVALID, "synchronous replication is off");
    if (node_has_bus(r->node))
        return repl_sync_reset_record(r, force);
    pthread_mutex_lock(&r->role.lock);
    if ((e = check_may_lead(r)) == OK && (e = reset(r)) == OK && repl_is_failing_over(r))
        failover_end(r);
    pthread_mutex_unlock(&r->role.lock);
    return e;
}

enum err repl_become_primary(struct repl *r)
{
    enum err e;

    pthread_mutex_lock(&r->role.lock);
    if ((e = check_not_failing_over(r)) == OK && (e = check_may_lead(r)) == OK)
        e = is_synchronous_pair(r) && commit_gate_mode(node_commit_gate(r->node)) != COMMIT_MASTER ? reset(r) : lead(r);
    pthread_mutex_unlock(&r->role.lock);
    return e;
}

/* ---- For the cluster core ---- */

static void must(enum err e, const char *what)
{
    if (e == OK)
        return;
    log_event(LOG_WARNING, "%s failed: error=\"%s\"", what, err_text());
    abort(); /* the core has told the cluster already */
}

void repl_follow(struct repl *r, const char *node_id, const char *ip, uint16_t port)
{
    bool already = false;

    if (strcmp(r->link.primary_id, node_id) != 0) { /* only we write it, one at a time */
        repl_link_halt(r);
        repl_link_note_running_master(r);
        repl_copy_set_confirmed(r, false); /* until that node takes us as one that has its data, or gives us a copy */
        pthread_mutex_lock(&r->link.lock);
        snprintf(r->link.primary_id, sizeof r->link.primary_id, "%s", node_id);
        pthread_mutex_unlock(&r->link.lock);
    }
    must(repl_become_replica(r, ip, port, &already), "following a primary");
}

void repl_promote(struct repl *r)
{
    pthread_mutex_lock(&r->link.lock);
    r->link.primary_id[0] = '\0';
    pthread_mutex_unlock(&r->link.lock);
    must(repl_become_primary(r), "becoming a primary");
}

/* A master without a lease may have been replaced. Its archive must not go on as if it had been the master all the time. */
void repl_note_reset(struct repl *r)
{
    struct commit_view view;

    commit_gate_look(node_commit_gate(r->node), &view);
    pthread_mutex_lock(&r->role.lock);
    if (node_is_replica(r->node))
        atomic_store(&r->role.is_reset, true);
    else if (!view.open)
        must(repl_role_begin_history(r, 0), "creating a new replication ID");
    pthread_mutex_unlock(&r->role.lock);
}

/* The other node may have archived a history. A restore follows the history that began last, so that must be this master's. */
void repl_note_regained_term(struct repl *r)
{
    pthread_mutex_lock(&r->role.lock);
    if (!node_is_replica(r->node))
        must(repl_role_begin_history(r, LAST_WRITES_ALL), "creating a new replication ID");
    pthread_mutex_unlock(&r->role.lock);
}

/* ---- FAILOVER ---- */

const char *repl_failover_name(const struct repl *r)
{
    static const char *const names[] = {"no-failover", "waiting-for-sync", "failover-in-progress"};
    struct group_view group;

    if (!node_is_group(r->node))
        return names[atomic_load(&r->role.failover_state)];
    group_view_get(r->node, &group);
    return names[group.failing_over ? FAILOVER_RUNS : FAILOVER_NONE];
}

bool repl_is_failing_over(const struct repl *r)
{
    return atomic_load(&r->role.failover_state) != FAILOVER_NONE;
}

enum err repl_failover_parse(struct call *c, struct failover_words *f)
{
    for (size_t i = 1; i < c->argc; i++) {
        if (slice_is(c->argv[i], "abort") && c->argc == 2) {
            f->abort = true;
        } else if (slice_is(c->argv[i], "timeout") && i + 1 < c->argc && !f->has_timeout) {
            if (!num_parse_i64(c->argv[++i], &f->timeout_ms))
                return ERR_NOT_INTEGER;
            if (f->timeout_ms <= 0)
                return reply_error(c, "ERR FAILOVER timeout must be greater than 0");
            f->has_timeout = true;
        } else if (slice_is(c->argv[i], "to") && i + 2 < c->argc && !f->has_target) {
            snprintf(f->host, sizeof f->host, "%.*s", (int)(c->argv[i + 1].size < 255 ? c->argv[i + 1].size : 255),
                     (const char *)c->argv[i + 1].data);
            if (!num_parse_i64(c->argv[i + 2], &f->port))
                return ERR_NOT_INTEGER;
            f->has_target = true;
            i += 2;
        } else if (slice_is(c->argv[i], "force") && !f->force) {
            f->force = true;
        } else {
            return reply_syntax(c);
        }
    }
    return OK;
}

/* ERR_REPLIED: nobody can take over. */
static enum err failover_check(struct repl *r, struct call *c, const struct failover_words *f)
{
    bool any = false, found = false, online = false, member = false;

    if (node_is_replica(r->node))
        return reply_error(c, "ERR FAILOVER is not valid when server is a replica.");
    pthread_mutex_lock(&r->list.lock);
    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next) {
        char ip[REPL_IP_MAX];
        int port;

        if (!replica_counts(p))
            continue;
        any = true;
        replica_address(p, ip, &port);
        if (port == f->port && strcmp(ip, f->host) == 0) {
            found = true;
            online = p->state == REPLICA_ONLINE;
            member = repl_sync_may_take_over(r, p);
        }
    }
    pthread_mutex_unlock(&r->list.lock);
    if (!any)
        return reply_error(c, "ERR FAILOVER requires connected replicas.");
    if (f->force && (!f->has_timeout || !f->has_target))
        return reply_error(c, "ERR FAILOVER with force option requires both a timeout and target HOST and IP.");
    if (f->has_target && !found)
        return reply_error(c, "ERR FAILOVER target HOST and PORT is not a replica.");
    if (f->has_target && !online)
        return reply_error(c, "ERR FAILOVER target replica is not online.");
    if (f->has_target && !member)
        return reply_error(c, "ERR FAILOVER target replica is not in the in-sync set.");
    return OK;
}

static enum err failover_begin(struct repl *r, struct call *c, const struct failover_words *f)
{
    msec_t now = clock_steady_ms();

    TRY(failover_check(r, c, f));
    TRY(repl_copy_follow(r)); /* now a full disk can still be reported to the client */
    snprintf(r->failover->host, sizeof r->failover->host, "%s", f->host);
    r->failover->port = f->has_target ? (int)f->port : 0;
    r->failover->force = f->force;
    r->failover->deadline_ms = f->has_timeout ? now + f->timeout_ms : 0;
    set_expire_hold(node_set(r->node), clients_hold_writes(node_clients(r->node), now + FAILOVER_PAUSE_MS));
    atomic_store(&r->role.failover_state, FAILOVER_WAITS);
    return reply_ok(c);
}

enum err repl_failover(struct repl *r, struct call *c)
{
    struct failover_words f = {0};
    enum err e;

    if (node_has_bus(r->node))
        return reply_error(c, "ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead.");
    TRY(repl_failover_parse(c, &f));
    pthread_mutex_lock(&r->role.lock);
    if (f.abort) {
        if (atomic_load(&r->role.failover_state) == FAILOVER_NONE) {
            e = reply_error(c, "ERR No failover in progress.");
        } else if (atomic_load(&r->role.failover_has_term)) {
            e = reply_error(c, "ERR The target has a newer term, so this server could not commit writes. Repair the target, or use "
                               "SYNCSET RESET");
        } else if ((e = lead(r)) == OK) {
            failover_end(r);
            e = reply_ok(c);
        }
    } else if (atomic_load(&r->role.failover_state) != FAILOVER_NONE) {
        e = reply_error(c, "ERR FAILOVER already in progress.");
    } else {
        e = failover_begin(r, c, &f);
    }
    pthread_mutex_unlock(&r->role.lock);
    return e;
}

struct step_down {
    struct repl *repl;
    lsn_t acknowledged;
};

/* A write that began before the pause may have been committed since the target was found to have everything. */
static void step_down_if_still(void *context)
{
    const struct step_down *s = context;

    if (wal_tail(s->repl->wal) == s->acknowledged)
        node_set_replica(s->repl->node, true);
}

/* Under role.lock. False: the log has grown beyond that position, and the node is still the master. */
static bool step_down_at(struct repl *r, lsn_t acknowledged)
{
    progress_loop_end(); /* waiting for a long script is no stall; the next tick resumes the observation */
    recall_begin(node_set(r->node));
    set_between_transactions(node_set(r->node), &(struct step_down){r, acknowledged}, step_down_if_still);
    recall_end(node_set(r->node));
    return node_is_replica(r->node);
}

static void waits_tick(struct repl *r, msec_t now_ms)
{
    bool late = r->failover->deadline_ms != 0 && now_ms >= r->failover->deadline_ms, forced = late && r->failover->force;
    lsn_t tail = wal_tail(r->wal);
    char ip[REPL_IP_MAX];
    int port = 0;

    if (repl_successor_find(r, forced, ip, &port) && (forced || step_down_at(r, tail))) {
        atomic_store(&r->role.failover_state, FAILOVER_RUNS);
        follow(r);
        must(follow_address(r, ip, port, true), "failing over");
    } else if (late) {
        log_event(LOG_WARNING, "failover_timed_out");
        failover_end(r);
    }
}

static void take_role_back(struct repl *r, msec_t now_ms)
{
    r->failover->refused_port = repl_master_address(r, r->failover->refused_host);
    if (lead(r) == OK) {
        failover_end(r);
        return;
    }
    log_event(LOG_WARNING, "failover_abort_failed error=\"%s\"", err_text());
    r->failover->retry_ms = now_ms + FAILOVER_RETRY_MS;
}

void repl_failover_tick(struct repl *r, msec_t now_ms)
{
    if (atomic_load(&r->role.failover_state) == FAILOVER_NONE)
        return;
    pthread_mutex_lock(&r->role.lock);
    if (atomic_load(&r->role.failover_state) == FAILOVER_WAITS) {
        waits_tick(r, now_ms);
    } else if (atomic_load(&r->role.failover_state) == FAILOVER_RUNS && repl_link_state(r) == REPL_LINK_CONNECTED) {
        failover_end(r);
    } else if (atomic_load(&r->role.failover_refused) && now_ms >= r->failover->retry_ms) {
        take_role_back(r, now_ms);
    }
    pthread_mutex_unlock(&r->role.lock);
}

/* PSYNC ... FAILOVER: the master hands over to this node. */
static enum err take_over(struct repl *r, struct call *c, struct slice replid)
{
    struct history h;
    uint64_t next_offset;
    enum err e;

    if (!node_is_replica(r->node))
        return reply_error(c, "ERR PSYNC FAILOVER can't be sent to a master.");
    wal_history(r->wal, &h);
    if (!slice_equal(replid, slice_str(h.replid)))
        return reply_error(c, "ERR PSYNC FAILOVER replid must match my replid.");
    if (node_has_bus(r->node) && atomic_load(&r->synchronous))
        return reply_error(c, "ERR PSYNC FAILOVER is not allowed in a synchronous shard. Use CLUSTER FAILOVER instead.");
    if (num_parse_u64(c->argv[2], &next_offset) && next_offset > 0) /* PSYNC names the first byte that its sender lacks */
        repl_link_expect_handover(r, next_offset - 1);
    pthread_mutex_lock(&r->role.lock);
    if ((e = check_may_lead(r)) == OK && is_synchronous_pair(r))
        e = repl_pair_take_over(r);
    if (e == OK)
        e = lead(r);
    pthread_mutex_unlock(&r->role.lock);
    return e;
}

enum err repl_psync(struct repl *r, struct call *c)
{
    const struct session *s = c->session;

    if (s->client == NULL || s->in_exec)
        return reply_error(c, "ERR Command not allowed inside a transaction");
    if (s->is_replica)
        return OK; /* as Redis: a replica says it once */
    if (c->argc == 2)
        return reply_syntax(c);
    if (c->argc > 3 && slice_is(c->argv[3], "failover")) /* other words are no error, as in Redis */
        TRY(take_over(r, c, c->argv[1]));
    return repl_serve_psync(r, c);
}
