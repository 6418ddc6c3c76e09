/*
 * stream_row.h - the rows of a stream: their names, which put them in order, and their values.
 *
 *   name                                            value
 *   00 | id                                         entry: packed run of its fields and values (packed.h)
 *   01 | group u32 | 00                             group: struct stream_group_row, then its name
 *   01 | group u32 | 01 | id                        pending entry of the group: struct stream_pending_row
 *   01 | group u32 | 02 | consumer u32 | 00         consumer: struct stream_consumer_row, then its name
 *   01 | group u32 | 02 | consumer u32 | 01 | id    pending entry of the consumer: struct stream_pending_row
 *   01 | group u32 | 03 | name                      number of the consumer of that name: u32
 *   02 | 000000 | name                              number of the group of that name: u32
 *   03 | 000000                                     settings and counters of idempotent producers: struct stream_idmp_row
 *   03 | 01 | size u32 | producer | 00              number of the producer's records: u64
 *   03 | 01 | size u32 | producer | 01 | message    the entry that the message became: struct stream_id
 *   03 | 01 | size u32 | producer | 02 | id | message    (empty) the producer's records by time
 *   03 | 02 | id | size u32 | producer | message    (empty) all records by time
 *   04 | generation u32 | id                        the span that ends with this id: struct stream_span (stream_span.h)
 *
 * An id is its milliseconds and its sequence number, 8 bytes each. Numbers in names are big endian, those in values little endian.
 * So entries come first, in order; then group by group its row, what is pending, its consumers with what is pending of each.
 * Builds that do not know the rows of 03 pass over them.
 * On disk: never change. The record of the key has struct stream_head behind struct obj_big, and from format 5 on perhaps struct
 * stream_open_span behind that.
 */
#ifndef CAIRN_ENGINE_TYPE_STREAM_STREAM_ROW_H
#define CAIRN_ENGINE_TYPE_STREAM_STREAM_ROW_H

#include "base/buf.h"
#include "base/slice.h"
#include "engine/type/stream/stream_id.h"

enum { /* first byte of a name */
    STREAM_ROW_ENTRY = 0,
    STREAM_ROW_GROUP = 1,
    STREAM_ROW_GROUP_NAME = 2,
    STREAM_ROW_IDMP = 3,
    STREAM_ROW_SPAN = 4,
};

enum { /* what a group's row is: its sixth byte */
    STREAM_GROUP_ITSELF = 0,
    STREAM_GROUP_PENDING = 1,
    STREAM_GROUP_CONSUMER = 2,
    STREAM_GROUP_CONSUMER_NAME = 3,
};

enum { STREAM_IDMP_SETTINGS_NAME = 4 }; /* no name may be shorter (engine/key/row.c) */
enum { STREAM_ENTRY_NAME = 17, STREAM_ROW_NAME_MAX = 27 /* of those without a text */ };

struct stream_head {
    struct stream_id last;    /* the last that was given out */
    struct stream_id first;   /* no entry lies below it */
    struct stream_id deleted; /* the highest that XDEL removed */
    uint64_t added;           /* entries in all its life, as XADD and XSETID say */
    uint32_t groups, next_group;
};

struct stream_span {
    struct stream_id first, last; /* both included; they need not be IDs of entries */
    uint64_t entries, bytes;
};

struct stream_open_span {
    struct stream_span span; /* `last` is the ID that was appended last */
    uint64_t generation;
};

struct stream_group_row {
    struct stream_id last; /* delivered */
    int64_t read;          /* entries until there; -1: unknown */
    uint64_t pending;
    uint32_t consumers, next_consumer;
};

struct stream_consumer_row {
    int64_t seen_ms, active_ms; /* active: -1: never */
    uint64_t pending;
};

struct stream_pending_row {
    int64_t delivered_ms;
    uint64_t deliveries;
    uint32_t consumer;
    uint32_t spare; /* zero */
};

struct stream_idmp_row {
    uint32_t duration_s, size_max;
    uint64_t added, duplicates; /* messages in all its life */
};

struct stream_name { /* a row's name without a text */
    uint8_t bytes[STREAM_ROW_NAME_MAX];
    uint8_t size;
};

static inline struct slice stream_name_slice(const struct stream_name *n)
{
    return slice_of(n->bytes, n->size);
}

static inline void stream_name_u32(struct stream_name *n, uint32_t v)
{
    v = __builtin_bswap32(v);
    memcpy(n->bytes + n->size, &v, sizeof v);
    n->size += sizeof v;
}

static inline void stream_name_id(struct stream_name *n, struct stream_id id)
{
    uint64_t words[2] = {__builtin_bswap64(id.ms), __builtin_bswap64(id.seq)};

    memcpy(n->bytes + n->size, words, sizeof words);
    n->size += sizeof words;
}

static inline struct stream_name stream_entry_name(struct stream_id id)
{
    struct stream_name n = {.bytes = {STREAM_ROW_ENTRY}, .size = 1};

    stream_name_id(&n, id);
    return n;
}

/* `what` of a group; for a number beyond the last, the end of the last group. */
static inline struct stream_name stream_group_name(uint32_t group, uint8_t what)
{
    struct stream_name n = {.bytes = {STREAM_ROW_GROUP}, .size = 1};

    stream_name_u32(&n, group);
    n.bytes[n.size++] = what;
    return n;
}

static inline struct stream_name stream_pending_name(uint32_t group, struct stream_id id)
{
    struct stream_name n = stream_group_name(group, STREAM_GROUP_PENDING);

    stream_name_id(&n, id);
    return n;
}

static inline struct stream_name stream_consumer_name(uint32_t group, uint32_t consumer)
{
    struct stream_name n = stream_group_name(group, STREAM_GROUP_CONSUMER);

    stream_name_u32(&n, consumer);
    n.bytes[n.size++] = 0;
    return n;
}

static inline struct stream_name stream_own_name(uint32_t group, uint32_t consumer, struct stream_id id)
{
    struct stream_name n = stream_consumer_name(group, consumer);

    n.bytes[n.size - 1] = 1;
    stream_name_id(&n, id);
    return n;
}

/* The id at the end of a name. */
static inline struct stream_id stream_id_of_name(struct slice name)
{
    uint64_t words[2];

    memcpy(words, name.data + name.size - sizeof words, sizeof words);
    return (struct stream_id){__builtin_bswap64(words[0]), __builtin_bswap64(words[1])};
}

#endif
