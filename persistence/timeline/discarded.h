/*
 * discarded.h - finds promotions that were given up while the replaced region went on, as after a test.
 *
 * A region that is merely cut off still has the promoted nodes as its members, and steps down when it hears of them. A promotion is
 * discarded once the replaced region has served without those members. Its histories then become an owner of their own, which supersedes
 * nothing. The number of its generation may be used again.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_DISCARDED_H
#define CAIRN_PERSISTENCE_TIMELINE_DISCARDED_H

#include "persistence/timeline/catalog.h"

/*
 * Sets `discarded` of the histories, which have preliminary owners. Returns whether it has found more. If a promotion cannot be judged
 * because the log cannot be read, *failure becomes that error.
 */
bool discarded_find(struct catalog *c, enum err *failure);

#endif
