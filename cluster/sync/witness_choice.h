/*
 * witness_choice.h - which nodes a master wants as its witnesses, and the next step towards them (rule 10).
 */
#ifndef CAIRN_CLUSTER_SYNC_WITNESS_CHOICE_H
#define CAIRN_CLUSTER_SYNC_WITNESS_CHOICE_H

#include "cluster/sync/sync_state.h"

enum witness_step {
    WITNESSES_IN_PLACE,
    WITNESSES_CHANGED,     /* one was added to the record or removed from it */
    WITNESSES_UNREACHABLE, /* a change is due, but a majority of the new list would not answer */
};

enum witness_step witness_choice_step(const struct cluster *c, struct sync_record *record);

/*
 * The same step for a list that has lost its majority. It works towards replacing a witness that has failed or is forgotten, whether or not
 * a majority of the new list would answer. Returns false if there is no such step.
 */
bool witness_choice_repair(const struct cluster *c, struct sync_record *record);

#endif
