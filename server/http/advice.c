/*
 * advice.c - the findings of cluster/check and the plans of cluster/plan, as JSON for the console. Nothing here changes a node.
 *
 * (1) All commands run as the user who has signed in, and this node verifies that login first.
 * (2) For a visitor they run as masteruser, but are only those that console.c lets a visitor send.
 */
#include "base/alloc.h"
#include "base/text.h"
#include "cluster/admin/info_text.h"
#include "cluster/check/findings_print.h"
#include "cluster/plan/plan.h"
#include "server/conf/config.h"
#include "server/http/answer.h"
#include "server/http/relay.h"
#include "server/node/node.h"
#include "server/repair/node_admin.h"

enum { CENSUSES_MAX = 4 }; /* at the same time; each has a connection to every node */
enum { BAD_REQUEST = 400, FORBIDDEN = 403, CONFLICT = 409, BAD_GATEWAY = 502, UNAVAILABLE = 503 };

struct consultation {
    struct findings_options options;
    const struct admin *admin;
    const struct census *census;
};

typedef void adviser(const struct consultation *c, struct http_answer *a);

static enum err verify_login(const struct http_request *r)
{
    struct relay relay = {.node = r->node, .workers = r->workers, .signed_in = true, .count = 1};
    struct buf reply = {0};
    enum err e;

    relay.user = slice_str(r->user);
    relay.password = slice_str(r->password);
    relay.commands = SLICE_LITERAL("*1\r\n$5\r\nHELLO\r\n"); /* every user may send it */
    relay.timeout_ms = CENSUS_TIMEOUT_MS;
    relay.reply_bytes_max = RELAY_BYTES_MAX;
    e = relay_run(&relay, &reply);
    buf_free(&reply);
    return e;
}

static void take_census(const struct http_request *r, struct consultation *c, struct http_answer *a, adviser *advise)
{
    struct node_admin_options login = {.workers = r->workers, .user = r->user};
    struct census_options options = {.seed_count = 1, .restricted = r->user == NULL};
    struct census *census = NULL;
    struct node_admin *nodes;

    if (r->user != NULL) /* without a password the calls would not log in, and so would run as the default user */
        login.password = r->password[0] != '\0' ? r->password : "nopass";
    nodes = node_admin_open(r->node, &login);
    nodes->admin.tls |= node_is_cluster(r->node) && config_bool(node_config(r->node), "tls-cluster"); /* as relay.c sends passwords */
    options.seeds = &nodes->self;
    options.takes_removed_seed = true;
    if (census_take(&nodes->admin, &options, &census) == OK) {
        c->admin = &nodes->admin;
        c->census = census;
        a->type = HTTP_JSON;
        advise(c, a);
    } else {
        http_refuse(a, BAD_GATEWAY, err_text());
    }
    census_free(census);
    node_admin_close(nodes);
}

static enum err read_options(const struct http_request *r, struct findings_options *options)
{
    struct slice value;

    options->is_anonymous = r->user == NULL;
    for (const char *const *name = findings_option_names; *name != NULL; name++)
        if (http_argument(r, *name, &value))
            TRY(findings_option_set(options, *name, value));
    return OK;
}

static void consult(const struct http_request *r, struct http_answer *a, adviser *advise)
{
    struct consultation c = {.options = FINDINGS_DEFAULTS};
    const enum err login = r->user != NULL ? verify_login(r) : OK;

    if (login != OK) {
        http_refuse(a, login == ERR_INVALID ? FORBIDDEN : BAD_GATEWAY, err_text());
        return;
    }
    if (read_options(r, &c.options) != OK) {
        http_refuse(a, BAD_REQUEST, err_text());
        return;
    }
    if (atomic_fetch_add(r->censuses, 1) < CENSUSES_MAX)
        take_census(r, &c, a, advise);
    else
        http_refuse(a, UNAVAILABLE, "Too many checks are running. Try again later.");
    atomic_fetch_sub(r->censuses, 1);
}

/* ---- /console/check ---- */

/* An error reply takes the same way as PONG, so it counts too. */
static void print_round_trips(const struct consultation *c, struct buf *out)
{
    struct net_call *calls = xcalloc(c->census->count, sizeof *calls), *next = calls;
    const char *separator = "";

    for (size_t i = 0; i < c->census->count; i++) {
        if (c->census->nodes[i].answered) {
            *next = (struct net_call){.to = c->census->nodes[i].endpoint, .timeout_ms = CENSUS_TIMEOUT_MS};
            NET_CALL_ADD(next++, "PING");
        }
    }
    c->admin->call(c->admin->context, calls, (size_t)(next - calls));
    next = calls;
    for (size_t i = 0; i < c->census->count; i++) {
        if (!c->census->nodes[i].answered)
            continue;
        if (next->error == OK) {
            buf_append_str(out, separator);
            text_json(out, slice_str(c->census->nodes[i].row.id));
            buf_append_format(out, ": %lld", (long long)next->elapsed_us);
            separator = ", ";
        }
        net_call_fini(next++);
    }
    free(calls);
}

/* Describes the node that is in charge, or else one that stands by. Returns false if self-repair is off everywhere. */
static bool describe_self_repair(const struct census *census, struct buf *out)
{
    static const char *const states[] = {"working", "blocked", "paused", "waiting", "idle", "standby"};

    for (size_t s = 0; s < sizeof states / sizeof *states; s++) {
        for (size_t i = 0; i < census->count; i++) {
            const struct slice info = census_info(&census->nodes[i]);

            if (info_text_is(info, "self_repair_state", states[s])) {
                buf_append_format(out, "Self-repair: %s. ", states[s]);
                buf_append_slice(out, info_text_field(info, "self_repair_reason"));
                return true;
            }
        }
    }
    return false;
}

static void describe_next_step(const struct consultation *c, struct buf *out)
{
    struct plan_goal goal;
    struct plan_step step;

    if (c->census->kind != CENSUS_CLUSTER || describe_self_repair(c->census, out))
        return;
    plan_goal_init(&goal, PLAN_JOB_REPAIR, &c->census->inventory);
    goal.replace_after_ms = 0;
    plan_next(&c->census->inventory, &goal, &step);
    buf_append_str(out, "Self-repair is off. ");
    if (step.kind == PLAN_DONE)
        buf_append_str(out, "The planner has no step to suggest.");
    else
        buf_append_format(out, "%s: %s", plan_step_is_action(&step) ? "The planner's next step" : "The planner has no safe step",
                          step.text);
    plan_step_fini(&step);
    plan_goal_fini(&goal);
}

static void advise_check(const struct consultation *c, struct http_answer *a)
{
    struct findings *findings;
    struct buf next_step = {0};

    if (findings_collect(c->admin, c->census, &c->options, &findings) != OK) {
        http_refuse(a, BAD_GATEWAY, err_text());
        return;
    }
    describe_next_step(c, &next_step);
    buf_append_str(&a->body, "{\"next_step\": ");
    text_json(&a->body, buf_slice(&next_step));
    buf_append_str(&a->body, ", \"round_trips_us\": {");
    print_round_trips(c, &a->body);
    buf_append_str(&a->body, "}, \"report\": ");
    findings_print_json(findings, &a->body);
    buf_append_str(&a->body, "}\n");
    buf_free(&next_step);
    findings_free(findings);
}

void http_check(const struct http_request *r, struct http_answer *a)
{
    consult(r, a, advise_check);
}

/* ---- /console/rebalance ---- */

static void print_move(const struct inventory *inventory, const struct plan_move *m, struct buf *out)
{
    buf_append_str(out, "{\"source\": ");
    text_json(out, slice_str(inventory->nodes[m->source].id));
    buf_append_str(out, ", \"target\": ");
    text_json(out, slice_str(inventory->nodes[m->target].id));
    buf_append_format(out, ", \"slots\": %u, \"ranges\": [", m->slot_count);
    for (unsigned first = 0, last = 0; first < m->slot_count; first = ++last) {
        while (last + 1 < m->slot_count && m->slots[last + 1] == m->slots[last] + 1)
            last++;
        buf_append_format(out, "%s%u, %u", first > 0 ? ", " : "", m->slots[first], m->slots[last]);
    }
    buf_append_str(out, "]}");
}

static void advise_rebalance(const struct consultation *c, struct http_answer *a)
{
    const struct inventory *inventory = &c->census->inventory;
    struct plan_goal goal;
    struct plan_step step;

    if (c->census->kind != CENSUS_CLUSTER) {
        http_refuse(a, CONFLICT, "This node is not in a cluster.");
        return;
    }
    plan_goal_init(&goal, PLAN_JOB_REBALANCE, inventory);
    goal.balance = PLAN_BALANCE_SLOTS;
    plan_next(inventory, &goal, &step);
    if (step.kind == PLAN_MOVE || step.kind == PLAN_DONE) {
        buf_append_str(&a->body, "{\"moves\": [");
        for (size_t i = 0; i < step.move_count; i++) {
            buf_append_str(&a->body, i > 0 ? ", " : "");
            print_move(inventory, &step.moves[i], &a->body);
        }
        buf_append_str(&a->body, "]}\n");
    } else {
        http_refuse(a, CONFLICT, step.text);
    }
    plan_step_fini(&step);
    plan_goal_fini(&goal);
}

void http_rebalance(const struct http_request *r, struct http_answer *a)
{
    consult(r, a, advise_rebalance);
}
