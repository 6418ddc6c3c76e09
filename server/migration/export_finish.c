/*
 * export_finish.c - the end of a job on the source: writes to the slots wait until it is known who owns them.
 *
 *   mark --the log's end, FINISH--> claimed ------------------> confirm: the own map shows it --> unmark (MOVED) --> await_settled
 *                    |-- -ERR ----> not claimed --------------------------------------------> unmark (served here)
 *                    |-- -TRYAGAIN: likewise, but the job goes on and offers the slots again
 *                    '-- nothing -> find_out: QUERY, the map, or after three node timeouts take_back
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "cluster/report.h"
#include "engine/set/set.h"
#include "engine/set/txn/txn.h"
#include "persistence/wal.h"
#include "server/client/clients.h"
#include "server/cluster/cluster_service.h"
#include "server/conf/config.h"
#include "server/migration/export_priv.h"
#include "server/net/remote.h"
#include "server/node/node.h"
#include "server/run/busy.h"

enum {
    FINISH_MS = 10000,
    RETRY_MS = 200,
    LOOK_MS_MAX = 32,
    UNHEARD_TIMEOUTS = 3, /* x node timeout: for the news of a claim */
    SETTLE_TIMEOUTS = 4,  /* x node timeout: for the failover of a target, after which the slots may be taken back */
};

void depart_pass_slots(struct depart *d)
{
    const struct txn_options options = {.now_ms = node_now(d->node), .may_wait = true, .keep_expired = true};
    struct move *v = d->v;

    for (size_t i = 0; i < v->slot_count; i++) {
        lsn_t end;

        check(txn_begin(d->x.txn, &v->slots[i], 1, &options) == OK);
        (void)!txn_commit(d->x.txn, &end); /* nothing was changed */
        txn_end(d->x.txn);
    }
}

void depart_mark(struct depart *d)
{
    struct move *v = d->v;

    for (size_t i = 0; i < v->slot_count; i++)
        set_still(node_set(d->node), v->slots[i], true);
    busy_mark_slots(node_busy(d->node), v->slots, v->slot_count);
    d->marked = true;
    depart_pass_slots(d);
}

void depart_unmark(struct depart *d)
{
    struct move *v = d->v;

    if (!d->marked)
        return;
    d->marked = false;
    depart_pass_slots(d); /* a command that was routed by the old map must still meet the mark */
    for (size_t i = 0; i < v->slot_count; i++)
        set_still(node_set(d->node), v->slots[i], false);
    if (busy_release_slots(node_busy(d->node), v->slots, v->slot_count)) {
        struct session s;

        session_init(&s, d->node, NULL);
        clients_retry_held(node_clients(d->node));
        execute_serve_all(&d->x, &s);
        session_fini(&s);
    }
}

struct question {
    struct handover job;
    struct handover_owners owners;
    bool may_finish, target_is_silent;
    msec_t *since; /* NULL: only the owners are asked for */
    enum handover_verdict verdict;
};

static void read_owners(void *context, struct cluster *core)
{
    struct question *q = context;

    q->owners = handover_owners(core, &q->job);
    q->may_finish = handover_may_finish(core, &q->job);
    q->target_is_silent = handover_target_is_silent(core, &q->job);
    if (q->since != NULL)
        q->verdict = handover_judge(core, &q->job, q->since);
}

static struct handover_owners owners(struct depart *d)
{
    struct question q = {.job = move_handover(d->v)};

    cluster_service_read(d->m->service, read_owners, &q);
    return q.owners;
}

static struct question judge(struct depart *d)
{
    struct question q = {.job = move_handover(d->v), .since = &d->heard_since_ms};

    cluster_service_read(d->m->service, read_owners, &q);
    return q;
}

enum err depart_add_finish(struct depart *d)
{
    struct question q = {.job = move_handover(d->v)};
    struct request r = request_begin("FINISH");

    cluster_service_read(d->m->service, read_owners, &q);
    if (!q.may_finish || cluster_service_writes_held(d->m->service)) {
        buf_free(&r.words);
        return err_set(ERR_INVALID, "the slots are being reassigned by another operation");
    }
    request_add_number(&r, q.owners.epoch);
    for (size_t i = 0; i < d->v->slot_count; i++) {
        uint64_t keys = set_slot_keys(node_set(d->node), 0, d->v->slots[i]);

        if (keys == 0)
            continue;
        request_add_number(&r, d->v->slots[i]);
        request_add_number(&r, keys);
    }
    request_end(&r, &d->out);
    return OK;
}

/* A target that is frozen or cut off does not close the connection. The time that it stays silent counts towards taking the slots back. */
static enum err finish(struct depart *d)
{
    const msec_t end_ms = clock_steady_ms() + FINISH_MS;
    char answer[128] = "";
    enum err e;

    TRY(depart_add_finish(d));
    if (!move_offer(d->v))
        return err_set(ERR_CLOSED, "cancelled");
    d->finish_sent = true;
    d->heard_since_ms = 0;
    (void)judge(d);
    TRY(remote_write(d->to, buf_slice(&d->out), FINISH_MS));
    buf_clear(&d->out);
    while ((e = depart_answer(d, d->to, RETRY_MS, answer)) == ERR_AGAIN) {
        if (judge(d).target_is_silent)
            return err_set(ERR_AGAIN, "the target has been silent since it was asked to take the slots");
        if (clock_steady_ms() >= end_ms)
            return err_set(ERR_AGAIN, "the target did not answer FINISH");
    }
    d->is_put_off = strncmp(answer, "-TRYAGAIN", 9) == 0;
    return e;
}

/* Asks on a connection of its own; the answer "ABORTED" also forbids a claim from then on. */
static enum handover_verdict query(struct depart *d)
{
    enum handover_verdict verdict = HANDOVER_UNKNOWN;
    struct request r = request_begin("QUERY");
    struct remote *to = NULL;
    char answer[128] = "";
    struct buf out = {0};

    request_add(&r, slice_str(d->v->name));
    request_add(&r, slice_str(d->v->target));
    request_add_slots(&r, d->v);
    request_end(&r, &out);
    if (depart_dial(d, 1000, &to) == OK) {
        enum err e = depart_ask(d, to, &out, 2000, answer);

        if (e == OK && strncmp(answer, "+CLAIMED", 8) == 0)
            verdict = HANDOVER_CLAIMED;
        else if (e == OK && strncmp(answer, "+ABORTED", 8) == 0)
            verdict = HANDOVER_NOT_CLAIMED;
        remote_give(node_remotes(d->node), to, false);
    }
    buf_free(&out);
    return verdict;
}

static bool may_take_back(void *context, struct cluster *core)
{
    const struct handover h = move_handover(context);

    return handover_may_take_back(core, &h);
}

/* The target stays away: with a greater epoch than its claim can have, if it made one, the slots are this node's. */
static bool take_back(struct depart *d, uint64_t above, msec_t *asked_ms)
{
    const struct cluster_event event = {.type = CLUSTER_EVENT_TAKE_BACK, .slots = d->v->slots, .slot_count = d->v->slot_count,
                                        .epoch_above = above};

    if (!move_reserved(d->m, above, asked_ms))
        return false;
    if (!cluster_service_step_if(d->m->service, may_take_back, d->v, &event))
        return false;
    log_event(LOG_WARNING, "slot_migration_taken_back name=%s: the target does not respond, and no node has seen it claim the slots",
              d->v->name);
    return true;
}

/* FINISH has left and was not answered by a claim. */
static enum handover_verdict find_out(struct depart *d)
{
    msec_t asked = 0;
    uint64_t above = 0;

    for (;;) {
        const struct question q = judge(d);
        enum handover_verdict verdict;

        if (q.verdict == HANDOVER_CLAIMED || q.verdict == HANDOVER_NOT_CLAIMED)
            return q.verdict;
        if (moves_stopping(d->m) || node_is_replica(d->node))
            return HANDOVER_UNKNOWN;
        if ((verdict = query(d)) != HANDOVER_UNKNOWN)
            return verdict;
        if (q.verdict == HANDOVER_TAKE_BACK && above == 0)
            above = handover_above(&q.owners);
        if (q.verdict == HANDOVER_TAKE_BACK && take_back(d, above, &asked))
            return HANDOVER_NOT_CLAIMED;
        clock_nap_ms(RETRY_MS);
    }
}

/* The target owns the slots: durable there, and soon known here. False: it is not, for longer than the news can take. */
static bool confirm(struct depart *d)
{
    msec_t begun = clock_steady_ms(), limit = UNHEARD_TIMEOUTS * config_int(node_config(d->node), "cluster-node-timeout");

    move_set_state(d->v, MOVE_CONFIRMING, NULL);
    while (owners(d).mine > 0 && !moves_stopping(d->m) && !node_is_replica(d->node)) {
        if (clock_steady_ms() - begun > limit)
            return false;
        clock_nap_ms(1);
    }
    return true;
}

struct ending {
    struct handover job;
    char shard[CLUSTER_ID_SIZE + 1]; /* of this node, when it made the offer */
    enum handover_end end;
};

static void read_shard(void *context, struct cluster *core)
{
    struct ending *ending = context;

    memcpy(ending->shard, report_my_shard_id(core), sizeof ending->shard);
}

static void read_end(void *context, struct cluster *core)
{
    struct ending *ending = context;

    ending->end = handover_end_of(core, &ending->job, ending->shard);
}

static enum err undecided(struct depart *d)
{
    return err_set(ERR_INVALID, "%s, so the slots may end up on either side: CLUSTER NODES shows their owner",
                   moves_stopping(d->m)       ? "this node is stopping before the target has confirmed its claim"
                   : node_is_replica(d->node) ? "this node was replaced before the target had confirmed its claim"
                                              : "the target has not confirmed its claim");
}

/* Clients go to the target already. But the slots can still come back, so the job has not succeeded until the claim is settled. */
static enum err await_settled(struct depart *d, struct ending *ending)
{
    const msec_t end_ms = clock_steady_ms() + SETTLE_TIMEOUTS * config_int(node_config(d->node), "cluster-node-timeout");

    for (msec_t pause_ms = 1;; pause_ms += pause_ms < LOOK_MS_MAX) {
        cluster_service_read(d->m->service, read_end, ending);
        if (ending->end == HANDOVER_SETTLED)
            return OK;
        if (moves_stopping(d->m) || (ending->end == HANDOVER_PENDING && clock_steady_ms() >= end_ms))
            return undecided(d);
        if (ending->end == HANDOVER_RETURNED)
            return err_set(ERR_INVALID, "a node failed before the target's claim was settled, and the slots have come back to this shard");
        if (ending->end == HANDOVER_ELSEWHERE)
            return err_set(ERR_INVALID, "another shard than the target's has got some of the slots: CLUSTER NODES shows their owner");
        clock_nap_ms(pause_ms);
    }
}

/* Known to the core, durably: if the slots are claimed from now on, what is here are copies. */
static void offer(struct depart *d, enum cluster_event_type type)
{
    const struct cluster_event event = {
        .type = type, .bytes = slice_str(d->v->target), .slots = d->v->slots, .slot_count = d->v->slot_count};

    cluster_service_step(d->m->service, &event, NULL, NULL);
}

enum err depart_hand_over(struct depart *d)
{
    enum handover_verdict verdict = HANDOVER_CLAIMED;
    struct ending ending = {.job = move_handover(d->v)};
    int64_t from;
    enum err e = OK;

    d->finish_sent = false;
    cluster_service_read(d->m->service, read_shard, &ending);
    offer(d, CLUSTER_EVENT_DEPARTING); /* before the pause: it syncs */
    if (moves_synchronous(d->m)) /* a successor must not find the slots in the ledger, and claim them again */
        e = moves_commit(d->m, d->v->era, moves_commit_ms(d->m));
    from = clock_us(CLOCK_MONOTONIC);
    depart_mark(d);
    if (e == OK)
        e = depart_send_log(d, wal_tail(node_wal(d->node)));
    if (e == OK)
        e = finish(d);
    if (e != OK) {
        char why[MOVE_MESSAGE_MAX];

        snprintf(why, sizeof why, "%s", err_text());
        verdict = d->finish_sent && e != ERR_PROTOCOL ? find_out(d) : HANDOVER_NOT_CLAIMED;
        if (verdict != HANDOVER_CLAIMED)
            (void)err_set(e, "%s", why);
    }
    while (verdict == HANDOVER_CLAIMED && !confirm(d)) {
        d->heard_since_ms = 0;
        if ((verdict = find_out(d)) == HANDOVER_NOT_CLAIMED)
            e = err_set(ERR_INVALID, "the target lost the slots after it had claimed them");
    }
    if (verdict == HANDOVER_UNKNOWN)
        e = undecided(d);
    if (verdict == HANDOVER_NOT_CLAIMED)
        offer(d, CLUSTER_EVENT_STAYING);
    if (verdict == HANDOVER_UNKNOWN && moves_stopping(d->m)) {
        d->v->left_marked = true; /* no write to the slots before the end of the process */
        d->marked = false;
    }
    depart_unmark(d);
    atomic_store(&d->v->pause_us, (uint64_t)(clock_us(CLOCK_MONOTONIC) - from));
    return verdict == HANDOVER_CLAIMED ? await_settled(d, &ending) : e;
}
