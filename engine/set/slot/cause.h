/*
 * cause.h - the marks that tell the changes of a slot move from those of clients in the log.
 *
 *     MULTI, PING "cairn-cause export", DEL a, DEL b, EXEC
 *
 * (1) A mark holds for the effects that follow it in its frame. Each frame begins with CAUSE_CLIENT, so a reader can begin at any frame.
 * (2) Marks are part of the replication stream, so the logs of replicas have them too. Redis and older versions ignore them.
 * (3) An expiry is logged as DEL too. So a single server that archives ends a frame with the mark of CAUSE_CLIENT if it deletes a key
 *     before its expiry time. Likewise, it ends a frame that only removes what has expired with that of CAUSE_EXPIRY, if that includes
 *     hash fields. The repository needs both to see whether clients have used an old master (persistence/timeline/owners.c).
 */
#ifndef CAIRN_ENGINE_SET_SLOT_CAUSE_H
#define CAIRN_ENGINE_SET_SLOT_CAUSE_H

#include "base/slice.h"

enum cause {
    CAUSE_CLIENT, /* or the expiry or eviction of a key */
    CAUSE_IMPORT, /* copies what another shard has, including the writes that it accepts during the move */
    CAUSE_EXPORT, /* deletes a key that belongs to another shard, after a move or an abandoned import */
    CAUSE_EXPIRY, /* only at the end of a frame, all of whose effects are expiries */
    CAUSES
};

/* On disk and on the wire: never change these texts. */
static inline struct slice cause_mark(enum cause cause)
{
    static const char *const marks[CAUSES] = {
        [CAUSE_CLIENT] = "*2\r\n$4\r\nPING\r\n$18\r\ncairn-cause client\r\n",
        [CAUSE_IMPORT] = "*2\r\n$4\r\nPING\r\n$18\r\ncairn-cause import\r\n",
        [CAUSE_EXPORT] = "*2\r\n$4\r\nPING\r\n$18\r\ncairn-cause export\r\n",
        [CAUSE_EXPIRY] = "*2\r\n$4\r\nPING\r\n$18\r\ncairn-cause expiry\r\n",
    };

    return slice_str(marks[cause]);
}

/* Returns false, and leaves *out unchanged, if the command is not such a mark. */
static inline bool cause_parse(struct slice command, enum cause *out)
{
    for (enum cause cause = CAUSE_CLIENT; cause < CAUSES; cause++)
        if (slice_equal(command, cause_mark(cause))) {
            *out = cause;
            return true;
        }
    return false;
}

#endif
