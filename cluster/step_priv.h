/*
 * step_priv.h - the handlers to which cluster.c passes ticks, messages and commands, and what the commands share.
 */
#ifndef CAIRN_CLUSTER_STEP_PRIV_H
#define CAIRN_CLUSTER_STEP_PRIV_H

#include "cluster/model/core.h"

/* What happens every CLUSTER_TICK_MS: connecting, pinging and noticing silence. */
void cron_tick(struct cluster *c);

/* bytes: one whole message as cut by cluster_frame. A malformed one is dropped, the link stays. */
void receive(struct cluster *c, link_t link, struct slice bytes);

/* Runs a changing subcommand of CLUSTER and sets the step's reply. A refused command changes nothing. */
void command_run(struct cluster *c, const struct cluster_command *command);

/* ---- command_reply.c ---- */

/* The arguments of "%.*s" for a client's word in an error. */
#define WORD(s) (int)((s).size < 128 ? (s).size : 128), (const char *)(s).data

struct words {
    size_t count;
    const struct slice *at;
};

void command_ok(struct cluster *c);
void command_error(struct cluster *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
void command_wrong_arity(struct cluster *c, const char *name);

/* Replies OK, and makes the command's changes durable before that reply leaves. */
void command_done(struct cluster *c);
/* Returns true, with an error that the driver may wait out, if this node must keep its config epoch for now (epoch_is_held). */
bool command_refuse_new_epoch(struct cluster *c);

/* Returns NULL, and replies with an error, if no node has this id. */
struct node *command_known_node(struct cluster *c, struct slice id);

/* ---- command_slots.c; each function sets the step's reply ---- */

void command_change_slots(struct cluster *c, struct words w, bool del);  /* ADDSLOTS and DELSLOTS */
void command_change_ranges(struct cluster *c, struct words w, bool del); /* ADDSLOTSRANGE and DELSLOTSRANGE */
void command_flush_slots(struct cluster *c);
void command_set_slot(struct cluster *c, struct words w);

#endif
