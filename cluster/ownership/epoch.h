/*
 * epoch.h - the cluster's logical clock and the versions of slot claims.
 */
#ifndef CAIRN_CLUSTER_OWNERSHIP_EPOCH_H
#define CAIRN_CLUSTER_OWNERSHIP_EPOCH_H

#include "cluster/ownership/ownership_state.h"

/* Raises the current epoch; never lowers it. */
void epoch_see(struct cluster *c, uint64_t epoch);

/* The same for an epoch from a message. In a large cluster it is saved only before the next SEND or tick: one write for a burst. */
void epoch_hear(struct cluster *c, uint64_t epoch);

/* The greatest epoch known here: the current one and every node's config epoch. */
uint64_t epoch_max(const struct cluster *c);

/*
 * Whether this node must keep its config epoch for now, because an offer of slots awaits its answer (docs/internals/cluster.md, C6). The
 * target may have claimed and served them already, and a greater epoch here would take them back with their old keys.
 */
static inline bool epoch_is_held(const struct cluster *c)
{
    return c->offered_count > 0;
}

/* A master with our config epoch was heard: the smaller id takes a new one (docs/internals/cluster.md, E2). */
void epoch_resolve_collision(struct cluster *c, const struct node *other);

/* A new greatest config epoch for myself without asking anybody; false if it has the greatest already (docs/internals/cluster.md, E3). */
bool epoch_bump(struct cluster *c);

/* As epoch_bump, and greater than `above` in any case. */
bool epoch_bump_above(struct cluster *c, uint64_t above);

/*
 * An epoch for a claim without a vote, so that it beats nobody who is elected later: one that nobody has, while a majority of the masters
 * is known to have a current epoch above it. Whoever is elected from then on has a greater one.
 *
 * reserve: asks them for that, above the given epoch. is_reserved: it is so. take_reserved: takes it; false: it is not so.
 */
void epoch_reserve(struct cluster *c, uint64_t above);
bool epoch_is_reserved(const struct cluster *c, uint64_t above);
bool epoch_take_reserved(struct cluster *c, uint64_t above);

/*
 * A source takes slots back by an epoch of a later block than any that it has had. So a target can tell, even after further epochs, that
 * the source may have done so since it had the epoch `before`.
 */
enum { EPOCH_BLOCK = 1000 };

static inline bool epoch_is_of_later_block(uint64_t epoch, uint64_t before)
{
    return epoch / EPOCH_BLOCK > before / EPOCH_BLOCK;
}

#endif
