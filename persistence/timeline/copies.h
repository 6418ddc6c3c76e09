/*
 * copies.h - finds the histories of a cluster or group that was started from copies of all machines, and runs beside its original.
 *
 * Both clusters have the same node ids, so their peers do not tell them apart. But each master of the copy begins a history with the mark
 * of a moved folder (persistence/restored.h), and one cluster never has two masters of a shard that both know themselves to be in office.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_COPIES_H
#define CAIRN_PERSISTENCE_TIMELINE_COPIES_H

#include "persistence/timeline/catalog.h"

/* Sets `original` of all histories. order: those that a backup or the archive has seen, by their start. */
void copies_find(struct catalog *c, const size_t *order, size_t count);

/*
 * Whether a later round of this master's archive could still show that a folder, which seems to have been moved by that time, is a copy.
 * Until then the copy passes for the master's successor.
 */
bool copies_await(const struct catalog *c, size_t history, msec_t time_ms);

#endif
