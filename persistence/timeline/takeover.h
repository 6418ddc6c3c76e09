/*
 * takeover.h - decides whether the log of a successor has all writes that a former master had acknowledged at a moment.
 *
 * A new master archives what its predecessor had not, but only as far as it had received that log.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_TAKEOVER_H
#define CAIRN_PERSISTENCE_TIMELINE_TAKEOVER_H

#include "persistence/timeline/catalog.h"

#define TAKEOVER_DOUBT "the node that was promoted may not have received its last writes"

/* `successor` descends from `former`, whose own archive ends before the moment. */
bool takeover_covers(const struct catalog *c, size_t former, size_t successor, msec_t time_ms);

#endif
