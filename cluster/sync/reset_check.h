/*
 * reset_check.h - keeps SYNCSET RESET from giving up writes that another node may still have (rule 20).
 */
#ifndef CAIRN_CLUSTER_SYNC_RESET_CHECK_H
#define CAIRN_CLUSTER_SYNC_RESET_CHECK_H

#include "cluster/sync/sync_state.h"

/* Returns the error for a reset without FORCE, or NULL if it may go ahead. This node has an active record. */
const char *reset_check_refusal(struct cluster *c);

#endif
