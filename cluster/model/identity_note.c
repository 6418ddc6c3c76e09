/*
 * identity_note.c - the layout of an identity note. All integers are big endian.
 *
 *  offset size                                         offset size
 *       0    8 run                                         36   20 the remembered watermark
 *       8    2 flags                                       56    8 history
 *      10    2 verdict                                     64    8 end of the log
 *      12    4 addressee                                   72    8 rival
 *      16   20 own watermark: version (8), generation      80    8 echo of the rival
 *              of the log (4), and position (8)          88   16 the commit: term id and position
 *
 * The fields from offset 56 on are usually zero. Trailing ones that are zero are left out.
 *
 * CODEC_EXT_LEAPS has 28 bytes for each leap: a watermark (20) and a version (8).
 *
 * CODEC_EXT_CLUSTER has the cluster identity (8).
 */
#include "cluster/model/identity_note.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/num.h"
#include "cluster/model/codec.h"

enum { SIZE_MIN = 56, SIZE_FULL = 104, WORD = 8, LEAP_SIZE = 28 };

static int compare_numbers(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

int watermark_compare(const struct watermark *a, const struct watermark *b)
{
    if (a->version != b->version)
        return compare_numbers(a->version, b->version);
    if (a->log_generation != b->log_generation)
        return compare_numbers(a->log_generation, b->log_generation);
    return compare_numbers(a->log_position, b->log_position);
}

bool watermark_is_behind(const struct watermark *own, const struct watermark *remembered)
{
    struct watermark comparable = *own;

    if (own->version == WATERMARK_UNVERSIONED)
        comparable.version = remembered->version;
    return own->version != 0 && watermark_compare(&comparable, remembered) < 0;
}

bool watermark_parse_log(struct slice text, struct watermark *out)
{
    uint64_t generation, position;

    if (!num_parse_u64(slice_take(&text, '-'), &generation) || generation > UINT32_MAX || !num_parse_u64(text, &position))
        return false;
    out->log_generation = (uint32_t)generation;
    out->log_position = position;
    return true;
}

uint32_t identity_note_addressee(const char *node_id)
{
    return (uint32_t)hash_sum(slice_str(node_id));
}

static void put(uint8_t **at, uint64_t value, unsigned size)
{
    while (size-- > 0)
        *(*at)++ = (uint8_t)(value >> 8 * size);
}

static uint64_t take(const uint8_t **at, unsigned size)
{
    uint64_t value = 0;

    while (size-- > 0)
        value = value << 8 | *(*at)++;
    return value;
}

static void put_watermark(uint8_t **at, const struct watermark *w)
{
    put(at, w->version, 8);
    put(at, w->log_generation, 4);
    put(at, w->log_position, 8);
}

static void take_watermark(const uint8_t **at, struct watermark *out)
{
    out->version = take(at, 8);
    out->log_generation = (uint32_t)take(at, 4);
    out->log_position = take(at, 8);
}

void identity_note_write(const struct identity_note *note, struct buf *message)
{
    static const uint8_t zeros[WORD];
    uint8_t body[SIZE_FULL], *at = body;

    put(&at, note->run, 8);
    put(&at, note->flags, 2);
    put(&at, note->verdict, 2);
    put(&at, note->addressee, 4);
    put_watermark(&at, &note->own);
    put_watermark(&at, &note->remembered);
    put(&at, note->history, 8);
    put(&at, note->log_end, 8);
    put(&at, note->rival, 8);
    put(&at, note->rival_echo, 8);
    put(&at, note->commit.term_id, 8);
    put(&at, note->commit.position, 8);
    while (at > body + SIZE_MIN && memcmp(at - WORD, zeros, WORD) == 0)
        at -= WORD;
    codec_write_extension_bytes(message, CODEC_EXT_IDENTITY, slice_of(body, (size_t)(at - body)));
}

struct identity_note identity_note_read(struct slice body)
{
    uint8_t padded[SIZE_FULL] = {0};
    const uint8_t *at = padded;
    struct identity_note note = {0};
    uint64_t verdict;

    if (body.size < SIZE_MIN)
        return note;
    memcpy(padded, body.data, body.size < SIZE_FULL ? body.size : SIZE_FULL);
    note.run = take(&at, 8);
    note.flags = (unsigned)take(&at, 2);
    verdict = take(&at, 2);
    note.verdict = verdict <= IDENTITY_OUTDATED ? (enum identity_verdict)verdict : IDENTITY_UNDECIDED; /* a later version's refusal */
    note.addressee = (uint32_t)take(&at, 4);
    take_watermark(&at, &note.own);
    take_watermark(&at, &note.remembered);
    note.history = take(&at, 8);
    note.log_end = take(&at, 8);
    note.rival = take(&at, 8);
    note.rival_echo = take(&at, 8);
    note.commit.term_id = take(&at, 8);
    note.commit.position = take(&at, 8);
    if (note.run == 0 || note.own.version > WATERMARK_VERSION_MAX || note.remembered.version > WATERMARK_VERSION_MAX)
        return (struct identity_note){0};
    return note;
}

void identity_leaps_write(const struct version_leap *leaps, unsigned count, struct buf *message)
{
    uint8_t body[VERSION_LEAPS_MAX * LEAP_SIZE], *at = body;

    check(count <= VERSION_LEAPS_MAX);
    for (unsigned i = 0; i < count; i++) {
        put_watermark(&at, &leaps[i].from);
        put(&at, leaps[i].to, 8);
    }
    codec_write_extension_bytes(message, CODEC_EXT_LEAPS, slice_of(body, (size_t)(at - body)));
}

unsigned identity_leaps_read(struct slice body, struct version_leap out[VERSION_LEAPS_MAX])
{
    const uint8_t *at = body.data;
    unsigned count = 0;

    for (; count < VERSION_LEAPS_MAX && count < body.size / LEAP_SIZE; count++) {
        take_watermark(&at, &out[count].from);
        out[count].to = take(&at, 8);
    }
    return count;
}

unsigned identity_cluster_write(uint64_t identity, struct buf *message)
{
    uint8_t body[WORD], *at = body;

    if (identity == 0)
        return 0;
    put(&at, identity, WORD);
    codec_write_extension_bytes(message, CODEC_EXT_CLUSTER, slice_of(body, sizeof body));
    return 1;
}

uint64_t identity_cluster_read(struct slice body)
{
    const uint8_t *at = body.data;
    const uint64_t identity = body.size >= WORD ? take(&at, WORD) : 0;

    return identity <= CLUSTER_IDENTITY_MAX ? identity : 0;
}
