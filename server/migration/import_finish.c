/*
 * import_finish.c - the end of a job on the target: FINISH, the claim, and what waits until a majority has heard of it.
 *
 *   RECEIVING --counts, durable, an epoch reserved, may_claim--> CONFIRMING (claimed; writes wait) --a majority answers--> SUCCESS
 *       |-- an offer of this node is unanswered -> TRYAGAIN: still RECEIVING, and the source sends FINISH again
 *       '-- not -> not live: the keeper gives the job up
 *
 * FINISH waits on a thread of its own (COMMAND_LONG), for seconds if no majority answers; then the keeper waits on.
 */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/num.h"
#include "engine/set/set.h"
#include "engine/set/slot/journal.h"
#include "server/client/clients.h"
#include "server/cluster/cluster_service.h"
#include "server/migration/move_priv.h"
#include "server/node/node.h"
#include "server/replication/repl.h"
#include "server/run/busy.h"
#include "server/run/call.h"
#include "server/run/session.h"

enum {
    REPLICAS_MS = 2000, /* short, because writes wait during FINISH */
    RESERVE_MS = 2000, /* a claim waits so long for the one before it, and for its epoch */
    OFFER_MS = 100, /* or so long for the answer to an offer of this node: patience_ms */
    CONFIRM_MS = 1000, /* FINISH waits so long for a majority; the keeper waits on */
    SUCCESSORS_LOOK_MS = 10,
};

/* ---- Waiting ---- */

static void read_successors(void *context, struct cluster *core)
{
    *(size_t *)context = handover_successors(core);
}

/* A replica that has lost only its replication link would be elected without the keys. A synchronous shard elects only members. */
static bool await_successors(struct moves *m, msec_t deadline_ms)
{
    size_t successors;

    while (!moves_synchronous(m)) {
        cluster_service_read(m->service, read_successors, &successors);
        if (repl_acknowledging(node_replication(m->node)) >= successors)
            break;
        if (clock_steady_ms() >= deadline_ms || moves_stopping(m))
            return false;
        clock_nap_ms(SUCCESSORS_LOOK_MS);
    }
    return true;
}

enum err arrive_settle(struct moves *m, struct call *c, msec_t replicas_ms)
{
    const struct journal *journal = node_journal(m->node);
    struct repl *repl = node_replication(m->node);
    lsn_t tail = journal->tail(journal->context);
    msec_t deadline_ms;

    TRY(journal->sync(journal->context, tail));
    deadline_ms = clock_steady_ms() + replicas_ms;
    if (!await_successors(m, deadline_ms))
        return reply_error(c, "ERR a replica of the target is not connected to it, and could take over without the keys");
    if (!repl_all_have(repl, tail, deadline_ms))
        return reply_error(c, "ERR a replica of the target lags behind");
    return OK;
}

static void read_settled(void *context, struct cluster *core)
{
    *(bool *)context = handover_is_settled(core);
}

static bool is_settled(struct moves *m)
{
    bool settled;

    cluster_service_read(m->service, read_settled, &settled);
    return settled;
}

/* Until a majority has heard of the claim. False: not in time. */
static bool wait_settled(struct moves *m, msec_t at_most_ms)
{
    msec_t end = clock_steady_ms() + at_most_ms;

    while (!is_settled(m)) {
        if (clock_steady_ms() >= end || moves_stopping(m))
            return false;
        clock_nap_ms(1);
    }
    return true;
}

/* Writes need not wait any more: they are served, or told where to go. True for the first who comes. */
static bool let_go(struct move *v)
{
    struct moves *m = v->moves;

    if (!atomic_exchange(&v->holding, false))
        return false;
    for (size_t i = 0; i < v->slot_count; i++)
        set_still(node_set(m->node), v->slots[i], false);
    if (busy_release_slots(node_busy(m->node), v->slots, v->slot_count))
        clients_retry_held(node_clients(m->node));
    return true;
}

struct ownership {
    struct handover job;
    bool has_arrived;
};

static void read_ownership(void *context, struct cluster *core)
{
    struct ownership *o = context;

    o->has_arrived = handover_has_arrived(core, &o->job);
}

/* The claim is not open any more: a majority has accepted it, or it has yielded. */
static void end_claimed(struct move *v)
{
    struct ownership o = {.job = move_handover(v)};

    if (!let_go(v))
        return;
    cluster_service_read(v->moves->service, read_ownership, &o);
    if (o.has_arrived)
        move_set_state(v, MOVE_SUCCESS, NULL);
    else
        move_set_state(v, MOVE_FAILED, "this node lost the slots before a majority had accepted its claim");
}

void arrive_end_claimed(struct moves *m)
{
    struct move *v;

    if (!is_settled(m))
        return;
    for (;;) {
        pthread_mutex_lock(&m->lock);
        v = m->list;
        while (v != NULL && !(v->state == MOVE_CONFIRMING && atomic_load(&v->holding)))
            v = v->next;
        pthread_mutex_unlock(&m->lock);
        if (v == NULL)
            return;
        end_claimed(v);
    }
}

/* ---- FINISH epoch [slot keys ...] ---- */

/* The source's number of keys of each slot that has any is ours too. */
static enum err compare(struct call *c, struct move *v)
{
    uint64_t *expected = xcalloc(SLOTS, sizeof *expected), total = 0;
    enum err e = OK;

    for (size_t i = 4; i + 1 < c->argc && e == OK; i += 2) {
        int64_t slot, keys;

        if (!num_parse_i64(c->argv[i], &slot) || slot < 0 || slot >= SLOTS || !move_has(v, (slot_t)slot) ||
            !num_parse_i64(c->argv[i + 1], &keys) || keys < 0)
            e = reply_syntax(c);
        else
            expected[slot] = (uint64_t)keys;
    }
    for (size_t i = 0; i < v->slot_count && e == OK; i++) {
        uint64_t keys = set_slot_keys(node_set(c->node), 0, v->slots[i]);

        total += keys;
        if (keys != expected[v->slots[i]])
            e = reply_error(c, "ERR slot %u has %llu keys here and %llu at the source", v->slots[i],
                            (unsigned long long)keys, (unsigned long long)expected[v->slots[i]]);
    }
    if (e == OK) {
        atomic_store(&v->keys, total);
        atomic_store(&v->keys_total, total);
    }
    free(expected);
    return e;
}

struct claim {
    struct move *v;
    uint64_t epoch;   /* of the source */
    bool is_early;    /* it has to wait for its epoch, or as handover_is_early says */
    bool is_offering; /* it waits for the answer to an offer of this node */
};

bool arrive_take_up(struct move *v)
{
    bool taken;

    pthread_mutex_lock(&v->moves->lock);
    taken = v->state == MOVE_RECEIVING && atomic_load(&v->live) && !atomic_load(&v->flushed);
    v->claiming = taken;
    pthread_mutex_unlock(&v->moves->lock);
    return taken;
}

static void read_turn(void *context, struct cluster *core)
{
    struct claim *claim = context;

    claim->is_early = !handover_reserved(core, claim->epoch) || handover_is_early(core);
    claim->is_offering = handover_is_offering(core);
}

/* True: it is claimed, before anything else happens to the core. */
static bool may_claim(void *context, struct cluster *core)
{
    struct claim *claim = context;
    struct cluster_service *service = claim->v->moves->service;
    const struct handover h = move_handover(claim->v);

    read_turn(claim, core);
    return !claim->is_early && !cluster_service_writes_held(service) && cluster_service_may_write(service) &&
           handover_may_claim(core, &h, claim->epoch) && arrive_take_up(claim->v);
}

/* If masters wait for each other in a circle, one must give up first. Every circle has a target with a greater id than its source. */
static msec_t patience_ms(const struct claim *claim)
{
    return claim->is_offering && strcmp(claim->v->target, claim->v->source) > 0 ? OFFER_MS : RESERVE_MS;
}

/* Waits until the claim is not early any more. False: the time since `begun_ms` is up, or the job has ended. */
static bool await_turn(struct claim *claim, msec_t begun_ms)
{
    struct moves *m = claim->v->moves;
    msec_t asked = 0;

    while (!moves_stopping(m) && atomic_load(&claim->v->live)) {
        (void)move_reserved(m, claim->epoch, &asked);
        cluster_service_read(m->service, read_turn, claim);
        if (!claim->is_early)
            return true;
        if (clock_steady_ms() - begun_ms >= patience_ms(claim))
            break;
        clock_nap_ms(1);
    }
    return false;
}

/* Jobs that finish together wait for the same epoch. One of them takes it, and the others wait again. */
static bool claim_in_turn(struct claim *claim)
{
    struct move *v = claim->v;
    struct moves *m = v->moves;
    const struct cluster_event event = {.type = CLUSTER_EVENT_CLAIM, .slots = v->slots, .slot_count = v->slot_count,
                                        .epoch_above = claim->epoch};
    const msec_t begun_ms = clock_steady_ms();

    while (await_turn(claim, begun_ms)) {
        move_step_delay(v, MOVE_STEP_RESERVED);
        busy_mark_slots(node_busy(m->node), v->slots, v->slot_count);
        if (cluster_service_step_if(m->service, may_claim, claim, &event))
            return true;
        if (busy_release_slots(node_busy(m->node), v->slots, v->slot_count))
            clients_retry_held(node_clients(m->node));
        if (!claim->is_early)
            break;
    }
    return false;
}

static enum err claim(struct moves *m, struct call *c, struct move *v, uint64_t epoch)
{
    struct claim turn = {.v = v, .epoch = epoch};

    if (!claim_in_turn(&turn)) {
        if (turn.is_offering)
            return reply_error(c, "TRYAGAIN this node is waiting for the target of its own migration");
        return reply_error(c, "ERR the slots are no longer the source's, or this node is not a master that may take them now");
    }
    c->session->arrival = NULL;
    move_set_state(v, MOVE_CONFIRMING, NULL);
    atomic_store(&v->holding, true);
    (void)moves_tell_replicas(m, true);
    if (wait_settled(m, CONFIRM_MS))
        end_claimed(v);
    move_step_delay(v, MOVE_STEP_CLAIMED);
    pthread_mutex_lock(&m->lock);
    v->attached = false; /* it may be freed from here on */
    pthread_mutex_unlock(&m->lock);
    return reply_ok(c);
}

enum err arrive_finish(struct moves *m, struct call *c, struct move *v)
{
    int64_t epoch;
    enum err e = OK;

    if (c->argc < 4 || c->argc % 2 != 0)
        return reply_arity(c);
    move_step_delay(v, MOVE_STEP_FINISH);
    if (!num_parse_i64(c->argv[3], &epoch) || epoch < 0)
        e = ERR_NOT_INTEGER;
    else if (atomic_load(&v->flushed))
        e = reply_error(c, "ERR the database was emptied here meanwhile");
    else if (v->arrival.incomplete) /* the source may have sent FINISH before it could read the error */
        e = reply_error(c, "ERR an earlier command of this migration has failed");
    if (e == OK && arrive_land(v) != OK)
        e = reply_error(c, "ERR %s", err_text());
    if (e == OK)
        e = compare(c, v);
    if (e == OK && v->synchronous)
        return arrive_decide(m, c, v);
    if (e == OK)
        e = arrive_settle(m, c, REPLICAS_MS);
    if (e == OK)
        return claim(m, c, v, (uint64_t)epoch);
    atomic_store(&v->live, false); /* the source is told so: it will not come back to it */
    return e;
}
