/*
 * last_claim.c - see last_claim.h.
 */
#include "last_claim.h"

#include "cluster/model/node.h"
#include "fleet.h"

#include <stdio.h>

enum { MASTERS = 3, NODES = 6, NODE_TIMEOUT_MS = 2000, WARM_UP_MS = 2600, CHANGES_MAX = 4, SPREAD_MS = 150, RESHARD_SLOTS = 3 };
enum change { NEW_EPOCH, IMPORT, EXPORT, CHANGE_KINDS };

struct move {
    unsigned slot, target;
};

static void set_slot(struct fleet *f, unsigned node, unsigned slot, const char *verb, unsigned peer)
{
    char words[80];

    snprintf(words, sizeof words, "%u %s %s", slot, verb, world_node(f->world, peer)->id);
    fleet_command(f, node, CLUSTER_CMD_SETSLOT, words);
}

/* Sends the commands that redis-cli sends for an empty slot. */
static struct move move_slot(struct fleet *f, unsigned source, unsigned target, unsigned nth)
{
    unsigned slot = layout_boundary(&f->layout, source) + nth;

    set_slot(f, target, slot, "importing", source);
    set_slot(f, source, slot, "migrating", target);
    for (unsigned i = 0; i < MASTERS; i++)
        set_slot(f, (target + i) % MASTERS, slot, "node", target);
    return (struct move){slot, target};
}

/* Returns the number of moves. */
static unsigned change_claim(struct fleet *f, unsigned victim, struct move moves[CHANGES_MAX])
{
    unsigned changes = 1 + (unsigned)rng_below(&f->rng, CHANGES_MAX), count = 0;

    for (unsigned i = 0; i < changes; i++) {
        enum change kind = (enum change)rng_below(&f->rng, CHANGE_KINDS);
        unsigned other = (victim + 1 + (unsigned)rng_below(&f->rng, MASTERS - 1)) % MASTERS;

        if (kind == NEW_EPOCH)
            fleet_command(f, victim, CLUSTER_CMD_BUMPEPOCH, "");
        else
            moves[count++] = kind == IMPORT ? move_slot(f, other, victim, i) : move_slot(f, victim, other, i);
        fleet_run(f, kind == NEW_EPOCH ? NODE_TIMEOUT_MS : SPREAD_MS); /* or another master could take the same epoch */
    }
    return count;
}

/* The commands for the last slot can overtake the target's message about the slot before it. Returns the number of moves. */
static unsigned reshard(struct fleet *f, unsigned target, struct move moves[RESHARD_SLOTS])
{
    unsigned source = (target + 1) % MASTERS;

    moves[0] = move_slot(f, source, target, CHANGES_MAX);
    fleet_run(f, SPREAD_MS); /* the first slot may bring a new epoch */
    moves[1] = move_slot(f, source, target, CHANGES_MAX + 1);
    while (world_node(f->world, target)->core->pong_ticks > 0)
        fleet_run(f, 1);
    moves[2] = move_slot(f, source, target, CHANGES_MAX + 2);
    return RESHARD_SLOTS;
}

static void check_owner(struct fleet *f, unsigned slot, unsigned owner)
{
    for (unsigned node = 0; node < NODES; node++) {
        const struct node *seen = f->away[node] ? NULL : world_node(f->world, node)->core->owner[slot];

        if (!f->away[node] && (seen == NULL || strcmp(seen->id, world_node(f->world, owner)->id) != 0))
            checker_fail(&f->checker, "node %u does not have node %u as the owner of slot %u", node, owner, slot);
    }
}

struct failover_result last_claim_history(const struct failover_options *o)
{
    struct fleet *f = fleet_new(&(struct fleet_options){.seed = o->seed,
                                                        .nodes = NODES,
                                                        .masters = MASTERS,
                                                        .node_timeout_ms = NODE_TIMEOUT_MS,
                                                        .formed = true,
                                                        .verbose = o->verbose,
                                                        .lazy_setslot = o->seed % 4 != 0});
    unsigned victim = (unsigned)rng_below(&f->rng, MASTERS), replica = victim + MASTERS, count;
    struct move moves[CHANGES_MAX + RESHARD_SLOTS];
    struct failover_result result;

    fleet_run(f, WARM_UP_MS + (msec_t)rng_below(&f->rng, NODE_TIMEOUT_MS));
    world_network(f->world)->cut[victim * NODES + replica] = true;
    count = change_claim(f, victim, moves);
    fleet_run(f, (msec_t)rng_below(&f->rng, NODE_TIMEOUT_MS));
    if (rng_below(&f->rng, 2) == 0)
        count += reshard(f, victim, moves + count);
    f->away[victim] = true;
    world_lose(f->world, victim, WORLD_KILLED);
    (void)fleet_wait(f, "the failover after a missed claim", fleet_serves);
    fleet_run(f, NODE_TIMEOUT_MS);
    for (unsigned i = 0; i < count; i++)
        check_owner(f, moves[i].slot, moves[i].target == victim ? replica : moves[i].target);
    result = fleet_result(f);
    fleet_free(f);
    return result;
}
