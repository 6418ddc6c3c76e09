/*
 * rivals.h - other owners that may have gone on from an owner's data, so that its own archive need not be the last word.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_RIVALS_H
#define CAIRN_PERSISTENCE_TIMELINE_RIVALS_H

#include "persistence/timeline/catalog.h"
#include "persistence/timeline/until.h"

/* An owner that may have gone on from this one by that moment, and may be the real one. The operator must choose. CATALOG_NONE: none. */
size_t rivals_find(const struct catalog *c, size_t owner, const struct until *u);

/*
 * The same if the operator has named the owner by an address. Only backups record addresses, so a rival without one may be at that address
 * now. This counts only rivals that may have replaced the owner, and not those that run beside it.
 */
size_t rivals_find_at_address(const struct catalog *c, size_t owner, const struct until *u);

/* ERR_INVALID, with the reason: a promotion that this owner has discarded may have been real, so the operator must choose. */
enum err rivals_check_promotions(const struct catalog *c, size_t owner, const struct until *u) WARN_UNUSED;

/*
 * An owner whose past is unknown (catalog_has_unknown_past), and that began after this one had ended and by that moment. It may be the same
 * server or cluster. One without a backup is preferred, because its writes cannot be restored at all. CATALOG_NONE: none.
 */
size_t rivals_find_unrelated(const struct catalog *c, size_t owner, const struct until *u);

/*
 * Whether the run may be of a new master of the owner's cluster. Such a master is an owner of its own if no other master has archived since
 * it got its first slots, because only peers at the same time relate two histories (peers.h).
 */
bool rivals_is_newcomer(const struct catalog *c, size_t owner, const struct catalog_run *r);

#endif
