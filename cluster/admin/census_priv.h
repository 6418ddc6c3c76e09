/*
 * census_priv.h - the last part of a census.
 */
#ifndef CAIRN_CLUSTER_ADMIN_CENSUS_PRIV_H
#define CAIRN_CLUSTER_ADMIN_CENSUS_PRIV_H

#include "cluster/admin/census.h"

/* Fills c->inventory. The table is the seed's, so its rows are the first nodes of the census. */
void census_make_inventory(struct census *c, const struct node_table *t);

#endif
