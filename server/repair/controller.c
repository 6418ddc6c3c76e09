/*
 * controller.c - census, plan and step, by the master that is in charge (docs/internals/self-repair.md).
 *
 * (1) It remembers no plan between steps, so any other master can go on at any point. Every node notes the usual number of copies while
 *     all members answer, because a dead node and its successor would later count as two.
 * (2) Before every call it checks that it is still in charge, has a majority and is not paused. That only keeps planners from disturbing
 *     each other: the data is protected by the guards of the nodes that carry out a step.
 * (3) It holds no connection while there is nothing to do.
 * (4) It never calls a node of a standby region.
 * (5) Gossip does not introduce nodes that are gone, so the master in charge may not know one. It then plans with another member's list.
 */
#include "server/repair/controller.h"

#include "base/clock.h"
#include "base/log.h"
#include "cluster/admin/info_text.h"
#include "cluster/admin/perform.h"
#include "server/conf/config.h"
#include "server/node/node.h"
#include "server/repair/node_admin.h"
#include "server/repair/task.h"

#include <stdio.h>

enum { WAITING_DELAY_MAX_MS = 5000, BLOCKED_DELAY_MAX_MS = 30000, IDLE_DELAY_MS = 300000 };

struct controller {
    struct task *task;
    struct node_admin *connections; /* during a round */
    struct admin admin;             /* the same, with rule 2 */
    unsigned usual_copies;          /* rule 1; 0 if it is not known */
    char announced[PLAN_TEXT_SIZE]; /* the step that has begun and not ended; a retry is not logged again */
};

/* ---- Rule 2 ---- */

/* Reports the reason if the answer is no. */
static bool may_act(struct task *t, const struct outlook *o)
{
    if (o->is_paused)
        task_report(t, "paused", "An operator has sent CLUSTER REPAIR PAUSE.");
    else if (!o->knows_slots)
        task_report(t, "waiting", "This node has not joined a cluster with slots.");
    else if (o->is_standby)
        task_report(t, "standby", "This node is in the standby region.");
    else if (!o->has_majority)
        task_report(t, "waiting", "This node reaches no majority.");
    else if (o->is_held)
        task_report(t, "waiting", "An operator's command holds self-repair back.");
    else if (o->in_charge[0] == '\0')
        task_report(t, "waiting", "No healthy master has cluster-repair on.");
    else if (strcmp(o->in_charge, o->id) != 0)
        task_report(t, "standby", "Node %s is in charge.", o->in_charge);
    else
        return true;
    return false;
}

static bool may_go_on(struct task *t)
{
    struct outlook o;

    if (background_is_stopping(&t->thread) || node_is_stopping(t->node) || atomic_load(&t->reconfigured))
        return false;
    task_look(t, &o);
    return may_act(t, &o);
}

static void call(void *context, struct net_call *calls, size_t count)
{
    const struct controller *c = context;

    if (may_go_on(c->task)) {
        c->connections->admin.call(c->connections->admin.context, calls, count);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        answer_free(&calls[i].replies);
        calls[i].error = ERR_CLOSED;
        snprintf(calls[i].problem, sizeof calls[i].problem, "the call was cancelled");
    }
}

static enum err wait_for(void *context, msec_t duration_ms)
{
    struct task *t = ((struct controller *)context)->task;

    return background_sleep(&t->thread, duration_ms) && may_go_on(t) ? OK : err_set(ERR_CLOSED, "the step was cancelled");
}

static msec_t now_ms(void *context)
{
    (void)context;
    return clock_steady_ms();
}

static void warn(void *context, const char *text)
{
    (void)context;
    log_event(LOG_WARNING, "self_repair_warning %s", text);
}

static void connect_as_administrator(struct controller *c)
{
    struct task *t = c->task;
    struct buf user = {0}, password = {0};
    struct node_admin_options options = {
        .workers = t->workers,
        .user = config_string(node_config(t->node), "cluster-repair-user", &user),
        .password = config_string(node_config(t->node), "cluster-repair-auth", &password),
        .cancelled = &t->thread.stopping,
    };

    if (options.user[0] == '\0' && options.password[0] == '\0')
        options.password = NULL;
    c->connections = node_admin_open(t->node, &options);
    c->admin = (struct admin){
        .call = call,
        .now_ms = now_ms,
        .wait = wait_for,
        .warn = warn,
        .context = c,
        .saving_is_optional = true,
        .tls = c->connections->admin.tls,
    };
    buf_free(&user);
    buf_free(&password);
}

/* ---- Planning ---- */

/* The bus and the client ports can be cut differently, and a node may know of a pause before this one does. */
static enum err check_census(const struct census *c)
{
    const struct census_node *silent = NULL;
    size_t masters = 0, answered = 0;

    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++) {
        if (info_text_is(census_info(n), "self_repair_paused", "1"))
            return err_set(ERR_AGAIN, "%s reports a pause.", NET_ENDPOINT_TEXT(&n->endpoint));
        if (n != &c->nodes[c->seed] && info_text_is(census_info(n), "self_repair_state", "working"))
            return err_set(ERR_AGAIN, "%s is still carrying out a step.", NET_ENDPOINT_TEXT(&n->endpoint));
        if (n->row.slot_count == 0)
            continue;
        masters++;
        answered += n->answered;
        silent = n->answered ? silent : n;
    }
    if (silent != NULL && 2 * answered <= masters)
        return err_set(ERR_AGAIN, "No majority of the masters answers. %s: %s", NET_ENDPOINT_TEXT(&silent->endpoint), silent->problem);
    return OK;
}

static bool has_namesake(const struct census *c, const struct census_node *gone)
{
    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++)
        if (n->answered && strcasecmp(n->row.hostname, gone->row.hostname) == 0 && n->row.bus_port == gone->row.bus_port)
            return true;
    return false;
}

/* Where nodes have host names, addresses pass from one to another. Then only the name shows that a node has lost its volume. */
static void judge_by_names(struct census *c)
{
    for (size_t i = 0; i < c->count; i++)
        if (!c->nodes[i].answered && !c->nodes[i].row.is_standby && c->nodes[i].row.hostname[0] != '\0')
            c->inventory.nodes[i].wiped = c->inventory.nodes[i].failed && has_namesake(c, &c->nodes[i]);
}

static void plan(struct controller *c, const struct inventory *inventory, struct plan_step *step)
{
    const struct config *config = node_config(c->task->node);
    struct plan_goal goal;

    plan_goal_init(&goal, PLAN_JOB_REPAIR, inventory);
    goal.copies = (unsigned)config_int(config, "cluster-repair-copies");
    goal.spares = (unsigned)config_int(config, "cluster-repair-spares");
    goal.replace_after_ms = config_int(config, "cluster-repair-replace-after");
    if (c->usual_copies == 0)
        c->usual_copies = plan_usual_copies(inventory, &goal);
    if (goal.copies == 0)
        goal.copies = c->usual_copies > OUTLOOK_COPIES_MIN ? c->usual_copies : OUTLOOK_COPIES_MIN;
    plan_next(inventory, &goal, step);
    plan_goal_fini(&goal);
}

/* ---- A round ---- */

static enum err take_step(struct controller *c, const struct census *census, const struct plan_step *step)
{
    const char *kind = plan_kind_name(step->kind);
    enum err e;

    task_report(c->task, "working", "%s", step->text);
    if (strcmp(c->announced, step->text) != 0)
        log_event(LOG_NOTICE, "self_repair_step kind=%s: %s", kind, step->text);
    snprintf(c->announced, sizeof c->announced, "%s", step->text);
    e = perform_step(&c->admin, census, step);
    if (e == OK) {
        atomic_fetch_add(&c->task->steps, 1);
        log_event(LOG_NOTICE, "self_repair_step_done kind=%s", kind);
        c->announced[0] = '\0';
        task_hurry(c->task);
    } else if (e == ERR_CLOSED) {
        log_event(LOG_NOTICE, "self_repair_step_interrupted kind=%s", kind);
        c->announced[0] = '\0';
    } else if (e != ERR_AGAIN) {
        atomic_fetch_add(&c->task->failures, 1);
        log_event(LOG_WARNING, "self_repair_step_failed kind=%s error=\"%s\"", kind, err_text());
    }
    return e;
}

/* While a member is away, time alone can bring work. */
static void rest(struct controller *c, const struct census *census)
{
    bool all_answer = true;

    for (size_t i = 0; i < census->count; i++)
        all_answer &= census->nodes[i].answered || census->nodes[i].row.is_standby;
    c->announced[0] = '\0';
    task_report(c->task, "idle", "%s", "");
    if (all_answer)
        task_rest(c->task, IDLE_DELAY_MS);
    else
        task_back_off(c->task, WAITING_DELAY_MAX_MS);
}

/* Whether the node is a failed master that has no replica to take over. */
static bool was_last_copy(const struct census *c, size_t node)
{
    if (node == INVENTORY_NONE || !c->nodes[node].row.is_failed || c->nodes[node].row.slot_count == 0)
        return false;
    for (size_t i = 0; i < c->count; i++)
        if (c->nodes[i].row.shard == c->nodes[node].row.shard && c->nodes[i].answered)
            return false;
    return true;
}

static enum err follow(struct controller *c, const struct census *census, const struct plan_step *step)
{
    if (plan_step_is_action(step))
        return take_step(c, census, step);
    if (step->kind != PLAN_DONE)
        return err_set(step->kind == PLAN_WAIT && !was_last_copy(census, step->node) ? ERR_AGAIN : ERR_INVALID, "%s", step->text);
    rest(c, census);
    return OK;
}

static enum err take_census(struct controller *c, const struct net_endpoint *seed, struct census **out)
{
    TRY(census_take(
        &c->admin,
        &(struct census_options){.seeds = seed, .seed_count = 1, .slot_bytes = true, .active_only = true, .takes_removed_seed = true},
        out));
    judge_by_names(*out);
    return OK;
}

/* The member that knows most nodes, which is the seed unless another one knows more. */
static const struct census_node *best_informed(const struct census *c)
{
    const struct census_node *best = &c->nodes[c->seed];

    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++)
        if (info_text_number(census_info(n), "cluster_known_nodes") > info_text_number(census_info(best), "cluster_known_nodes"))
            best = n;
    return best;
}

/* Rule 5. Such a list may be out of date in other ways, so it counts only for steps about nodes that do not answer. */
static enum err forget_unknown_nodes(struct controller *c, const struct census_node *member)
{
    struct census *census;
    struct plan_step step;
    enum err e = OK;

    TRY(take_census(c, &member->endpoint, &census));
    plan(c, &census->inventory, &step);
    if (step.node != INVENTORY_NONE && !census->nodes[step.node].answered)
        e = follow(c, census, &step);
    else
        rest(c, census);
    plan_step_fini(&step);
    census_free(census);
    return e;
}

static enum err advance(struct controller *c, const struct census *census)
{
    const struct census_node *informed = best_informed(census);
    struct plan_step step;
    enum err e;

    TRY(check_census(census));
    plan(c, &census->inventory, &step);
    e = step.kind == PLAN_DONE && informed != &census->nodes[census->seed] ? forget_unknown_nodes(c, informed) : follow(c, census, &step);
    plan_step_fini(&step);
    return e;
}

/* A user without the permissions should be noticed now, and not when the first node fails. */
static enum err check_user(const struct controller *c)
{
    const enum err e = ADMIN_ASK(&c->admin, &c->connections->self, NULL, "ACL", "USERS");

    return e == ERR_INVALID ? err_context(e, "cluster-repair-user and cluster-repair-auth must name an administrator") : e;
}

static void run_round(struct controller *c)
{
    struct census *census = NULL;
    enum err e;

    connect_as_administrator(c);
    e = check_user(c);
    if (e == OK)
        e = take_census(c, &c->connections->self, &census);
    if (e == OK)
        e = advance(c, census);
    if (e != OK && e != ERR_CLOSED) {
        task_report(c->task, e == ERR_AGAIN ? "waiting" : "blocked", "%s", err_text());
        task_back_off(c->task, e == ERR_AGAIN ? WAITING_DELAY_MAX_MS : BLOCKED_DELAY_MAX_MS);
    }
    census_free(census);
    node_admin_close(c->connections);
}

void controller_run(void *context)
{
    struct controller c = {.task = context};
    struct outlook o;

    while (task_await(c.task, "cluster-repair", &o)) {
        if (!o.misses_active_node)
            c.usual_copies = o.copies;
        if (atomic_exchange(&c.task->reconfigured, false))
            task_hurry(c.task);
        if (!may_act(c.task, &o))
            task_hurry(c.task);
        else if (task_is_due(c.task, &o))
            run_round(&c);
    }
}
