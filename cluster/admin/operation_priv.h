/*
 * operation_priv.h - the changes of which the steps consist. Each may be repeated, and returns when a census would see its result.
 *
 * They have the errors of perform_step.
 */
#ifndef CAIRN_CLUSTER_ADMIN_OPERATION_PRIV_H
#define CAIRN_CLUSTER_ADMIN_OPERATION_PRIV_H

#include "cluster/admin/census.h"

enum { OPERATION_GOSSIP_MS = 8000 };

struct operation {
    const struct admin *admin;
    const struct census *census;
    const struct census_node *node;  /* the node that changes */
    const struct census_node *other; /* the member that it meets, the master that it follows, or the target of its slots */
    const bool *slots;               /* SLOTS flags */
    uint64_t later_bytes;            /* of the migrations that follow in the same step */
};

/* Why a member may not know a node that has joined: an interrupted removal has left the node its old ID. */
#define OPERATION_BAN_HINT "a member ignores a node for a minute after forgetting it"

#define ADDRESS_OF(node) NET_ENDPOINT_TEXT(&(node)->endpoint)

/* ---- operation.c ---- */

/* A node that has stopped answering makes the plan stale, so ERR_IO becomes ERR_AGAIN. */
enum err operation_outcome(enum err e) WARN_UNUSED;

/* Sends a subcommand of CLUSTER, guarded if the node has guards. A refusal for the node's present state is ERR_AGAIN. */
enum err operation_send(const struct operation *op, const struct census_node *to, const char *const *words, size_t count) WARN_UNUSED;

/* The same for a subcommand that deletes the data of op->node. The node must still have the master that the census found. */
enum err operation_send_in_role(const struct operation *op, const char *subcommand, const char *argument) WARN_UNUSED;

/* The commands for a node's list of the members in both regions, and the parser of their replies. */
void operation_ask_for_view(const struct census *c, struct net_call *call);
enum err operation_read_view(const struct net_call *call, struct node_table *view) WARN_UNUSED;

/* Waits until the condition holds in the list of nodes of the seed, and of the operation's nodes. ERR_AGAIN after OPERATION_GOSSIP_MS. */
typedef bool operation_condition(const struct operation *op, const struct node_table *view);
enum err operation_await(const struct operation *op, const char *what, operation_condition *holds) WARN_UNUSED;

/* Asks once whether the condition holds in the list of one node. */
enum err operation_ask_view(const struct operation *op, const struct census_node *n, operation_condition *holds, bool *out) WARN_UNUSED;

/* Where no guard applies, this at least asks whether the node is the same process in the same role. ERR_AGAIN if it is not. */
enum err operation_confirm_unchanged(const struct operation *op, const struct census_node *n) WARN_UNUSED;

/* Asks for one section of INFO. It frees what *out held before. */
enum err operation_info(const struct operation *op, const struct census_node *n, const char *section, struct answer *out) WARN_UNUSED;

/* Copies users and settings. Those of the archive come only from the node's own region. */
enum err operation_provision(const struct operation *op, const struct census_node *from, const struct census_node *to) WARN_UNUSED;

/* ---- members.c ---- */

enum err operation_join(const struct operation *op) WARN_UNUSED;
enum err operation_replicate(const struct operation *op) WARN_UNUSED;
enum err operation_await_copy(const struct operation *op) WARN_UNUSED;
enum err operation_fail_over(const struct operation *op) WARN_UNUSED;
enum err operation_remove(const struct operation *op) WARN_UNUSED;

/* ---- slots.c ---- */

enum err operation_assign(const struct operation *op) WARN_UNUSED;
enum err operation_await_migrations(const struct operation *op) WARN_UNUSED;
enum err operation_move(const struct operation *op) WARN_UNUSED;

#endif
