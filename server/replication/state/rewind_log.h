/*
 * rewind_log.h - a walk over the effects in a part of the log, each with the keys that it changes. Both sides of a rewind use it.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_REWIND_LOG_H
#define CAIRN_SERVER_REPLICATION_STATE_REWIND_LOG_H

#include "base/err.h"
#include "persistence/recovery.h"

struct node;

enum { REWIND_EFFECT_KEYS_MAX = 2 }; /* RENAME of a large value has two */

/* Borrowed for the call. */
struct rewind_effect {
    struct recovery_effect effect;
    struct slice keys[REWIND_EFFECT_KEYS_MAX];
    size_t key_count; /* at least 1 */
};
typedef enum err rewind_log_each(void *context, const struct rewind_effect *effect);

/*
 * Calls `each` for the effects about keys whose positions lie in (from, to]; an error of it ends the walk. `to` is the end of a frame.
 * The caller holds the log (wal_hold).
 * ERR_RANGE: the log does not reach back to `from`. ERR_INVALID: it has a change that is not about single keys, which the text names.
 */
enum err rewind_log_walk(struct node *n, lsn_t from, lsn_t to, rewind_log_each *each, void *context) WARN_UNUSED;

#endif
