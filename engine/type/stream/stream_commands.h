/*
 * stream_commands.h - the commands that make a stream, for the table of types (type.h).
 */
#ifndef CAIRN_ENGINE_TYPE_STREAM_STREAM_COMMANDS_H
#define CAIRN_ENGINE_TYPE_STREAM_STREAM_COMMANDS_H

#include "engine/type/common/type.h"

/* One part, in the order of a walk. Only Cairn takes a pending entry whose message was deleted in this way. */
void stream_command(struct effect_run *run, const struct value_part *part);

/*
 * A whole stream, for any replica. Redis makes an entry pending only while it exists. So the groups, consumers and pending entries come
 * first, with placeholders as entries, which are then trimmed. The errors are those of value_next.
 */
enum err stream_copy_commands(struct effect_run *run, struct txn *t, struct obj *from) WARN_UNUSED;

#endif
