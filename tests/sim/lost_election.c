/*
 * lost_election.c - see lost_election.h.
 */
#include "lost_election.h"

#include "cluster/failover/failover_state.h"
#include "cluster/model/core.h"
#include "fleet.h"

enum { MASTERS = 3, NODES = 6, NODE_TIMEOUT_MS = 2000, WARM_UP_MS = 2600, VOTE_MS = 300, QUIET_TIMEOUTS = 5 };
enum { FORMER_MASTER, VOTER, VICTIM, CANDIDATE };

static void lose_election(struct fleet *f)
{
    struct network *network = world_network(f->world);

    network->cut[CANDIDATE * NODES + FORMER_MASTER] = network->cut[CANDIDATE * NODES + VICTIM] = true;
    fleet_command(f, CANDIDATE, CLUSTER_CMD_FAILOVER, "force");
    fleet_run(f, VOTE_MS);
    if (world_node(f->world, VOTER)->core->failover->ballot_count != 1 || f->promotions != 0)
        checker_fail(&f->checker, "the candidate did not get exactly one vote");
}

static void leave_shard(struct fleet *f)
{
    f->away[CANDIDATE] = rng_below(&f->rng, 3) == 0;
    if (f->away[CANDIDATE])
        fleet_command(f, CANDIDATE, CLUSTER_CMD_RESET, "soft");
    else
        fleet_command(f, CANDIDATE, CLUSTER_CMD_REPLICATE, world_node(f->world, VOTER)->id);
    network_heal(world_network(f->world));
    if (rng_below(&f->rng, 2) == 0)
        world_restart(f->world, CANDIDATE);
}

struct failover_result lost_election_history(const struct failover_options *o)
{
    struct fleet *f = fleet_new(&(struct fleet_options){
        .seed = o->seed, .nodes = NODES, .masters = MASTERS, .node_timeout_ms = NODE_TIMEOUT_MS, .formed = true, .verbose = o->verbose});
    struct failover_result result;

    fleet_run(f, WARM_UP_MS + (msec_t)rng_below(&f->rng, NODE_TIMEOUT_MS));
    lose_election(f);
    leave_shard(f);
    fleet_run(f, QUIET_TIMEOUTS * f->node_timeout_ms);
    f->away[VICTIM] = true;
    world_lose(f->world, VICTIM, WORLD_KILLED);
    (void)fleet_wait(f, "the failover after a lost election", fleet_serves);
    result = fleet_result(f);
    fleet_free(f);
    return result;
}
