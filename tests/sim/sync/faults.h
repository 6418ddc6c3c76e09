/*
 * faults.h - what happens to a cluster with synchronous shards: failures of nodes, disks and links, and the commands of an operator.
 *
 * Each history has its own mix of faults, because rare orders of events come from lopsided mixes.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_FAULTS_H
#define CAIRN_TESTS_SIM_SYNC_FAULTS_H

#include "cluster/cluster.h"

enum { FAULTS_TURN_MS = 50, FAULT_KINDS_MAX = 24 };

struct scene;

struct faults {
    bool active;
    unsigned weights[FAULT_KINDS_MAX], total_weight;
    unsigned one_in;        /* turns */
    unsigned strike_one_in; /* changes of a record and candidacies; 0: never */
    bool reckless;          /* data may be destroyed even if a shard cannot survive that */
    bool doomed;            /* that has happened, so the shard need not serve again; it must still not serve old data */
    bool had_takeover;      /* an operator has promoted a replica without votes */
    unsigned folders_lost;
    msec_t heal_at; /* of the partition; 0: there is none */

    bool aims_at_new_masters;
    unsigned new_master;
    msec_t new_master_lost_at; /* 0: no loss is planned */
};

/*
 * new_masters: failovers are frequent, and the winner is often cut off and loses its disk before the others have heard of it. The usual
 * mix does that in about one of ten thousand histories.
 */
void faults_draw(struct scene *scene, bool new_masters);

/* Every FAULTS_TURN_MS while the faults are active. */
void faults_turn(struct scene *scene);

/* The node is about to send a new record or to ask for a term. Sometimes this cuts links, so that only some nodes hear of it. */
void faults_strike_at_change(struct scene *scene, unsigned node);

/* The node has just been promoted. */
void faults_on_promotion(struct scene *scene, unsigned node);

/* Ends all faults, and starts the nodes that are down. */
void faults_end(struct scene *scene);

#endif
