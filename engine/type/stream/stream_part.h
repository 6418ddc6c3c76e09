/*
 * stream_part.h - what a stream's value consists of for those who handle any value (value_walk.h): `kind` of a part, its name and value.
 *
 *   kind                          name                      value
 *   STREAM_PART_ENTRY             its id at the end         packed run of fields and values
 *   STREAM_PART_HEAD              (empty)                   struct stream_part_head; behind all entries
 *   STREAM_PART_GROUP             its name                  struct stream_group_row
 *   STREAM_PART_GROUP_PENDING     its id at the end         struct stream_pending_row: for those who want them by group. Making needs none
 *   STREAM_PART_CONSUMER          its name                  struct stream_consumer_row; of the last group
 *   STREAM_PART_PENDING           its id at the end         struct stream_pending_row; of the last consumer
 *   STREAM_PART_RELEASED          its id at the end         struct stream_pending_row; of the last group. Only RDB files give these
 *   STREAM_PART_IDMP              (empty)                   struct stream_idmp_row; before the records, and perhaps again after them
 *   STREAM_PART_IDMP_RECORD       stream_idmp_name          (empty)
 *
 * The numbers that rows refer to each other by are left out of what builds a stream: it gives its own.
 */
#ifndef CAIRN_ENGINE_TYPE_STREAM_STREAM_PART_H
#define CAIRN_ENGINE_TYPE_STREAM_STREAM_PART_H

#include "base/err.h"
#include "engine/type/stream/stream_row.h"

enum {
    STREAM_PART_ENTRY = 0,
    STREAM_PART_HEAD,
    STREAM_PART_GROUP,
    STREAM_PART_GROUP_PENDING,
    STREAM_PART_CONSUMER,
    STREAM_PART_PENDING,
    STREAM_PART_RELEASED,
    STREAM_PART_IDMP,
    STREAM_PART_IDMP_RECORD,
};

struct stream_part_head {
    struct stream_head head;
    uint64_t count; /* of entries */
};

struct obj;
struct txn;

/*
 * Logs the commands that complete the stream o after a RESTORE of its payload in the form of Redis 7.0, which lacks the times at which
 * consumers were last active. *has_producers: the stream also has idempotent producers, which no commands restore exactly.
 * The errors are those of value_next.
 */
enum err stream_log_beyond_payload(struct txn *t, struct obj *o, bool *has_producers) WARN_UNUSED;

#endif
