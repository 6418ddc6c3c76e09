/*
 * fleet.c - see fleet.h.
 */
#include "fleet.h"

#include "base/check.h"
#include "cluster/failover/failover_state.h"
#include "cluster/model/core.h"
#include "cluster/model/node.h"

#include <stdlib.h>

enum { GIVE_UP_TIMEOUTS = 10, LOOKS_PER_TIMEOUT = 200 };

static void first_conf(void *context, unsigned node, struct buf *out)
{
    const struct fleet *f = context;

    layout_conf(&f->layout, node, out);
}

static void on_stepped(void *context, struct sim_node *node)
{
    struct fleet *f = context;

    checker_observer(&f->checker).stepped(&f->checker, node);
}

static void on_restarted(void *context, struct sim_node *node)
{
    struct fleet *f = context;

    checker_observer(&f->checker).restarted(&f->checker, node);
}

static void on_sent(void *context, struct sim_node *node, unsigned to, struct slice message)
{
    struct fleet *f = context;

    checker_observer(&f->checker).sent(&f->checker, node, to, message);
    f->messages++;
    f->bytes += message.size;
}

static void on_obeyed(void *context, struct sim_node *node, const struct cluster_action *a)
{
    struct fleet *f = context;

    if (a->type != CLUSTER_PROMOTE || node->core->failover->failovers == 0) /* a master that starts */
        return;
    f->promotions++;
    checker_promoted(&f->checker, node, false);
}

static void on_ticking(void *context, struct sim_node *node)
{
    const struct node *master = node->core->myself->master;
    struct cluster_replication r = {.master = master != NULL ? master->id : NULL, .offset = 1, .whole = true, .link_up = true};

    (void)context;
    world_event(node->world, node->index, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
}

struct fleet *fleet_new(const struct fleet_options *o)
{
    struct fleet *f = calloc(1, sizeof *f);
    struct world_observer observer = {.stepped = on_stepped, .restarted = on_restarted, .sent = on_sent, .obeyed = on_obeyed,
                                      .ticking = on_ticking, .context = f};
    struct world_options w = {.nodes = o->nodes,
                              .node_timeout_ms = o->node_timeout_ms,
                              .replication = true,
                              .lazy_setslot = o->lazy_setslot,
                              .clock_offset_max_ms = 400,
                              .network = {.delay_max_ms = 2},
                              .first_conf = o->formed ? first_conf : NULL,
                              .redis_nodes = o->nodes * o->redis_percent / 100,
                              .verbose = o->verbose};

    check(f != NULL);
    rng_seed(&f->rng, o->seed);
    w.seed = rng_next(&f->rng);
    f->node_timeout_ms = o->node_timeout_ms;
    f->layout.nodes = o->nodes;
    f->layout.masters = f->layout.owners = o->masters;
    layout_name(&f->layout, &f->rng);
    checker_init(&f->checker, o->nodes);
    f->world = world_new(&w, &observer, &f->checker.world);
    return f;
}

void fleet_free(struct fleet *f)
{
    world_free(f->world);
    checker_fini(&f->checker);
    free(f);
}

struct failover_result fleet_result(const struct fleet *f)
{
    struct failover_result result = {.ok = !f->checker.failed,
                                     .nodes = f->layout.nodes,
                                     .votes = f->checker.votes,
                                     .promotions = f->promotions,
                                     .simulated_ms = world_now(f->world),
                                     .node_timeout_ms = f->node_timeout_ms,
                                     .failover_ms = -1,
                                     .steps = world_steps(f->world)};

    memcpy(result.text, f->checker.text, sizeof result.text);
    return result;
}

void fleet_run(struct fleet *f, msec_t duration_ms)
{
    world_run_until(f->world, world_now(f->world) + duration_ms);
}

void fleet_command(struct fleet *f, unsigned node, enum cluster_command_type type, const char *words)
{
    struct world_reply reply = world_command(f->world, node, type, words);

    if (!reply.ok)
        checker_fail(&f->checker, "node %u refuses the command: %s", node, reply.text);
}

double fleet_wait(struct fleet *f, const char *what, fleet_condition *holds)
{
    msec_t begin = world_now(f->world);

    while (!f->checker.failed && !holds(f)) {
        if (world_now(f->world) - begin > GIVE_UP_TIMEOUTS * f->node_timeout_ms)
            checker_fail(&f->checker, "%s: not settled after %d node timeouts", what, GIVE_UP_TIMEOUTS);
        fleet_run(f, 1 + f->node_timeout_ms / LOOKS_PER_TIMEOUT);
    }
    return (double)(world_now(f->world) - begin) / (double)f->node_timeout_ms;
}

bool fleet_serves(const struct fleet *f)
{
    for (unsigned i = 0; i < f->layout.nodes; i++) {
        const struct cluster *core = world_node(f->world, i)->core;

        if (f->away[i])
            continue;
        if (!core->ok)
            return false;
        for (unsigned k = 0; k < f->layout.nodes; k++)
            if (f->away[k] && node_find(core, world_node(f->world, k)->id)->slot_count > 0)
                return false;
    }
    return true;
}

/* Whether the core knows every node's master as that node does itself. */
static bool knows_roles(const struct fleet *f, const struct cluster *core)
{
    for (unsigned k = 0; k < f->layout.nodes; k++) {
        const struct node *self = world_node(f->world, k)->core->myself, *seen = node_find(core, self->id);

        if (seen == NULL || node_is(seen, NODE_PFAIL | NODE_FAIL) || seen->slot_count != self->slot_count ||
            (seen->master == NULL) != (self->master == NULL) || (self->master != NULL && strcmp(seen->master->id, self->master->id) != 0))
            return false;
    }
    return true;
}

bool fleet_is_whole(const struct fleet *f)
{
    for (unsigned i = 0; i < f->layout.nodes; i++) {
        const struct cluster *core = world_node(f->world, i)->core;

        if (core == NULL || !core->ok || core->node_count != f->layout.nodes)
            return false;
    }
    for (unsigned i = 0; i < f->layout.nodes; i++)
        if (!knows_roles(f, world_node(f->world, i)->core))
            return false;
    return checker_difference(&f->checker) == NULL && checker_unhealthy(&f->checker) == NULL;
}
