/*
 * score_window.c - the rows of a window in one sorted array. It is short enough for each change to move its rest.
 */
#include "engine/set/object/score_window.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/clamp.h"

enum {
    ROWS_MIN = 64,
    COLLECTION_PART = 8,
    CAPACITY_MIN = 16,
    ALLOCATION_BYTES = 8, /* what the allocator adds to a name, on average */
};

/* ---- Positions ---- */

static int compare(struct score_position a, struct score_position b)
{
    if (a.score != b.score)
        return a.score < b.score ? -1 : 1;
    if (a.name.size == SIZE_MAX || b.name.size == SIZE_MAX)
        return (a.name.size == SIZE_MAX) - (b.name.size == SIZE_MAX);
    return slice_compare(a.name, b.name);
}

/* Negative if a comes before b in the window's direction. */
static int compare_depth(const struct score_window *w, struct score_position a, struct score_position b)
{
    return w->descends ? compare(b, a) : compare(a, b);
}

static struct score_position position_copy(struct score_window *w, struct score_position p)
{
    uint8_t *name = NULL;

    if (p.name.size != SIZE_MAX) {
        name = xmalloc(p.name.size + 1);
        if (p.name.size > 0)
            memcpy(name, p.name.data, p.name.size);
        w->bytes += p.name.size + ALLOCATION_BYTES;
    }
    return (struct score_position){p.score, {name, p.name.size}};
}

static void position_free(struct score_window *w, struct score_position p)
{
    if (p.name.data != NULL)
        w->bytes -= p.name.size + ALLOCATION_BYTES;
    free((void *)p.name.data);
}

static void take_edge(struct score_window *w, struct score_position edge, bool has_row)
{
    position_free(w, w->edge);
    w->edge = edge;
    w->has_edge_row = has_row;
    w->is_whole = false;
}

/* ---- Life ---- */

struct score_window *score_window_new(struct score_position start, bool descends, bool is_inner)
{
    struct score_window *w = xmalloc(sizeof *w);

    *w = (struct score_window){.descends = descends, .is_inner = is_inner, .has_rank = !is_inner, .was_used = true, .bytes = sizeof *w};
    w->start = position_copy(w, start);
    w->edge = position_copy(w, start);
    return w;
}

void score_window_free(struct score_window *w)
{
    if (w == NULL)
        return;
    for (size_t i = 0; i < w->count; i++)
        position_free(w, w->rows[i]);
    position_free(w, w->edge);
    position_free(w, w->start);
    free(w->rows);
    free(w);
}

void score_window_note_end(struct score_window *w, struct score_position end)
{
    if (w->count == 0 && !w->is_blocked && !score_window_reaches(w, end))
        take_edge(w, position_copy(w, end), false);
}

/* ---- Questions ---- */

static bool is_before_start(const struct score_window *w, struct score_position p)
{
    return w->is_inner && compare_depth(w, p, w->start) < 0;
}

bool score_window_is_after_edge(const struct score_window *w, struct score_position p)
{
    return !w->is_whole && compare_depth(w, p, w->edge) >= (w->has_edge_row ? 1 : 0);
}

bool score_window_covers(const struct score_window *w, struct score_position p)
{
    return !score_window_is_after_edge(w, p) && !is_before_start(w, p);
}

bool score_window_reaches(const struct score_window *w, struct score_position p)
{
    return (w->is_whole || compare_depth(w, p, w->edge) <= 0) && !is_before_start(w, p);
}

size_t score_window_count_before(const struct score_window *w, struct score_position p, bool inclusive)
{
    size_t low = 0, high = w->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (compare_depth(w, w->rows[middle], p) < (inclusive ? 1 : 0))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool score_window_is_full(const struct score_window *w, uint64_t elements)
{
    return w->count >= clamp_u64(elements / COLLECTION_PART, ROWS_MIN, SCORE_WINDOW_ROWS_MAX) || w->bytes >= SCORE_WINDOW_BYTES_MAX;
}

/* ---- Changes ---- */

static void insert_at(struct score_window *w, size_t at, struct score_position row)
{
    if (w->count == w->capacity) {
        size_t more = w->capacity > 0 ? w->capacity : CAPACITY_MIN;
        struct score_position *rows = xrealloc(w->rows, (w->capacity + more) * sizeof *rows);

        w->rows = rows;
        w->capacity += more;
        w->bytes += more * sizeof *rows;
    }
    memmove(w->rows + at + 1, w->rows + at, (w->count++ - at) * sizeof *w->rows);
    w->rows[at] = position_copy(w, row);
}

void score_window_append(struct score_window *w, struct score_position row)
{
    insert_at(w, w->count, row);
    take_edge(w, position_copy(w, row), true);
}

static bool is_at(const struct score_window *w, size_t at, struct score_position row)
{
    return at < w->count && compare(w->rows[at], row) == 0;
}

bool score_window_insert(struct score_window *w, struct score_position row, uint64_t elements)
{
    size_t at;

    w->version++;
    w->rank += is_before_start(w, row);
    while (score_window_covers(w, row) && score_window_is_full(w, elements))
        take_edge(w, w->rows[--w->count], false);
    if (!score_window_covers(w, row))
        return true;
    at = score_window_count_before(w, row, false);
    if (row.name.size > SCORE_WINDOW_NAME_MAX || is_at(w, at, row))
        return false;
    insert_at(w, at, row);
    return true;
}

bool score_window_remove(struct score_window *w, struct score_position row)
{
    size_t at;

    w->version++;
    w->rank -= is_before_start(w, row);
    if (!score_window_covers(w, row))
        return true;
    at = score_window_count_before(w, row, false);
    if (!is_at(w, at, row))
        return false;
    position_free(w, w->rows[at]);
    memmove(w->rows + at, w->rows + at + 1, (--w->count - at) * sizeof *w->rows);
    return true;
}
