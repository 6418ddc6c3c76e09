/*
 * pursue.c - the loop of census, plan and step. It remembers only where to ask, the number of copies, and what it has announced.
 */
#include "cluster/admin/pursue.h"

#include "cluster/admin/waiter.h"

#include <stdio.h>

enum { SEEDS_MAX = 3, REPEATS_MAX = 20, RATE_BYTES_MIN = 1 << 20, LEFT_MAX_MS = INT32_MAX };

struct run {
    const struct admin *admin;
    const struct pursuit *pursuit;
    struct census_options options;
    struct net_endpoint seeds[SEEDS_MAX];
    unsigned copies, repeats;
    bool has_plan, is_done;
    struct buf emptied; /* the IDs of the nodes with plan_wish.was_emptied, each with its terminator */

    struct waiter waiter;
    bool has_advanced; /* in this round, although its step may not be complete */
    unsigned renewals; /* of the patience, since a step was last complete */
    char planned[PLAN_TEXT_SIZE];

    char announced[PLAN_TEXT_SIZE];
    struct pursuit_progress progress;
    msec_t began_ms;
    uint64_t done_bytes, total_bytes;
};

/* A plan that copies data is measured by its bytes, and any other by its steps. */
static msec_t time_left(const struct run *r)
{
    const bool by_bytes = r->total_bytes >= RATE_BYTES_MIN;
    const double done = by_bytes ? (double)r->done_bytes : r->progress.number - 1,
                 total = by_bytes ? (double)r->total_bytes : r->progress.total;
    double left_ms;

    if (r->pursuit->simulate || done == 0 || done >= total)
        return -1;
    left_ms = (double)(r->admin->now_ms(r->admin->context) - r->began_ms) * (total - done) / done;
    return left_ms < LEFT_MAX_MS ? (msec_t)left_ms : -1;
}

static void announce(void *context, const struct inventory *before, const struct plan_step *step)
{
    struct run *r = context;

    (void)before;
    if (++r->progress.number > r->progress.total)
        r->progress.total = r->progress.number;
    r->progress.left_ms = time_left(r);
    r->pursuit->announce(r->pursuit->context, step, &r->progress);
    r->done_bytes += step->bytes;
}

static void count_step(void *context, const struct inventory *before, const struct plan_step *step)
{
    (void)before;
    (void)step;
    ((struct run *)context)->progress.total++;
}

static enum err look_ahead(struct run *r, const struct census *c, const struct plan_goal *goal)
{
    struct plan_step last;
    enum err e = OK;

    r->progress.total = r->progress.number;
    plan_simulate(&c->inventory, goal, &last, r, count_step);
    r->total_bytes = r->done_bytes + last.bytes;
    r->has_plan = last.kind == PLAN_DONE;
    if (r->pursuit->simulate) {
        plan_step_fini(&last);
        plan_simulate(&c->inventory, goal, &last, r, announce);
        r->is_done = true;
    }
    if (last.kind == PLAN_REFUSED)
        e = err_set(ERR_INVALID, "%s", last.text);
    else if (last.kind == PLAN_WAIT && r->pursuit->simulate)
        e = err_set(ERR_BUSY, "the rest cannot be planned yet: %s", last.text);
    plan_step_fini(&last);
    return e;
}

/* The present seed stays the first, because a step ends when that node knows its result. Nodes that leave come last. */
static void choose_seeds(struct run *r, const struct census *c, const struct plan_goal *goal)
{
    size_t count = 0;

    for (size_t k = 0; c->count > 0 && k < 2 * c->count && count < SEEDS_MAX; k++) {
        const size_t i = (c->seed + k) % c->count;
        const bool is_preferred = i == c->seed || !goal->wishes[i].leaves;

        if (c->nodes[i].is_member && c->nodes[i].answered && !c->nodes[i].row.is_standby && is_preferred == (k < c->count))
            r->seeds[count++] = c->nodes[i].endpoint;
    }
    if (count > 0) {
        r->options.seeds = r->seeds;
        r->options.seed_count = count;
    }
}

static enum err take_step(struct run *r, const struct census *c, const struct plan_step *step)
{
    const bool is_new = plan_step_is_action(step) && strcmp(step->text, r->announced) != 0;

    r->has_advanced |= strcmp(step->text, r->planned) != 0;
    snprintf(r->planned, sizeof r->planned, "%s", step->text);
    if (step->kind == PLAN_DONE || (step->kind == PLAN_RESTART && c->nodes[step->node].answered))
        TRY(perform_check_settled(r->admin, c));
    r->is_done = step->kind == PLAN_DONE;
    if (is_new) {
        snprintf(r->announced, sizeof r->announced, "%s", step->text);
        announce(r, &c->inventory, step);
    }
    TRY(step->kind == PLAN_RESTART ? r->pursuit->restart(r->pursuit->context, c, step->node) : perform_step(r->admin, c, step));
    r->waiter = (struct waiter){.admin = r->admin};
    r->renewals = 0;
    r->repeats = is_new ? 0 : r->repeats + plan_step_is_action(step);
    if (r->repeats == REPEATS_MAX)
        return err_set(ERR_BUSY, "something undoes this step again and again: %s", step->text);
    return OK;
}

static void recall_emptied(const struct run *r, const struct inventory *inventory, struct plan_goal *goal)
{
    for (size_t at = 0; at < r->emptied.size; at += INVENTORY_ID_SIZE)
        for (size_t i = 0; i < inventory->count; i++)
            goal->wishes[i].was_emptied |= strcmp(inventory->nodes[i].id, (const char *)r->emptied.data + at) == 0;
}

static void keep_emptied(struct run *r, const struct inventory *inventory, const struct plan_goal *goal)
{
    buf_clear(&r->emptied);
    for (size_t i = 0; i < inventory->count; i++)
        if (goal->wishes[i].was_emptied)
            buf_append(&r->emptied, inventory->nodes[i].id, INVENTORY_ID_SIZE);
}

/* Such a node refuses to leave, with reasons that come from its own isolated view. */
static enum err explain_wait(const struct census *c, const struct plan_goal *goal)
{
    for (size_t i = 0; i < c->count; i++)
        if (goal->wishes[i].leaves && c->nodes[i].answered && c->nodes[i].row.is_failed)
            return err_set(ERR_AGAIN, "%s answers this machine, but the cluster cannot reach it: repair its network, or stop it",
                           NET_ENDPOINT_TEXT(&c->nodes[i].endpoint));
    return ERR_AGAIN;
}

static enum err advance(struct run *r, const struct census *c, struct plan_goal *goal)
{
    struct plan_step step;
    enum err e;

    TRY(census_require_current(c));
    TRY(r->pursuit->aim(r->pursuit->context, c, goal));
    choose_seeds(r, c, goal);
    if (c->nodes[c->seed].row.is_standby) /* its list is out of date while the link is cut */
        return err_set(r->options.seeds == r->seeds ? ERR_AGAIN : ERR_IO, "no node of the active region %s has answered", c->active_region);
    if (r->copies == 0)
        r->copies = plan_usual_copies(&c->inventory, goal);
    if (goal->copies == 0)
        goal->copies = r->copies;
    recall_emptied(r, &c->inventory, goal);
    if (!r->has_plan)
        TRY(look_ahead(r, c, goal));
    if (r->is_done)
        return OK;
    plan_next(&c->inventory, goal, &step);
    plan_note_emptied(&c->inventory, goal, &step);
    keep_emptied(r, &c->inventory, goal);
    e = take_step(r, c, &step);
    plan_step_fini(&step);
    return e == ERR_AGAIN ? explain_wait(c, goal) : e;
}

static enum err run_round(struct run *r)
{
    struct plan_goal goal;
    struct census *c;
    enum err e = census_take(r->admin, &r->options, &c);

    if (e != OK)
        return e == ERR_IO && r->options.seeds == r->seeds ? ERR_AGAIN : e;
    plan_goal_init(&goal, r->pursuit->job, &c->inventory);
    e = advance(r, c, &goal);
    plan_goal_fini(&goal);
    census_free(c);
    return e;
}

/* The patience begins again when data has moved or the plan has changed. The limit ends a job that goes round in circles. */
static enum err pause_round(struct run *r)
{
    if (r->has_advanced && r->renewals++ < REPEATS_MAX)
        waiter_extend(&r->waiter);
    r->has_advanced = false;
    return waiter_pause(&r->waiter, "%s", err_text());
}

enum err pursue(const struct admin *a, const struct pursuit *p)
{
    struct admin watched = *a;
    struct run r = {.admin = &watched, .pursuit = p, .options = p->census, .waiter = {.admin = a}, .began_ms = a->now_ms(a->context)};
    enum err e = OK;

    watched.has_advanced = &r.has_advanced;
    while (e == OK && !r.is_done) {
        e = run_round(&r);
        if (e == ERR_AGAIN)
            e = pause_round(&r);
    }
    buf_free(&r.emptied);
    return e;
}
