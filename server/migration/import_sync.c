/*
 * import_sync.c - the target's decision between two synchronous shards, and the requests about it (docs/internals/slot-migration.md).
 *
 * (1) The keys are committed before "claimed" is written, so whichever member has that ledger has the keys too.
 * (2) Every answer waits for a commit under a lease. A master that has been replaced therefore never answers.
 * (3) "Aborted" is not written down. Only the job in this process's memory can claim, in the era in which it began, and OUTCOME ends it.
 */
#include <string.h>

#include "base/log.h"
#include "base/num.h"
#include "engine/set/set.h"
#include "server/cluster/cluster_service.h"
#include "server/migration/move_priv.h"
#include "server/node/node.h"
#include "server/run/call.h"
#include "server/run/session.h"

enum { ANSWER_MS = 1500 }; /* the source asks again */

/* ---- FINISH ---- */

struct decision {
    struct move *v;
    struct ledger_event event;
};

static bool may_claim(void *context, struct cluster *core)
{
    const struct decision *d = context;
    struct moves *m = d->v->moves;

    return moves_era(m) == d->v->era && !cluster_service_writes_held(m->service) && ledger_may_claim(core, &d->event) &&
           arrive_take_up(d->v);
}

static enum err write_claim(struct moves *m, struct move *v)
{
    const struct handover job = move_handover(v);
    struct decision d = {.v = v, .event = {.op = LEDGER_CLAIM, .name = v->name, .peer = v->peer, .job = &job}};

    TRY(moves_commit(m, v->era, moves_commit_ms(m)));
    move_step_delay(v, MOVE_STEP_CLAIMING);
    if (!cluster_service_step_if(m->service, may_claim, &d, &(struct cluster_event){.type = CLUSTER_EVENT_LEDGER, .ledger = &d.event}))
        return err_set(ERR_INVALID, "the slots are no longer the source's, or this node is no master that may take them now");
    return OK;
}

enum err arrive_decide(struct moves *m, struct call *c, struct move *v)
{
    enum err e = write_claim(m, v);

    if (e != OK) {
        atomic_store(&v->live, false);
        return reply_error(c, "ERR %s", err_text());
    }
    c->session->arrival = NULL;
    move_set_state(v, MOVE_CONFIRMING, NULL);
    for (size_t i = 0; i < v->slot_count; i++)
        set_still(node_set(m->node), v->slots[i], false);
    do
        e = moves_commit(m, v->era, ANSWER_MS);
    while (e == ERR_AGAIN);
    (void)moves_tell_replicas(m, true);
    move_set_state(v, e == OK ? MOVE_SUCCESS : MOVE_FAILED,
                   e == OK ? NULL : "this node has stopped leading its shard; its successor knows whether it has the slots");
    move_step_delay(v, MOVE_STEP_CLAIMED);
    pthread_mutex_lock(&m->lock);
    v->attached = false; /* it may be freed from here on */
    pthread_mutex_unlock(&m->lock);
    return e == OK ? reply_ok(c) : reply_error(c, "TRYAGAIN this node has stopped leading its shard");
}

/* ---- SHARD [target-id] ---- */

static bool is_myself(struct moves *m, struct slice id)
{
    const struct cluster_map *map = cluster_service_map(m->service);
    const bool same = slice_equal(id, slice_str(map->nodes[map->myself].id));

    cluster_service_map_done(m->service);
    return same;
}

enum err arrive_shard(struct moves *m, struct call *c)
{
    char answer[sizeof "SYNC " + CLUSTER_ID_SIZE] = "SYNC ";

    if (c->argc > 4)
        return reply_arity(c);
    if (c->argc == 4 && !is_myself(m, c->argv[3]))
        return reply_error(c, "WRONGNODE Another node answers at the target's address"); /* ERR would mean an older version */
    if (!moves_synchronous(m))
        return reply_status(c, "ASYNC");
    moves_own_shard(m, answer + strlen(answer));
    return reply_status(c, answer);
}

/* ---- OUTCOME name shard, DONE name shard source-epoch, ABANDON name ---- */

struct question {
    struct moves *m;
    era_t era;
    char name[MOVE_NAME_SIZE + 1];
    uint64_t epoch;
    bool listed; /* the ledger has the move, in this stage: */
    enum ledger_stage stage;
    bool refused;
};

static enum err begin(struct call *c, size_t argc, struct question *q)
{
    char shard[CLUSTER_ID_SIZE + 1];

    q->era = moves_era(q->m);
    if (c->argc != argc)
        return reply_arity(c);
    if (c->session->in_exec) /* EXEC holds the cluster service's lock, without which nothing may be committed */
        return reply_error(c, "ERR not on this connection");
    if (!move_parse_id(c->argv[3], q->name))
        return reply_error(c, "ERR a name is not 40 hex digits");
    moves_own_shard(q->m, shard);
    if (argc > 4 && !slice_equal(c->argv[4], slice_str(shard)))
        return reply_error(c, "ERR I am a node of shard %s", shard);
    return node_is_replica(q->m->node) ? reply_error(c, "ERR this node is a replica") : OK;
}

static enum err commit(struct call *c, const struct question *q)
{
    return moves_commit(q->m, q->era, ANSWER_MS) == OK ? OK : reply_error(c, "TRYAGAIN %s", err_text());
}

/* The step changes nothing, but takes in the last ledger of the former master, if this node has just been promoted. */
static void look_up(struct question *q, struct cluster *core)
{
    const struct ledger_move *move;

    moves_ledger_step(q->m, &(struct ledger_event){.op = LEDGER_COMMITTED, .number = 0});
    move = ledger_of(core) != NULL ? ledger_find(ledger_of(core), q->name) : NULL;
    q->listed = move != NULL;
    if (move != NULL)
        q->stage = move->stage;
}

static void decide(void *context, struct cluster *core)
{
    struct question *q = context;

    look_up(q, core);
    if (!q->listed)
        arrive_forbid(q->m, q->name);
}

enum err arrive_outcome(struct moves *m, struct call *c)
{
    struct question q = {.m = m};

    TRY(begin(c, 5, &q));
    cluster_service_read(m->service, decide, &q);
    TRY(commit(c, &q));
    return reply_status(c, q.listed && q.stage == LEDGER_MOVE_CLAIMED ? "CLAIMED" : "ABORTED");
}

static void forget(void *context, struct cluster *core)
{
    struct question *q = context;

    look_up(q, core);
    if (!q->listed || q->stage != LEDGER_MOVE_CLAIMED)
        return;
    moves_ledger_step(q->m, &(struct ledger_event){.op = LEDGER_FORGET, .name = q->name, .number = q->epoch});
    q->refused = ledger_of(core) != NULL && ledger_find(ledger_of(core), q->name) != NULL;
}

enum err arrive_done(struct moves *m, struct call *c)
{
    struct question q = {.m = m};

    TRY(begin(c, 6, &q));
    if (!num_parse_u64(c->argv[5], &q.epoch))
        return ERR_NOT_INTEGER;
    TRY(commit(c, &q)); /* only the shard's leader may take a new epoch */
    cluster_service_read(m->service, forget, &q);
    if (q.refused)
        return reply_error(c, "TRYAGAIN this node cannot take an epoch above the source's now");
    TRY(commit(c, &q));
    return reply_ok(c);
}

static void abandon(void *context, struct cluster *core)
{
    struct question *q = context;
    struct ledger_event event = {.name = q->name};

    look_up(q, core);
    event.op = q->stage == LEDGER_MOVE_LEAVING ? LEDGER_STAY : LEDGER_FORGET;
    if (q->listed)
        moves_ledger_step(q->m, &event);
}

enum err arrive_abandon(struct moves *m, struct call *c)
{
    struct question q = {.m = m};

    TRY(begin(c, 4, &q));
    cluster_service_read(m->service, abandon, &q);
    if (!q.listed)
        return reply_error(c, "ERR This shard does not wait for another one in a migration of that name");
    log_event(LOG_WARNING, "slot_migration_abandoned name=%s", q.name);
    TRY(commit(c, &q));
    return reply_ok(c);
}
