/*
 * draw.h - draws one of many rows uniformly at random, with a few seeks, when the rows are sorted by a 32-bit hash.
 *
 * The store has no index by rank, and the row after a random hash is not a uniform choice: each row's chance would be the gap before it.
 * draw.c explains the method. It does no I/O of its own.
 */
#ifndef CAIRN_ENGINE_SET_DRAW_H
#define CAIRN_ENGINE_SET_DRAW_H

#include "base/err.h"
#include "base/rng.h"

/* The rows to draw from. seek and next give the hash of the row that they move to, or ERR_NOT_FOUND after the last row. */
struct draw_rows {
    uint64_t count; /* at least 1 */
    void *context;
    enum err (*seek)(void *context, uint32_t from, uint32_t *hash); /* moves to the first row whose hash is at least `from` */
    enum err (*next)(void *context, uint32_t *hash);
    void (*keep)(void *context); /* copies the current row; the last one that is kept is the result */
};

/*
 * *crowding carries what a draw has learned about uneven hashes to the next draw from the same rows; it starts at 0.
 * ERR_CORRUPT: there are fewer rows than rows->count. Errors of seek and next are passed on.
 */
enum err draw_row(const struct draw_rows *rows, struct rng *rng, uint8_t *crowding) WARN_UNUSED;

#endif
