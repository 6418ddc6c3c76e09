/*
 * sync_driver.h - the core's side of sync.h: the driver's events, and the view.
 */
#ifndef CAIRN_CLUSTER_SYNC_SYNC_DRIVER_H
#define CAIRN_CLUSTER_SYNC_SYNC_DRIVER_H

#include "cluster/sync/sync_state.h"

/* Handles the event and sets the step's reply. */
void sync_driver_event(struct cluster *c, const struct sync_event *event);

/* Adds CLUSTER_SYNC to the actions if the view has changed, after the PERSIST that it relies on. It waits for a PROMOTE that is due. */
void sync_driver_say(struct cluster *c);

#endif
