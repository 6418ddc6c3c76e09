/*
 * conn_away.c - requests that do not end on their worker: those that a pool thread runs (AWAY), that wait for keys or replicas
 * (BLOCKED), that CLIENT PAUSE or a moving key holds back (HELD); and how the connection goes on behind them.
 *
 * (1) While a request is AWAY or BLOCKED its session belongs to somebody else; every way back ends in resume.
 * (2) A connection that was closed meanwhile is released on the way back.
 */
#include "engine/set/set.h"
#include "base/array.h"
#include "base/num.h"
#include "engine/set/txn/txn.h"
#include "server/client/clients.h"
#include "server/net/conn_priv.h"

#include "server/node/node_priv.h"
#include "server/run/access.h"

#include <string.h>

/* ---- Going ---- */

/* CLIENT PAUSE: a client that is held counts as blocked, as in Redis. */
void conn_hold(struct conn *c)
{
    c->state = CONN_HELD;
    c->worker->held_count++;
    atomic_fetch_add(&c->worker->clients->blocked, 1);
}

void conn_unhold(struct conn *c)
{
    c->state = CONN_READY;
    c->worker->held_count--;
    atomic_fetch_sub(&c->worker->clients->blocked, 1);
}

/* Writers that wait for the disk are slow, too: reads find a thread meanwhile. */
static bool will_wait(struct conn *c, const struct command *command)
{
    return command != NULL && (command_may_write(command) || c->session.multi.open) && set_pressed(node_set(c->worker->node));
}

/* It names one key and at most one element, or no more keys than one look-up of the store takes. */
static bool is_small(const struct conn *c, const struct command *command)
{
    int64_t keys;

    if ((command->how & COMMAND_ROAMS) != 0)
        return c->argc > 2 && num_parse_i64(c->argv[2], &keys) && keys > 0 && keys <= TXN_PRELOAD_MAX;
    if (command->access == ACCESS_QUEUE)
        return c->session.multi.count <= TXN_PRELOAD_MAX;
    if (command->single_key > 0)
        return access_names(command, c->argc).count <= 1;
    return command->facts->spec_count > 0 && (command->how & COMMAND_NO_TXN) == 0 && !takes_elements(command) &&
           c->argc <= 1 + TXN_PRELOAD_MAX;
}

/* Whether a block of the disk is probably all that it lacks. Many keys, elements or requests are read ahead by their own job instead. */
static bool lacks_a_block(const struct conn *c, const struct command *command)
{
    if (c->tried || c->session.ran_long)
        return false;
    return txn_meets_disk(c->worker->x.txn) && c->query_at + c->request_used == c->query.size && is_small(c, command);
}

static enum pool_kind kind_of(struct conn *c, const struct command *command)
{
    if (c->session.permit_wanted != PERMIT_NONE)
        return c->session.permit_wanted == PERMIT_LARGE ? POOL_LARGE : POOL_MEDIUM;
    if (will_wait(c, command) && (command->how & COMMAND_LONG) == 0)
        return POOL_SLOW;
    if (command == NULL || (command->how & COMMAND_SLOW) == 0)
        return command != NULL && lacks_a_block(c, command) ? POOL_READ : POOL_QUICK;
    return (command->how & COMMAND_LONG) != 0 ? POOL_LONG : POOL_SLOW;
}

void conn_submit(struct conn *c)
{
    const struct command *command = registry_resolve(c->worker->node->registry, c->argv, c->argc, NULL);
    enum pool_kind kind = kind_of(c, command);

    c->state = CONN_AWAY;
    c->job.run = kind == POOL_READ ? conn_job_try_group : conn_job_run;
    c->only_loads = kind == POOL_READ && command->single_key == 0;
    c->tried |= kind == POOL_READ;
    c->worker->reads_queued |= kind == POOL_READ;
    c->worker->away_count++;
    pool_submit(c->worker->node->pool, &c->job, kind);
}

static void on_timer(uv_timer_t *timer)
{
    conn_unblock(timer->data, WAITING_TIMEOUT);
}

void conn_block(struct conn *c, msec_t block_ms)
{
    c->state = CONN_BLOCKED;
    client_set_flag(c->client, CLIENT_FLAG_BLOCKED, true);
    atomic_fetch_add(&c->worker->clients->blocked, 1);
    if (block_ms > 0) {
        uv_timer_start(&c->timer, on_timer, (uint64_t)block_ms, 0);
        c->timed = true;
        atomic_fetch_add(&c->worker->clients->blocked_timed, 1);
    }
}

/* ---- Coming back ---- */

/* The request under way is over. */
static void request_over(struct conn *c)
{
    c->query_at += c->request_used;
    c->argc = c->request_used = 0;
    if (c->argv_capacity > ARRAY_KEPT_ITEMS_MAX || !array_is_worth_keeping(c->argv)) {
        array_free(c->argv);
        c->argv = NULL;
        c->argv_capacity = 0;
    }
    c->tried = c->session.ran_long = false;
    c->session.permit_wanted = PERMIT_NONE;
    c->raw = (struct slice){0};
    if (c->query_at == c->query.size) {
        buf_reset(&c->query);
        c->query_at = 0;
    }
}

/* The session is ours again. */
static void resume(struct conn *c)
{
    c->state = CONN_READY;
    if (c->dead) {
        conn_release(c);
        return;
    }
    conn_note(c);
    if (c->session.close_after_reply || c->ends_after_wait)
        conn_close_after_reply(c);
    if (conn_wants_flush(c))
        worker_flush_later(c->worker, c);
    conn_go_on(c);
    if (!c->dead)
        conn_watch(c);
}

static void take_job_reply(struct conn *c)
{
    conn_held_note(c, c->job_era, c->out.size);
    c->job_era = 0;
    if (c->out.size == 0 && c->job_reply.capacity > OUTPUT_KEEP_BYTES) { /* a large one is not copied */
        buf_free(&c->out);
        c->out = c->job_reply;
        c->job_reply = (struct buf){.numerous = true};
        return;
    }
    conn_output_take(c);
    buf_append_slice(&c->out, buf_slice(&c->job_reply));
    if (c->job_reply.capacity > OUTPUT_KEEP_BYTES)
        buf_free(&c->job_reply);
    buf_reset(&c->job_reply);
}

/* Runs the kept request on the worker once more. */
static void run_again(struct conn *c)
{
    bool was_held = c->state == CONN_HELD;
    enum executed result;
    size_t from;

    c->state = CONN_READY; /* one that was held still counts as blocked, because most tries end with its being held again */
    c->worker->x.clock_ns = 0;
    conn_output_take(c);
    from = c->out.size;
    result = execute(&c->worker->x, &c->session, c->argv, c->argc, c->raw, NULL, &c->out);
    if (was_held && result != EXECUTE_HELD)
        conn_unhold(c);
    switch (result) {
    case EXECUTE_DONE:
        conn_held_note(c, c->session.era, from);
        request_over(c);
        resume(c);
        return;
    case EXECUTE_BLOCKED:
        request_over(c);
        conn_block(c, c->worker->x.block_ms);
        break;
    case EXECUTE_AWAY:
        conn_submit(c);
        break;
    case EXECUTE_HELD:
        if (was_held)
            c->state = CONN_HELD;
        else
            conn_hold(c);
        break;
    }
    conn_watch(c);
}

void conn_away_done(struct conn *c)
{
    c->worker->away_count--;
    if (c->only_loads && !c->dead) {
        conn_output_take(c);
        conn_push_behind(c); /* the request has read nothing yet */
        if (conn_wants_flush(c))
            worker_flush_later(c->worker, c);
        run_again(c);
        return;
    }
    if (c->job_result == EXECUTE_AWAY) { /* it needs more than a block; or a key that was being moved away is free again */
        conn_submit(c);
        return;
    }
    if (c->job_result == EXECUTE_HELD) {
        if (c->dead) {
            c->state = CONN_READY;
            conn_release(c);
        } else {
            conn_output_take(c);
            conn_push_behind(c); /* the request has read nothing, and later pushes go straight to the output */
            conn_hold(c);
            if (conn_wants_flush(c))
                worker_flush_later(c->worker, c);
        }
        return;
    }
    take_job_reply(c);
    conn_push_behind(c);
    request_over(c);
    if (c->job_result == EXECUTE_BLOCKED) {
        conn_block(c, c->job_block_ms);
        if (conn_output_pending(c) > 0)
            worker_flush_later(c->worker, c);
        if (c->delivered_early) {
            struct buf early = c->early_reply;

            c->delivered_early = false;
            c->early_reply = (struct buf){0};
            conn_delivered(c, &early);
            buf_free(&early);
        } else if (c->dead && waiting_cancel(c->worker->node->waiting, &c->worker->x, &c->session, WAITING_CLOSED, &c->out)) {
            struct buf none = {0};

            conn_delivered(c, &none);
        } else {
            conn_watch(c);
        }
        return;
    }
    resume(c);
}

void conn_delivered(struct conn *c, struct buf *reply)
{
    if (c->state == CONN_AWAY) { /* the pool thread's own message is still on its way, perhaps with earlier replies */
        c->delivered_early = true;
        c->early_reply = *reply;
        *reply = (struct buf){0};
        return;
    }
    if (!c->dead) {
        conn_output_take(c);
        conn_held_note(c, c->session.era, c->out.size);
        buf_append_slice(&c->out, buf_slice(reply));
        conn_push_behind(c);
    }
    conn_untimed(c);
    client_set_flag(c->client, CLIENT_FLAG_BLOCKED | CLIENT_FLAG_UNBLOCKED | CLIENT_FLAG_SERVED, false);
    atomic_fetch_sub(&c->worker->clients->blocked, 1);
    resume(c);
}

void conn_unblock(struct conn *c, enum waiting_end how)
{
    struct buf reply = {0};

    if (how != WAITING_LOOK)
        client_set_flag(c->client, CLIENT_FLAG_UNBLOCKED, false);
    if (c->state != CONN_BLOCKED || !waiting_cancel(c->worker->node->waiting, &c->worker->x, &c->session, how, &reply))
        return;
    worker_fresh(c->worker);
    conn_delivered(c, &reply);
    buf_free(&reply);
}

void conn_retry(struct conn *c)
{
    if (c->state == CONN_HELD)
        run_again(c);
}
