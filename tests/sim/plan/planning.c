/*
 * planning.c - chooses the jobs of a history, and runs the planners.
 */
#include "planning.h"

#include "promises.h"

#include <stdio.h>

enum { JOBS = 6, PLANNERS = 2, STORM_ROUNDS = 40, CALM_STEPS_PER_NODE = 6, SETTLING_ROUNDS = 5 };

struct life {
    struct model model;
    unsigned copies;
    bool verbose;
    bool is_hasty; /* the planted bug */
    struct run_result result;
};

static void print_nodes(const struct model *m)
{
    printf("job %d, %u shards, %u copies\n", m->goal.job, m->goal.shards, m->goal.copies);
    for (size_t i = 0; i < m->started; i++) {
        const struct inventory_node *n = &m->now.nodes[i];

        if (n->is_member || m->goal.wishes[i].joins)
            printf("  node %zu: zone %s, master %zu, %u slots%s%s%s\n", i, n->zone, n->master, inventory_slot_count(&m->now, i),
                   n->up ? "" : ", down", m->goal.wishes[i].joins ? ", joins" : "", m->goal.wishes[i].leaves ? ", leaves" : "");
    }
}

static void plan(struct life *l, struct plan_step *step)
{
    struct model *m = &l->model;

    m->goal.accepts_risk = l->is_hasty;
    plan_next(&m->now, &m->goal, step);
    l->result.steps++;
    l->result.moves += step->move_count;
    if (l->verbose)
        printf("%s: %s\n", plan_kind_name(step->kind), step->text);
    if (m->violation == NULL)
        m->violation = promises_of_step(m, step);
    if (m->violation == NULL && model_random(m, 8) == 0)
        m->violation = promises_of_order(m, step);
    plan_note_emptied(&m->now, &m->goal, step);
}

/* The second planner is slow, so its steps can be many rounds old. */
static void storm(struct life *l)
{
    struct model *m = &l->model;
    struct plan_step pending[PLANNERS] = {{0}};

    for (unsigned round = 0; round < STORM_ROUNDS && m->violation == NULL; round++) {
        struct plan_step *step = &pending[model_random(m, 5) == 0];

        if (model_random(m, 5) == 0)
            model_inject_fault(m, m->goal.job == PLAN_JOB_REPAIR);
        model_advance(m, 40);
        model_perform(m, step, model_random(m, 2) == 0);
        plan_step_fini(step);
        plan(l, step);
    }
    for (unsigned i = 0; i < PLANNERS; i++)
        plan_step_fini(&pending[i]);
}

static void settle(struct model *m)
{
    for (unsigned i = 0; i < SETTLING_ROUNDS; i++)
        model_advance(m, 100);
}

/* Plans until the job ends, or until it waits although nothing is under way. */
static enum plan_kind finish(struct life *l)
{
    struct model *m = &l->model;
    struct plan_step step;
    bool is_settled = false;

    for (size_t steps = 0; steps < CALM_STEPS_PER_NODE * (m->started + 1) && m->violation == NULL; steps++) {
        plan(l, &step);
        if (!plan_step_is_action(&step) && is_settled)
            return step.kind;
        is_settled = !plan_step_is_action(&step);
        if (is_settled)
            settle(m);
        else
            model_perform(m, &step, false);
        plan_step_fini(&step);
    }
    if (m->violation == NULL)
        m->violation = "the job does not end";
    return PLAN_REFUSED;
}

static void add_nodes(struct model *m, unsigned count, size_t shard_of)
{
    for (size_t node; count > 0 && (node = model_start_node(m)) != INVENTORY_NONE; count--) {
        m->goal.wishes[node].joins = m->goal.job != PLAN_JOB_REPAIR;
        m->goal.wishes[node].shard_of = shard_of;
        m->now.nodes[node].is_member = node == 0 || m->goal.job == PLAN_JOB_REPAIR;
    }
}

/* As an operator would, this chooses the zone with the fewest spare nodes once chance has not helped for long. */
static void add_missing_node(struct model *m)
{
    unsigned spares['z' - 'a' + 1] = {0}, scarcest = 0;

    for (size_t i = 0; i < m->started; i++)
        if (m->now.nodes[i].is_member && m->now.nodes[i].up && inventory_slot_count(&m->now, m->now.nodes[i].master) == 0)
            spares[m->now.nodes[i].zone[0] - 'a']++;
    for (unsigned zone = 1; zone < m->zones; zone++)
        scarcest = spares[zone] < spares[scarcest] ? zone : scarcest;
    add_nodes(m, 1, INVENTORY_NONE);
    if (m->started > MODEL_NODES_MAX / 2)
        m->now.nodes[m->started - 1].zone[0] = (char)('a' + scarcest);
}

static size_t random_member(struct model *m)
{
    for (;;) {
        size_t node = model_random(m, m->started);

        if (m->now.nodes[node].is_member && !m->goal.wishes[node].leaves)
            return node;
    }
}

/* As in Kubernetes, the number of shards is given, and the nodes that leave belong to any shards. */
static void scale(struct model *m)
{
    unsigned members = 0, wanted;

    m->goal.shards = 1 + model_random(m, 6);
    wanted = m->goal.shards * m->goal.copies;
    for (size_t i = 0; i < m->started; i++)
        members += m->now.nodes[i].is_member;
    for (; members > wanted; members--)
        m->goal.wishes[random_member(m)].leaves = true;
    add_nodes(m, wanted - members, INVENTORY_NONE);
}

static void choose_job(struct model *m)
{
    size_t chosen = random_member(m);

    switch (model_random(m, 9)) {
    case 0:
        add_nodes(m, 1 + model_random(m, 2 * (size_t)m->goal.copies), INVENTORY_NONE);
        break;
    case 1:
        for (size_t i = 0; i < m->started; i++)
            m->goal.wishes[i].leaves = m->now.nodes[i].master == m->now.nodes[chosen].master;
        break;
    case 2:
        m->goal.wishes[chosen].leaves = true;
        add_nodes(m, 1, chosen);
        break;
    case 3:
    case 4:
        scale(m);
        break;
    case 5:
        m->goal.job = PLAN_JOB_RESTART;
        for (size_t i = 0; i < m->started; i++)
            m->goal.wishes[i].restarts = true;
        break;
    case 6:
        m->goal.job = PLAN_JOB_REBALANCE;
        m->goal.balance = model_random(m, 2) == 0 ? PLAN_BALANCE_LOAD : PLAN_BALANCE_SLOTS;
        m->goal.wishes[chosen].weight = 0.5 * model_random(m, 5);
        break;
    default:
        m->goal.job = PLAN_JOB_REPAIR;
        m->goal.spares = model_random(m, 2);
        m->goal.replace_after_ms = MODEL_REPLACE_AFTER_MS;
        add_nodes(m, model_random(m, 4), INVENTORY_NONE);
    }
}

/* A repair may wait for more nodes, and then gets them. Returns whether the life can go on. */
static bool run_job(struct life *l)
{
    struct model *m = &l->model;
    bool is_stormy = m->goal.job == PLAN_JOB_REPAIR || model_random(m, 2) == 0;
    struct plan_step forecast;
    enum plan_kind end;

    if (l->verbose)
        print_nodes(m);
    plan_simulate(&m->now, &m->goal, &forecast, NULL, NULL);
    if (l->verbose)
        printf("forecast: %s\n", forecast.text);
    if (strstr(forecast.text, "has not ended") != NULL)
        m->violation = "the forecast does not end";
    if (forecast.kind == PLAN_REFUSED)
        return m->goal.job != PLAN_JOB_CREATE;
    if (is_stormy)
        storm(l);
    while ((end = finish(l)) == PLAN_WAIT && m->goal.job == PLAN_JOB_REPAIR && m->started < MODEL_NODES_MAX)
        add_missing_node(m);
    if (m->violation != NULL)
        return false;
    if (end == PLAN_DONE)
        m->violation = promises_of_result(m);
    else if (end == PLAN_WAIT)
        m->violation = "the planner waits for something that will not happen";
    else if (!is_stormy)
        m->violation = "a job is refused halfway although nothing has failed";
    return end == PLAN_DONE;
}

struct run_result planning_history(const struct run_options *options)
{
    struct life l = {.is_hasty = options->planted_bugs != 0, .verbose = options->verbose};
    struct model *m = &l.model;
    bool goes_on = true;

    rng_seed(&m->rng, options->seed);
    inventory_init(&m->now, MODEL_NODES_MAX);
    m->zones = 1 + model_random(m, 4);
    m->is_synchronous = model_random(m, 2) == 0;
    m->follows_last_slot = model_random(m, 2) == 0;
    l.copies = 1 + (1 + model_random(m, 5)) / 2;
    for (unsigned job = 0; job <= JOBS && goes_on && m->violation == NULL; job++) {
        plan_goal_init(&m->goal, job == 0 ? PLAN_JOB_CREATE : PLAN_JOB_CHANGE, &m->now);
        m->goal.copies = l.copies;
        if (job == 0) {
            add_nodes(m, 3 * l.copies + model_random(m, 6), INVENTORY_NONE);
        } else {
            model_write_data(m);
            choose_job(m);
        }
        model_advance(m, 0);
        goes_on = run_job(&l);
        if (l.verbose && m->violation != NULL)
            print_nodes(m);
        plan_goal_fini(&m->goal);
    }
    l.result.ok = m->violation == NULL;
    l.result.nodes = (unsigned)m->started;
    snprintf(l.result.text, sizeof l.result.text, "%s", l.result.ok ? "" : m->violation);
    inventory_fini(&m->now);
    return l.result;
}
