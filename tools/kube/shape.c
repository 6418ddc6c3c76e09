/*
 * shape.c - states the goal: the pods with the lowest ordinals join, and every other node leaves.
 */
#include "tools/kube/shape.h"

#include "base/clock.h"
#include "cluster/admin/info_text.h"
#include "cluster/admin/pursue.h"
#include "cluster/admin/regroup.h"
#include "cluster/admin/repair_hold.h"

enum { GROUP_NODES_MAX = 7, NUMBER_SIZE = 24 };

/* ---- A group ---- */

static void print_group_step(void *context, const char *step)
{
    (void)context;
    puts(step);
}

static enum err find_group_master(const struct release *r, struct net_endpoint *out)
{
    char why[NET_CALL_PROBLEM_SIZE] = "No pod answers.";

    for (size_t i = 0; i < GROUP_NODES_MAX; i++) {
        struct answer info;
        bool is_master;

        if (ADMIN_ASK(r->admin, &r->pods[i], &info, "INFO", "group") != OK)
            continue;
        is_master = info_text_is(buf_slice(&info.text), "group_role", "master");
        info_text_copy(why, sizeof why, info_text_field(buf_slice(&info.text), "group_waiting_for"));
        answer_free(&info);
        if (is_master) {
            *out = r->pods[i];
            return OK;
        }
    }
    return err_set(ERR_AGAIN, "the group has no master. %s", why);
}

/* The configuration has group-bootstrap no, and regroup_run sets that again. */
static enum err shape_group(struct release *r)
{
    struct regroup change = {
        .joining = r->pods,
        .joining_count = r->wanted,
        .leaving = r->pods + r->wanted,
        .leaving_count = r->wanted < GROUP_NODES_MAX ? GROUP_NODES_MAX - r->wanted : 0,
        .announce = print_group_step,
    };

    if (!release_is(r, "founded"))
        TRY(release_send(r, r->wanted, NET_WORDS("CONFIG", "SET", "group-bootstrap", "yes")));
    TRY(find_group_master(r, &change.seed));
    return regroup_run(r->admin, &change);
}

/* ---- A cluster ---- */

static unsigned count_spares(const struct kube_options *o)
{
    return (unsigned)(o->pods - o->shards * o->copies);
}

static enum err aim(void *context, const struct census *c, struct plan_goal *goal)
{
    struct release *r = context;

    TRY(release_refresh(r));
    goal->accepts_risk = r->options->force;
    goal->shards = (unsigned)r->options->shards;
    goal->copies = (unsigned)r->options->copies;
    goal->spares = count_spares(r->options);
    for (size_t i = 0; i < r->wanted; i++) {
        const struct census_node *pod = &c->nodes[c->candidates[i]];

        if (!pod->answered) /* its node would look like one that has to leave */
            return err_set(ERR_IO, "%s: %s", r->pods[i].host, pod->problem);
        goal->wishes[c->candidates[i]].joins = true;
    }
    for (size_t i = 0; i < c->count; i++)
        goal->wishes[i].leaves = !goal->wishes[i].joins;
    return OK;
}

static void print_cluster_step(void *context, const struct plan_step *step, const struct pursuit_progress *progress)
{
    struct release *r = context;

    if (progress->number > 1)
        r->progress_ms = clock_steady_ms();
    printf("[%u/%u] %s\n", progress->number, progress->total, step->text);
}

/* With its former numbers, self-repair would give the free pods other roles than the wanted ones. */
static enum err instruct_self_repair(const struct release *r, size_t pod_count)
{
    const struct kube_options *o = r->options;
    char copies[NUMBER_SIZE], spares[NUMBER_SIZE];

    snprintf(copies, sizeof copies, "%ld", o->copies);
    snprintf(spares, sizeof spares, "%u", count_spares(o));
    return release_send(r, pod_count, NET_WORDS("CONFIG", "SET", "cluster-repair-copies", copies, "cluster-repair-spares", spares));
}

static enum err shape_cluster(struct release *r)
{
    const struct pursuit pursuit = {
        .census = {.seeds = r->pods, .seed_count = r->wanted, .candidates = r->pods, .candidate_count = r->wanted, .slot_bytes = true},
        .job = release_is(r, "founded") ? PLAN_JOB_CHANGE : PLAN_JOB_CREATE,
        .aim = aim,
        .announce = print_cluster_step,
        .context = r,
    };
    struct admin holding = *r->admin;
    struct repair_hold *hold;
    enum err e;

    TRY(instruct_self_repair(r, r->wanted));
    TRY(release_send(r, r->wanted, NET_WORDS("CONFIG", "REWRITE")));
    hold = repair_hold_begin(&holding, &r->pods[0]);
    e = pursue(&holding, &pursuit);
    repair_hold_end(hold);
    return e;
}

/* ---- The stages ---- */

/* A new installation on kept volumes has no saved state, but its cluster or group exists and holds data. */
static enum err notice_founding(struct release *r, size_t pod_count)
{
    bool exists = release_is(r, "founded");

    for (size_t i = 0; i < pod_count && i < RELEASE_PODS_MAX && !exists; i++) {
        struct net_call call = {.to = r->pods[i], .timeout_ms = CENSUS_TIMEOUT_MS};

        NET_CALL_ADD(&call, "CLUSTER", "INFO");
        NET_CALL_ADD(&call, "INFO", "group");
        r->admin->call(r->admin->context, &call, 1);
        if (r->options->mode == CENSUS_CLUSTER)
            exists = info_text_number(buf_slice(&net_call_reply(&call, 0)->text), "cluster_slots_assigned") == SLOTS;
        else
            exists = info_text_is(buf_slice(&net_call_reply(&call, 1)->text), "group_role", "master");
        net_call_fini(&call);
    }
    return exists ? release_mark(r, "founded") : OK;
}

enum err shape_apply(struct release *r)
{
    TRY(notice_founding(r, r->wanted));
    if (r->options->mode == CENSUS_SINGLE)
        TRY(release_send(r, 1, NET_WORDS("DBSIZE")));
    else
        TRY(r->options->mode == CENSUS_GROUP ? shape_group(r) : shape_cluster(r));
    return release_mark(r, "founded");
}

enum err shape_prepare(struct release *r)
{
    const size_t existing = (size_t)release_number(r, "spec", "replicas");

    TRY(notice_founding(r, existing));
    if (!release_is(r, "founded"))
        return OK;
    if (existing > r->wanted)
        return shape_apply(r);
    if (existing < r->wanted && r->options->mode == CENSUS_CLUSTER && instruct_self_repair(r, existing) != OK)
        admin_warn(r->admin, "%s", err_text()); /* at worst, shape_apply has more data to move */
    return OK;
}
