/*
 * rewind_message.h - the messages of a rewind, in both directions. Pure functions on a peer's bytes (tests/fuzz/fuzz_rewind.c).
 *
 *     0   8  sum    XXH3 of everything after it          All numbers are little endian.
 *     8   4  bytes of the body
 *    12   1  XOR of those four bytes, so that an altered size is noticed without waiting for a body that never comes
 *    13   1  kind
 *    14   2  database
 *    16      body: the kind's numbers, 8 bytes each; the size of `name`, 4 bytes; name; value
 *
 *   kind     numbers                                              name             value
 *   -- replica to master, as the values of "REPLCONF cairn-rewind", before PSYNC --
 *   ASK      branch point, store format, keys, tail from and sum  replication id
 *   NAME                                                          a key
 *   -- master to replica, after "+FULLRESYNC id position" and "$REWIND" --
 *   BEGIN    branch point, store format, selected database + 1
 *   KEY                                                           a key            its record; empty if the key does not exist
 *   ROW      enum row_kind                                        after the id     the row's value (engine/set/copy/graft.h)
 *   EFFECT   position, time, slot, change of keys and of expiries                  one RESP array
 *   COUNTS   keys with an expiry                                                   slot u16 and keys u32, for each slot that has keys
 *   END      keys in all databases
 *   WAIT     (keeps the link alive)
 */
#ifndef CAIRN_SERVER_REPLICATION_WIRE_REWIND_MESSAGE_H
#define CAIRN_SERVER_REPLICATION_WIRE_REWIND_MESSAGE_H

#include "base/buf.h"
#include "base/err.h"
#include "base/types.h"

#define REWIND_OPTION "cairn-rewind" /* of REPLCONF. A format that older nodes would misread needs another name */
#define REWIND_LINE "$REWIND"

enum { REWIND_HEAD_BYTES = 16, REWIND_NUMBERS_MAX = 5, REWIND_PAYLOAD_BYTES_MAX = 1 << 30, REWIND_COUNT_BYTES = 6 };

enum rewind_kind { /* On the wire: never renumber. */
                   REWIND_ASK = 1,
                   REWIND_NAME = 2,
                   REWIND_BEGIN = 3,
                   REWIND_KEY = 4,
                   REWIND_ROW = 5,
                   REWIND_EFFECT = 6,
                   REWIND_COUNTS = 7,
                   REWIND_END = 8,
                   REWIND_WAIT = 9,
};

struct rewind_message {
    enum rewind_kind kind;
    unsigned db;
    union {
        uint64_t numbers[REWIND_NUMBERS_MAX];
        struct {
            uint64_t branch, format, keys, tail_from, tail_sum;
        } ask;
        struct {
            uint64_t branch, format, selected;
        } begin;
        struct {
            uint64_t lsn, time_ms, slot;
            int64_t keys, expires;
        } effect;
        uint64_t row_kind, expires, keys;
    };
    struct slice name, value; /* borrowed; together at most REWIND_PAYLOAD_BYTES_MAX */
};

void rewind_message_append(struct buf *out, const struct rewind_message *m);

/*
 * Decodes the message at the start of `bytes`, and checks the ranges of its database, slots and row kind.
 * ERR_AGAIN: it is incomplete. ERR_CORRUPT: it is malformed, or was altered.
 */
enum err rewind_message_parse(struct slice bytes, struct rewind_message *out, size_t *used) WARN_UNUSED;

/* The value of COUNTS: slots in ascending order. */
void rewind_count_append(struct buf *out, slot_t slot, uint32_t keys);
bool rewind_count_take(struct slice *value, slot_t *slot, uint32_t *keys); /* false: the end */

#endif
