/*
 * command_slots.h - the CLUSTER subcommands that assign slots. Each sets the step's reply.
 */
#ifndef CAIRN_CLUSTER_COMMAND_SLOTS_H
#define CAIRN_CLUSTER_COMMAND_SLOTS_H

#include "cluster/command_reply.h"

void command_change_slots(struct cluster *c, struct words w, bool del);  /* ADDSLOTS and DELSLOTS */
void command_change_ranges(struct cluster *c, struct words w, bool del); /* ADDSLOTSRANGE and DELSLOTSRANGE */
void command_flush_slots(struct cluster *c);
void command_set_slot(struct cluster *c, struct words w);

#endif
