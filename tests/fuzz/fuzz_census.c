/*
 * fuzz_census.c - any bytes as the replies that a census gets. The first byte chooses the options, and the rest is a series of replies.
 */
#include "base/alloc.h"
#include "cluster/admin/census.h"
#include "cluster/plan/plan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum err no_more(void *context, struct buf *in)
{
    (void)context;
    (void)in;
    return ERR_IO;
}

static void answer_calls(void *context, struct net_call *calls, size_t count)
{
    for (struct net_call *c = calls; c < calls + count; c++) {
        check(net_host_is_valid(slice_str(c->to.host)) && c->to.port != 0);
        c->replies = (struct answer){.kind = ANSWER_ARRAY, .items = xcalloc(c->count, sizeof(struct answer)), .count = c->count};
        for (size_t i = 0; i < c->count && c->error == OK; i++)
            c->error = answer_read(context, &c->replies.items[i]) == OK ? OK : ERR_IO;
    }
}

/* The planner must cope with whatever the nodes say. */
static void plan(const struct census *c, enum plan_job job)
{
    struct plan_goal goal;
    struct plan_step step;

    plan_goal_init(&goal, job, &c->inventory);
    goal.wishes[c->count - 1].joins = true;
    goal.wishes[0].leaves = goal.wishes[0].restarts = true;
    plan_next(&c->inventory, &goal, &step);
    plan_step_fini(&step);
    plan_goal_fini(&goal);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct net_endpoint named[] = {{"10.0.0.1", 6379}, {"10.0.0.9", 6379}};
    const unsigned choice = size > 0 ? data[0] : 0;
    struct answer_source source = {.at = size > 0, .more = no_more};
    const struct admin admin = {.call = answer_calls, .context = &source, .tls = (choice & 1) != 0};
    const struct census_options options = {.seeds = named,
                                           .seed_count = (choice & 2) != 0 ? 2 : 1,
                                           .candidates = named + 1,
                                           .candidate_count = (choice & 4) != 0,
                                           .restricted = (choice & 8) != 0,
                                           .slot_bytes = true};
    struct census *c = NULL;

    buf_append(&source.in, data, size);
    if (census_take(&admin, &options, &c) == OK) {
        check(c->seed < c->count && c->candidates[0] < c->count);
        for (size_t i = 0; i < c->count; i++)
            check(c->nodes[i].row.slot_count <= SLOTS && strpbrk(c->nodes[i].row.id, " /\n") == NULL);
        plan(c, (enum plan_job)((choice >> 4) % (PLAN_JOB_RESTART + 1)));
    }
    census_free(c);
    buf_free(&source.in);
    return 0;
}
