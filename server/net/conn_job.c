/*
 * conn_job.c - what a pool thread does for requests that went away. The session is that thread's until it posts `away_done`.
 *
 * A disk does many reads in little more time than one. So a job first starts all the reads that it can foresee and then waits: those of
 * one connection's pipeline, or those of a group of connections with one request each.
 */
#include "server/net/conn_priv.h"

#include <stddef.h>
#include <stdlib.h>

#include "engine/set/txn/permit.h"
#include "engine/store/store.h"
#include "persistence/wal.h"
#include "server/node/node_priv.h"
#include "server/run/read_ahead.h"

enum { GROUP_ROUNDS = 7 }; /* filter, index and data of a key, the same of its element, and a round to use the last one */

static struct conn *conn_of(struct pool_job *job)
{
    return (struct conn *)((char *)job - offsetof(struct conn, job));
}

static struct invocation request_of(const struct conn *c, struct executor *x)
{
    return (struct invocation){execute_resolve(x, c->argv, c->argc), c->argv, c->argc};
}

/* Nobody will read the reply, and there is nothing else to it; or it would take an element for nobody (BLPOP). */
static bool is_in_vain(const struct conn *c)
{
    const struct command *command = LOAD(c->client->command);

    if (command == NULL)
        return false;
    if (takes_elements(command))
        return client_has_left(c->client);
    return (LOAD(c->client->flags) & CLIENT_FLAG_CLOSING) != 0 &&
           ((command->flags & FACT_READONLY) != 0 || (command->how & COMMAND_REPORTS) != 0);
}

static void execute_request(struct conn *c, struct executor *x)
{
    bool in_vain = is_in_vain(c);

    c->job_result = in_vain ? EXECUTE_DONE : execute(x, &c->session, c->argv, c->argc, c->raw, NULL, &c->job_reply);
    c->job_block_ms = x->block_ms;
    c->job_era = c->job_result == EXECUTE_DONE && !in_vain ? c->session.era : 0;
}

/* ---- A pipeline ---- */

/* The requests behind the one that went away. They often need the disk too, and each way through the pool costs as much as a read. */
struct followers {
    size_t count;
    struct resp_words words;
    struct resp_request requests[BATCH_MAX];
    struct plan plans[BATCH_MAX];
};

/* Stops at what the worker must see first: a long command, one about the connection, bytes that are no whole canonical array. */
static void followers_parse(struct conn *c, struct executor *x, struct followers *f)
{
    size_t at = c->query_at + c->request_used;
    const char *error;

    f->words = (struct resp_words){0};
    for (f->count = 0; f->count < BATCH_MAX && at < c->query.size && c->query.data[at] == '*'; f->count++) {
        struct resp_request *r = &f->requests[f->count];
        struct plan *plan = &f->plans[f->count];

        if (resp_parse(&c->parser, c->query.data + at, c->query.size - at, &f->words, r, &error) != RESP_REQUEST) {
            resp_rewind(&c->parser);
            break;
        }
        if (r->argc == 0)
            break;
        execute_plan(x, f->words.words + r->first, r->argc, plan);
        if (plan->command == NULL || (plan->command->how & (COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_CONNECTION)) != 0)
            break;
        at += r->used;
    }
}

/* Commands with several keys are left out: each reads ahead when it runs. */
static void followers_read_ahead(struct conn *c, struct executor *x, const struct followers *f)
{
    struct invocation requests[1 + BATCH_MAX] = {request_of(c, x)};
    size_t count = requests[0].command != NULL && requests[0].command->single_key > 0 ? 1 : 0;

    for (size_t i = 0; i < f->count; i++)
        if (f->plans[i].single)
            requests[count++] = (struct invocation){f->plans[i].command, f->words.words + f->requests[i].first, f->requests[i].argc};
    read_ahead(x, &c->session, requests, count);
}

static void followers_execute(struct conn *c, struct executor *x, const struct followers *f)
{
    for (size_t i = 0; i < f->count && c->job_result == EXECUTE_DONE; i++) { /* once it blocks, the session is no longer ours */
        const struct resp_request *r = &f->requests[i];
        enum executed result;

        if (c->session.close_after_reply || c->session.multi.open || c->job_reply.size >= OUTPUT_PAUSE_BYTES)
            break;
        if (c->job_era == 0 && commit_gate_is_on(c->worker->gate)) /* that reply must not wait for the commit of later ones */
            break;
        if (wal_write_if_long(node_wal(x->node)) != OK)
            abort();
        result = execute(x, &c->session, f->words.words + r->first, r->argc, r->raw, &f->plans[i], &c->job_reply);
        if (result == EXECUTE_AWAY || result == EXECUTE_HELD) /* nothing happened: the worker's turn */
            break;
        if (result == EXECUTE_DONE)
            c->job_era = era_older(c->job_era, c->session.era);
        c->request_used += r->used;
        c->job_result = result;
        c->job_block_ms = x->block_ms;
    }
}

static void run_pipeline(struct conn *c, struct executor *x)
{
    struct followers f;

    followers_parse(c, x, &f);
    if (f.count > 0)
        followers_read_ahead(c, x, &f);
    execute_request(c, x);
    followers_execute(c, x, &f);
    resp_words_free(&f.words);
}

/* The requests after it do not run here, because others are waiting for this thread. */
static void run_deferred(struct conn *c, struct executor *x)
{
    enum permit size = (enum permit)c->session.permit_wanted;

    set_permit_reserve(node_set(x->node), size);
    x->reserved = (uint8_t)size;
    x->now_ms = node_now(x->node);
    execute_request(c, x);
    if (wal_write_to(node_wal(x->node), x->end) != OK) /* the worker may be too busy for that, and the log's queue is in memory */
        err_clear();                                   /* the failure is final, so the worker meets it before it sends the reply */
    x->reserved = PERMIT_NONE;
    set_permit_unreserve(node_set(x->node), size);
}

void conn_job_run(struct pool_job *job, struct executor *x)
{
    struct conn *c = conn_of(job);

    if (c->session.permit_wanted != PERMIT_NONE)
        run_deferred(c, x);
    else
        run_pipeline(c, x);
    worker_post(&c->worker->shared, &c->away_done);
}

/* ---- A group ---- */

/*
 * Returns whether it lacks a block that is about to be read, and so deserves a further try. A request with several keys only has them
 * loaded here. If it ran here, it would compete with the worker for the slots that clients share, and each loser would need a thread.
 */
static bool try_request(struct conn *c, struct executor *x)
{
    x->clock_ns = 0; /* the tries of others are not part of its duration */
    if (c->only_loads) {
        const struct invocation request = request_of(c, x);

        read_ahead(x, &c->session, &request, 1);
        c->job_result = EXECUTE_AWAY;
    } else {
        execute_request(c, x);
    }
    return store_gather_wanted() && c->job_result == EXECUTE_AWAY;
}

/* A request that needs more than reads, such as a lock, would hold up the group: it comes back as EXECUTE_AWAY. */
void conn_job_try_group(struct pool_job *first, struct executor *x)
{
    struct conn *open[POOL_GROUP_MAX];
    size_t count = 0;

    for (struct pool_job *job = first; job != NULL; job = job->next)
        open[count++] = conn_of(job);
    x->may_wait = false;
    x->near = NEAR_MAX;
    store_gather_begin();
    for (int round = 0; round < GROUP_ROUNDS && count > 0; round++) {
        size_t kept = 0;

        (void)store_gather_read();
        for (size_t i = 0; i < count; i++)
            if (try_request(open[i], x))
                open[kept++] = open[i];
        count = kept;
    }
    store_gather_end();
    x->may_wait = true;
    for (struct pool_job *job = first, *next; job != NULL; job = next) { /* together, so that a worker wakes once for all */
        next = job->next;
        worker_post(&conn_of(job)->worker->shared, &conn_of(job)->away_done);
    }
}
