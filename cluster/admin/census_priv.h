/*
 * census_priv.h - the last parts of a census.
 */
#ifndef CAIRN_CLUSTER_ADMIN_CENSUS_PRIV_H
#define CAIRN_CLUSTER_ADMIN_CENSUS_PRIV_H

#include "cluster/admin/census.h"

/* Names the two regions, and completes the region and is_standby of each row. */
void census_find_regions(struct census *c);

/* Fills c->inventory. The table is the seed's, so its rows are the first nodes of the census. */
void census_make_inventory(struct census *c, const struct node_table *t);

#endif
