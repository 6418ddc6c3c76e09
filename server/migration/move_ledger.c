/*
 * move_ledger.c - commits the shard's ledger, and carries on with the moves that it lists (cluster/sync/ledger_rules.h).
 *
 * A master finds such moves when it is promoted or started. A leaving one becomes a job that asks the target for the outcome. For a
 * given one the target is told that it may forget it. Keys are deleted and slots claimed by the core, once the ledger is committed.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"
#include "cluster/report.h"
#include "persistence/wal.h"
#include "server/cluster/cluster_service.h"
#include "server/conf/config.h"
#include "server/migration/move_priv.h"
#include "server/node/node.h"
#include "server/replication/state/repl_ledger.h"

enum {
    ROUND_MS = 100,
    LOOK_MS = 5,
    COMMIT_TIMEOUTS = 2, /* x node timeout, as for a client's reply */
    COMMIT_MIN_MS = 10000,
};

bool moves_synchronous(const struct moves *m)
{
    return cluster_service_sync_state(m->service) == SYNC_ON;
}

era_t moves_era(const struct moves *m)
{
    return commit_gate_era(node_commit_gate(m->node));
}

static void read_shard(void *out, struct cluster *core)
{
    snprintf(out, CLUSTER_ID_SIZE + 1, "%s", report_my_shard_id(core));
}

void moves_own_shard(struct moves *m, char out[CLUSTER_ID_SIZE + 1])
{
    cluster_service_read(m->service, read_shard, out);
}

void moves_ledger_step(struct moves *m, const struct ledger_event *event)
{
    cluster_service_step(m->service, &(struct cluster_event){.type = CLUSTER_EVENT_LEDGER, .ledger = event}, NULL, NULL);
}

/* ---- Committing ---- */

msec_t moves_commit_ms(const struct moves *m)
{
    const msec_t ms = COMMIT_TIMEOUTS * config_int(node_config(m->node), "cluster-node-timeout");

    return ms > COMMIT_MIN_MS ? ms : COMMIT_MIN_MS;
}

static void read_versions(void *out, struct cluster *core)
{
    *(struct ledger_versions *)out = ledger_versions(core);
}

/* The gate would also answer on a replica, and before replication has told it of the shard's mode. */
static bool may_commit(const struct moves *m)
{
    const enum commit_mode mode = commit_gate_mode(node_commit_gate(m->node));

    return mode == COMMIT_MASTER || (mode == COMMIT_OFF && cluster_service_sync_state(m->service) == SYNC_OFF);
}

/* Until the latest version is in the log of a master that may commit it. */
static enum err wait_saved(struct moves *m, era_t era, msec_t deadline_ms, uint64_t *version)
{
    for (;;) {
        struct ledger_versions v;

        cluster_service_read(m->service, read_versions, &v);
        if (moves_stopping(m) || node_is_replica(m->node) || moves_era(m) != era)
            return ERR_CLOSED;
        if (v.saved == v.latest && may_commit(m)) {
            *version = v.saved;
            return OK;
        }
        if (clock_steady_ms() >= deadline_ms)
            return ERR_AGAIN;
        clock_nap_ms(LOOK_MS);
    }
}

/* A replica that has connected meanwhile may have skipped the mark. It has been repeated for that replica, and counts instead. */
static enum err wait_committed(struct moves *m, era_t era, msec_t deadline_ms)
{
    struct repl *repl = node_replication(m->node);
    struct wal *wal = node_wal(m->node);
    lsn_t mark;

    do {
        struct commit_ticket ticket = {.era = era};

        mark = repl_ledger_position(repl);
        ticket.position = wal_tail(wal);
        TRY(commit_gate_await_ticket(node_commit_gate(m->node), ticket, deadline_ms));
        TRY(wal_sync_to(wal, ticket.position)); /* if the mode has been turned off */
    } while (mark != repl_ledger_position(repl));
    return OK;
}

enum err moves_commit(struct moves *m, era_t era, msec_t at_most_ms)
{
    const msec_t deadline_ms = clock_steady_ms() + at_most_ms;
    uint64_t version = 0;
    enum err e = wait_saved(m, era, deadline_ms, &version);

    if (e == OK)
        e = wait_committed(m, era, deadline_ms);
    if (e == ERR_CLOSED)
        return err_set(e, "this node has stopped leading its shard");
    if (e == ERR_AGAIN)
        return err_set(e, "this node's shard cannot commit");
    if (e == OK)
        moves_ledger_step(m, &(struct ledger_event){.op = LEDGER_COMMITTED, .number = version});
    return e;
}

/* ---- The thread ---- */

struct round {
    struct moves *m;
    unsigned turn;
    bool uncommitted;
    struct buf given; /* of struct ledger_move */
};

/* Under the service's lock. If a job has the slots, it is this move's own, or it fails soon. */
static void resume(struct moves *m, struct cluster *core, const struct ledger_move *leaving)
{
    const char *target = ledger_peer_master(core, leaving->peer, 0);
    struct move *v = move_of_slots(m, leaving->slots, false);

    memcpy(v->name, leaving->name, sizeof v->name);
    memcpy(v->peer, leaving->peer, sizeof v->peer);
    snprintf(v->source, sizeof v->source, "%s", cluster_my_id(core));
    snprintf(v->target, sizeof v->target, "%s", target != NULL ? target : "");
    v->synchronous = v->offered = v->threaded = true;
    v->state = MOVE_HANDING_OVER;
    if (move_enter(v) != OK) {
        move_free(v);
        return;
    }
    log_event(LOG_NOTICE, "slot_migration_resumed name=%s slots=%zu", v->name, v->slot_count);
    check(thread_start(&v->thread, "depart", depart_resume, v) == OK);
}

static void look(void *context, struct cluster *core)
{
    struct round *r = context;
    const bool off = cluster_service_sync_state(r->m->service) == SYNC_OFF;
    const struct ledger *l;

    if (node_is_replica(r->m->node))
        return;
    if (off ? ledger_may_end(core) : ledger_of(core) == NULL)
        moves_ledger_step(r->m, &(struct ledger_event){.op = off ? LEDGER_END : LEDGER_BEGIN});
    r->uncommitted = ledger_versions(core).committed != ledger_versions(core).latest;
    l = ledger_of(core);
    for (size_t i = 0; l != NULL && i < l->move_count; i++) {
        if (l->moves[i].stage == LEDGER_MOVE_LEAVING)
            resume(r->m, core, &l->moves[i]);
        else if (l->moves[i].stage == LEDGER_MOVE_GIVEN)
            buf_append(&r->given, &l->moves[i], sizeof l->moves[i]);
    }
}

static void run_round(struct round *r)
{
    const era_t era = moves_era(r->m);
    const struct ledger_move *given;

    buf_clear(&r->given);
    r->uncommitted = false;
    cluster_service_read(r->m->service, look, r);
    if (r->uncommitted && moves_commit(r->m, era, ROUND_MS) != OK)
        return;
    given = (const struct ledger_move *)(const void *)r->given.data;
    for (size_t i = 0; i < r->given.size / sizeof *given && !moves_stopping(r->m); i++)
        if (depart_report_done(r->m, &given[i], r->turn))
            moves_ledger_step(r->m, &(struct ledger_event){.op = LEDGER_FORGET, .name = given[i].name});
    r->turn++;
}

void moves_ledger_run(void *moves)
{
    struct moves *m = moves;
    struct round r = {.m = m};

    while (!moves_stopping(m)) {
        run_round(&r);
        (void)background_wait(&m->ledger_thread, ROUND_MS);
    }
    buf_free(&r.given);
}

void moves_ledger_wake(struct moves *m)
{
    background_wake(&m->ledger_thread);
}
