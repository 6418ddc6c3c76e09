/*
 * rdb_lzf.c - see rdb_lzf.h. Compressed input is untrusted.
 */
#include "persistence/rdb/rdb_lzf.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "persistence/rdb/rdb_input.h"
#include "persistence/rdb/rdb_output.h"

enum {
    DISTANCE_MAX = 8192,
    LONG_MATCH = 7 << 5,
    LONG_MATCH_MIN = 9,
    MATCH_MAX = LONG_MATCH_MIN + 255,
    RUN_BYTES = 64 << 10,
    COMPRESSED_STRING = 0xC3,
};

/* ---- Reading ---- */

struct rdb_inflater {
    uint64_t packed_left, left; /* not yet read, and not yet produced */
    size_t taken, size;         /* of `bytes` */
    uint8_t bytes[DISTANCE_MAX + RUN_BYTES + MATCH_MAX];
};

struct rdb_inflater *rdb_inflater_new(uint64_t packed_bytes, uint64_t bytes)
{
    struct rdb_inflater *z = xcalloc(1, sizeof *z);

    z->packed_left = packed_bytes;
    z->left = bytes;
    return z;
}

bool rdb_inflater_is_done(const struct rdb_inflater *z)
{
    return z->left == 0 && z->taken == z->size;
}

static enum err damaged(const struct rdb_input *in)
{
    return rdb_bad(in, "compressed data is damaged");
}

static enum err get_packed(struct rdb_inflater *z, struct rdb_input *in, uint8_t *out, size_t size)
{
    if (size > z->packed_left)
        return damaged(in);
    z->packed_left -= size;
    return rdb_get_bytes(in, out, size);
}

static enum err inflate_match(struct rdb_inflater *z, struct rdb_input *in, uint8_t control, size_t *size)
{
    uint8_t more = 0, low = 0, *to = z->bytes + z->size;
    size_t distance;

    if (control >= LONG_MATCH)
        TRY(get_packed(z, in, &more, 1));
    TRY(get_packed(z, in, &low, 1));
    *size = 2 + (size_t)(control >> 5) + more;
    distance = 1 + ((size_t)(control & 31) << 8 | low);
    if (distance > z->size)
        return damaged(in);
    for (size_t done = 0, part; done < *size; done += part) { /* a match may overlap itself, so each copy doubles the pattern */
        part = *size - done < distance + done ? *size - done : distance + done;
        memcpy(to + done, to - distance, part);
    }
    return OK;
}

static enum err inflate_run(struct rdb_inflater *z, struct rdb_input *in)
{
    if (z->size > DISTANCE_MAX) {
        memmove(z->bytes, z->bytes + z->size - DISTANCE_MAX, DISTANCE_MAX);
        z->taken = z->size = DISTANCE_MAX;
    }
    while (z->left > 0 && z->size - z->taken < RUN_BYTES) {
        uint8_t control = 0;
        size_t size;

        TRY(get_packed(z, in, &control, 1));
        size = (size_t)control + 1;
        TRY(control < RDB_LZF_LITERALS_MAX ? get_packed(z, in, z->bytes + z->size, size) : inflate_match(z, in, control, &size));
        if (size > z->left)
            return damaged(in);
        z->size += size;
        z->left -= size;
    }
    return z->left == 0 && z->packed_left > 0 ? damaged(in) : OK;
}

enum err rdb_inflate(struct rdb_inflater *z, struct rdb_input *in, uint64_t max, struct slice *out)
{
    if (z->taken == z->size)
        TRY(inflate_run(z, in));
    *out = slice_of(z->bytes + z->taken, max < z->size - z->taken ? (size_t)max : z->size - z->taken);
    z->taken += out->size;
    return OK;
}

/* ---- Writing ---- */

struct rdb_sparse rdb_sparse_begin(struct rdb_output *out, uint64_t bytes, uint64_t packed_bytes)
{
    bool is_plain = packed_bytes == 0 || packed_bytes >= bytes - bytes / 16;

    if (!is_plain) {
        rdb_put_byte(out, COMPRESSED_STRING);
        rdb_put_length(out, packed_bytes);
    }
    rdb_put_length(out, bytes);
    return (struct rdb_sparse){.out = out, .is_plain = is_plain};
}

static void put(struct rdb_sparse *s, const void *bytes, size_t size)
{
    s->packed_bytes += size;
    if (s->out != NULL)
        buf_append(&s->out->buf, bytes, size);
}

static void put_literals(struct rdb_sparse *s)
{
    if (s->literal_count == 0)
        return;
    put(s, &(uint8_t){(uint8_t)(s->literal_count - 1)}, 1);
    put(s, s->literals, s->literal_count);
    s->literal_count = 0;
}

static void add_literal(struct rdb_sparse *s, uint8_t byte)
{
    s->literals[s->literal_count++] = byte;
    if (s->literal_count == RDB_LZF_LITERALS_MAX)
        put_literals(s);
}

/* A run is one literal zero, and matches that repeat the byte before them. */
static void put_zeros(struct rdb_sparse *s)
{
    while (s->zeros > 0) {
        add_literal(s, 0);
        for (s->zeros--; s->zeros >= LONG_MATCH_MIN;) {
            size_t size = s->zeros < MATCH_MAX ? s->zeros : MATCH_MAX;

            put_literals(s);
            put(s, (const uint8_t[]){LONG_MATCH, (uint8_t)(size - LONG_MATCH_MIN), 0}, 3);
            s->zeros -= size;
        }
    }
}

/* A long run is cut at fixed lengths, so that the output does not depend on the pieces in which the bytes arrive. */
static void add_zeros(struct rdb_sparse *s, size_t count)
{
    size_t total = s->zeros + count;

    for (; total >= RUN_BYTES; total -= RUN_BYTES) {
        s->zeros = RUN_BYTES;
        put_zeros(s);
    }
    s->zeros = total;
}

static enum err flush(struct rdb_sparse *s)
{
    return s->out != NULL ? rdb_output_flush_some(s->out) : OK;
}

enum err rdb_sparse_add(struct rdb_sparse *s, struct slice bytes)
{
    static const uint8_t zeros[32];

    if (s->is_plain)
        put(s, bytes.data, bytes.size);
    for (size_t i = 0, step; i < bytes.size && !s->is_plain; i += step) {
        step = bytes.data[i] == 0 && bytes.size - i >= sizeof zeros && memcmp(bytes.data + i, zeros, sizeof zeros) == 0 ? sizeof zeros : 1;
        if (bytes.data[i] == 0) {
            add_zeros(s, step);
        } else {
            put_zeros(s);
            add_literal(s, bytes.data[i]);
        }
    }
    return flush(s);
}

enum err rdb_sparse_add_zeros(struct rdb_sparse *s, uint64_t count)
{
    for (size_t size; count > 0; count -= size) {
        size = count < RUN_BYTES ? (size_t)count : RUN_BYTES;
        if (s->is_plain) {
            memset(buf_reserve(&s->out->buf, size), 0, size);
            s->out->buf.size += size;
        } else {
            add_zeros(s, size);
        }
        TRY(flush(s));
    }
    return OK;
}

void rdb_sparse_end(struct rdb_sparse *s)
{
    put_zeros(s);
    put_literals(s);
}
