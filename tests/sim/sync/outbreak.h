/*
 * outbreak.h - the histories of `sim --sync --sick`: who falls sick, and what the cluster must do about it while the sickness lasts.
 *
 * The guarantees of oracle.h hold throughout. Unless other faults strike too, so do these (docs/internals/cluster.md, N):
 *
 * (1) A shard with a healthy copy and a majority is served by a healthy master within a bounded time.
 * (2) No master is replaced for a brief stall, for a fault of its replica or of another shard, or for a fault that all nodes have.
 * (3) A sickness that follows the master's role causes ever rarer handovers.
 * (4) An asynchronous master acknowledges no write after its successor has been promoted.
 * (5) An asynchronous master that can still send its stream loses no write in the handover.
 * (6) A master with a hung disk and no better copy stays on the bus while other shards hold elections.
 * (7) One promotion is enough, with one exception. If the master falls silent, a replica whose own stall is still undetected can win the
 *     election. That replica is then a sick master, and is replaced in turn.
 * (8) A master that a crash has cost the end of its log hands over to a replica that has it (identity.md, rule 8). That does not count
 *     as a replacement. If that replica is sick, it may be replaced in turn.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_OUTBREAK_H
#define CAIRN_TESTS_SIM_SYNC_OUTBREAK_H

#include "oracle.h"

struct outbreak {
    const struct outbreak_plot *plot;
    unsigned older;                     /* one bit for each node that sends no health notes, like an older version */
    bool checks;                        /* (2), (4) and (5) apply */
    unsigned masters[SCENE_SHARDS_MAX]; /* the last node that was promoted */
    unsigned allowed[SCENE_SHARDS_MAX]; /* promotions */
};

/* Chooses the plot and adapts the settings to it, before the nodes start. */
void outbreak_draw(struct scene *scene);
void outbreak_configure(const struct scene *scene, unsigned node, struct cluster_config *config);

/* Plays the plot, and heals all nodes. */
void outbreak_play(struct scene *scene);

void outbreak_on_promotion(struct scene *scene, unsigned node);
void outbreak_on_write(struct scene *scene, unsigned node, unsigned shard);

#endif
