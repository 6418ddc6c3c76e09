/*
 * copy_sides.h - decides which copies of single shards (copies.h) form one cluster, and which cluster is the original. A cluster may
 * have been copied several times, and all its copies have the same node ids.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_COPY_SIDES_H
#define CAIRN_PERSISTENCE_TIMELINE_COPY_SIDES_H

#include "persistence/timeline/catalog.h"

/*
 * Each copied shard has a `side` of its own before this call, and the shards of one cluster have the same afterwards. If that is only a
 * guess, their histories get `is_ambiguous`. order: as for copies_find.
 */
void copy_sides_merge(struct catalog *c, const size_t *order, size_t count);

/*
 * If the masters of both sides have been moved or rebooted, the side that began later counts as the copy at first. This exchanges the two
 * if that side has stayed longer with their common history, which only the original can have done.
 */
void copy_sides_correct(struct catalog *c, const size_t *order, size_t count);

/* Whether nothing shows that this side is the copy and the other one the original. */
bool copy_sides_is_undecided(const struct catalog *c, size_t side);

#endif
