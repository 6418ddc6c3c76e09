/*
 * outbid.h - finds a brief successor whose predecessor has gone on with its own history and a new epoch.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_OUTBID_H
#define CAIRN_PERSISTENCE_TIMELINE_OUTBID_H

#include "persistence/timeline/catalog.h"

/* Whether the master that this history replaced had taken its slots back by that time. */
bool outbid_by_predecessor(const struct catalog *c, size_t successor, msec_t time_ms);

#endif
