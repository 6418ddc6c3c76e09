/*
 * draw.c - rejection sampling over windows of the hash space.
 *
 * A try places a window of fixed width at random, and picks one of WINDOW_PLACES places. It succeeds if the window has a row at that
 * place. Every row lies in equally many windows and is at the picked place with the same chance, so all rows are equally likely, as long
 * as no window holds more rows than it has places. The width is chosen for WINDOW_ROWS rows on average: a draw takes three tries, and
 * one window in a million overflows by chance.
 *
 * Hashes are not always spread evenly: deleting in the order of SCAN empties one range and leaves the rest crowded. Therefore:
 * (1) A window that overflows is rejected and makes all later windows narrower.
 * (2) A try that finds a long empty range excludes it from the further tries, which would all have failed there.
 * (3) If narrowing does not help, or too many tries fail, the draw walks to a random rank, which is slow but always exact.
 *
 * Tries are independent, so a batch makes them in the order of their hashes. Seeks that go forwards find most of their way in the caches.
 */
#include "engine/set/object/draw.h"

#include <stdlib.h>

#include "base/alloc.h"

enum {
    WINDOW_ROWS = 8,
    WINDOW_PLACES = 24,
    WALK_ROWS_MAX = 128, /* a walk over so few rows costs no more than the tries */
    GAPS_MAX = 32,
    TRIES_TO_WIDEN = 256, /* after so many failures the crowding is taken to be out of date */
    TRIES_MAX = 32 * TRIES_TO_WIDEN,
};

static const int64_t HASHES = INT64_C(1) << 32;

struct range {
    int64_t from, to; /* without `to` */
};

/* Where a window may start: anywhere that lets it overlap the hash space, except in the gaps, which are sorted and disjoint. */
struct starts {
    int64_t width;
    struct range gaps[GAPS_MAX];
    size_t gap_count;
};

static void starts_init(struct starts *s, uint64_t count, uint8_t crowding)
{
    int64_t width = (int64_t)((uint64_t)(HASHES * WINDOW_ROWS) / count) >> crowding;

    s->width = width > 0 ? width : 1;
    s->gap_count = 0;
}

/* False: no start is left. */
static bool starts_pick(const struct starts *s, struct rng *rng, int64_t *out)
{
    int64_t left = HASHES + s->width - 1, start;

    for (size_t i = 0; i < s->gap_count; i++)
        left -= s->gaps[i].to - s->gaps[i].from;
    if (left <= 0)
        return false;
    start = 1 - s->width + (int64_t)rng_below(rng, (uint64_t)left);
    for (size_t i = 0; i < s->gap_count && start >= s->gaps[i].from; i++)
        start += s->gaps[i].to - s->gaps[i].from;
    *out = start;
    return true;
}

/* The gap begins at a start that was not excluded yet. If it reaches another gap, both end before the same row. */
static void starts_exclude(struct starts *s, struct range gap)
{
    size_t at = 0;

    while (at < s->gap_count && s->gaps[at].from < gap.from)
        at++;
    if (at < s->gap_count && s->gaps[at].from <= gap.to) {
        s->gaps[at].from = gap.from;
    } else if (s->gap_count < GAPS_MAX) {
        for (size_t i = s->gap_count++; i > at; i--)
            s->gaps[i] = s->gaps[i - 1];
        s->gaps[at] = gap;
    }
}

struct window {
    unsigned rows; /* WINDOW_PLACES + 1: it overflows */
    int64_t first; /* the hash of its first row */
    int64_t end;   /* the hash of the row at which reading stopped; beyond every window if there is none */
};

static enum err window_read(const struct draw_rows *rows, struct range range, unsigned place, struct window *w)
{
    uint32_t hash = 0;
    enum err e = rows->seek(rows->context, range.from > 0 ? (uint32_t)range.from : 0, &hash);

    *w = (struct window){.first = hash};
    for (; e == OK && hash < range.to; e = rows->next(rows->context, &hash)) {
        if (w->rows == place)
            rows->keep(rows->context);
        if (++w->rows > WINDOW_PLACES)
            break;
    }
    w->end = e == OK ? hash : HASHES + (range.to - range.from) - 1;
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err walk_to_rank(const struct draw_rows *rows, uint64_t rank)
{
    uint32_t hash;
    enum err e = rows->seek(rows->context, 0, &hash);

    for (; e == OK && rank > 0; rank--)
        e = rows->next(rows->context, &hash);
    if (e == ERR_NOT_FOUND)
        return err_set(ERR_CORRUPT, "the store has fewer than the %llu rows that are counted", (unsigned long long)rows->count);
    if (e == OK)
        rows->keep(rows->context);
    return e;
}

/* Narrows the windows to the density of one that overflowed. */
static void narrow(struct starts *s, const struct window *w, uint64_t count, uint8_t *crowding)
{
    do {
        starts_init(s, count, ++*crowding);
    } while (s->width > 1 && s->width > (w->end - w->first) / 2);
}

enum err draw_row(const struct draw_rows *rows, struct rng *rng, uint8_t *crowding)
{
    struct starts s;
    int64_t start;

    starts_init(&s, rows->count, *crowding);
    for (unsigned tries = 1; rows->count > WALK_ROWS_MAX && tries <= TRIES_MAX && starts_pick(&s, rng, &start); tries++) {
        unsigned place = (unsigned)rng_below(rng, WINDOW_PLACES);
        struct window w;

        TRY(window_read(rows, (struct range){start, start + s.width}, place, &w));
        if (w.rows > WINDOW_PLACES && s.width == 1)
            break;
        if (w.rows > WINDOW_PLACES)
            narrow(&s, &w, rows->count, crowding);
        else if (w.rows > place)
            return OK;
        else if (tries % TRIES_TO_WIDEN == 0 && *crowding > 0)
            starts_init(&s, rows->count, --*crowding);
        else if (w.rows == 0 && w.end - start > 2 * s.width)
            starts_exclude(&s, (struct range){start, w.end - s.width + 1});
    }
    return walk_to_rank(rows, rng_below(rng, rows->count));
}

static int ascending(const void *a, const void *b)
{
    return (*(const int64_t *)a > *(const int64_t *)b) - (*(const int64_t *)a < *(const int64_t *)b);
}

enum err draw_batch(const struct draw_rows *rows, size_t wanted, struct rng *rng, uint8_t *crowding)
{
    size_t tries = (wanted < DRAW_BATCH_MAX ? wanted : DRAW_BATCH_MAX) * (WINDOW_PLACES / WINDOW_ROWS);
    int64_t *starts = xcalloc(tries + 1, sizeof *starts);
    struct starts s;
    enum err e = OK;

    starts_init(&s, rows->count, *crowding);
    for (size_t i = 0; i < tries; i++)
        (void)starts_pick(&s, rng, &starts[i]);
    qsort(starts, tries, sizeof *starts, ascending);
    for (size_t i = 0; i < tries && e == OK; i++) {
        struct window w;

        e = window_read(rows, (struct range){starts[i], starts[i] + s.width}, (unsigned)rng_below(rng, WINDOW_PLACES), &w);
        if (e == OK && w.rows > WINDOW_PLACES) {
            if (s.width > 1)
                narrow(&s, &w, rows->count, crowding);
            e = ERR_AGAIN;
        }
    }
    free(starts);
    return e;
}
