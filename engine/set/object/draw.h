/*
 * draw.h - draws one of many rows uniformly at random, with a few seeks, when the rows are sorted by a 32-bit hash.
 *
 * The store has no index by rank, and the row after a random hash is not a uniform choice: each row's chance would be the gap before it.
 * draw.c explains the method. It does no I/O of its own.
 */
#ifndef CAIRN_ENGINE_SET_OBJECT_DRAW_H
#define CAIRN_ENGINE_SET_OBJECT_DRAW_H

#include "base/err.h"
#include "base/rng.h"

/* The rows to draw from. seek and next give the hash of the row that they move to, or ERR_NOT_FOUND after the last row. */
struct draw_rows {
    uint64_t count; /* at least 1 */
    void *context;
    enum err (*seek)(void *context, uint32_t from, uint32_t *hash); /* moves to the first row whose hash is at least `from` */
    enum err (*next)(void *context, uint32_t *hash);
    void (*keep)(void *context); /* copies the current row; the last one that draw_row keeps is its result */
};

/*
 * *crowding carries what a draw has learned about uneven hashes to the next draw from the same rows; it starts at 0.
 * ERR_CORRUPT: there are fewer rows than rows->count. Errors of seek and next are passed on.
 */
enum err draw_row(const struct draw_rows *rows, struct rng *rng, uint8_t *crowding) WARN_UNUSED;

enum { DRAW_BATCH_MAX = 4096 };

/*
 * Makes about `wanted` draws, at most DRAW_BATCH_MAX, in one pass from the lowest hash to the highest. Every row that is kept is a
 * result. ERR_AGAIN: the hashes are more crowded than *crowding said, and the rows that were kept must be discarded.
 */
enum err draw_batch(const struct draw_rows *rows, size_t wanted, struct rng *rng, uint8_t *crowding) WARN_UNUSED;

#endif
