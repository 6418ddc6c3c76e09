/*
 * census_priv.h - what the parts of a census share.
 */
#ifndef CAIRN_CLUSTER_ADMIN_CENSUS_PRIV_H
#define CAIRN_CLUSTER_ADMIN_CENSUS_PRIV_H

#include "cluster/admin/census.h"

/* The replies in a node's report. The call to a seed has only the first one. */
enum { ASK_INFO, ASK_CLUSTER_INFO, ASK_MIGRATIONS, ASK_ID, ASK_NODES };

/* The text of a reply, which is empty if the command has failed or was not sent. */
static inline struct slice census_bulk(const struct net_call *call, size_t index)
{
    const struct answer *reply = net_call_reply(call, index);

    return reply->kind == ANSWER_BULK ? buf_slice(&reply->text) : SLICE_LITERAL("");
}

static inline msec_t census_timeout(const struct census_options *o)
{
    return o->timeout_ms != 0 ? o->timeout_ms : CENSUS_TIMEOUT_MS;
}

/* Asks all of c->nodes for their reports. It fails only if the caller cancels it. */
enum err census_ask_all(const struct admin *a, const struct census_options *o, struct census *c) WARN_UNUSED;

/* Names the two regions, and completes the region and is_standby of each row. */
void census_find_regions(struct census *c);

/* Fills c->inventory. The table is the seed's, so its rows are the first nodes of the census. */
void census_make_inventory(struct census *c, const struct node_table *t);

#endif
