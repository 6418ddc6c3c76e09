/*
 * repair.h - the keys that damaged files of the store make unreadable: listing them, replacing single ones, and giving up all of them.
 */
#ifndef CAIRN_ENGINE_SET_MAINTAIN_REPAIR_H
#define CAIRN_ENGINE_SET_MAINTAIN_REPAIR_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

struct obj;
struct set;
struct txn;

/*
 * After a look-up of the key has ended with ERR_CORRUPT: an object that stands for the unreadable value. The caller must overwrite
 * or delete it in this transaction. Whether the old value had an expiry is unknown, so that count may stay too high until set_repair.
 */
struct obj *txn_stand_in(struct txn *t, struct slice key);

struct repair_figures {
    uint64_t blocks;  /* damaged data blocks */
    uint64_t keys;    /* that were given to `each` */
    uint64_t unnamed; /* set_repair: further keys that are gone, and whose names could not be made out */
};

/* Called with the key's slot locked, possibly more than once for a key. */
typedef void repair_each(void *context, unsigned db, struct slice key);

/*
 * Both take as long as reading the damaged files and the keys of the slots concerned, or of all slots if a change was skipped. One call at
 * a time in a process, on a thread that may wait and holds no slot.
 */
enum err set_unreadable_keys(struct set *s, struct repair_figures *out, repair_each *each, void *context) WARN_UNUSED;

/*
 * Deletes those keys, with a DEL in the log for each, corrects the counts, and rewrites the damaged files without their damaged blocks.
 * After a failure or a crash the store still counts as damaged, and the call can be repeated. ERR_INVALID: the node is a replica.
 */
enum err set_repair(struct set *s, struct repair_figures *out, repair_each *each, void *context) WARN_UNUSED;

#endif
