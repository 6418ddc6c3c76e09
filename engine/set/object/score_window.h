/*
 * score_window.h - a copy of some neighbouring rows by score, for a collection that is not ordered in memory as a whole.
 *
 * Leaderboards, queues and expiring fields are read and changed at the same places again and again. A walk in the store would first write
 * each change, and then pass over all the rows that earlier changes have deleted. A window answers from memory instead.
 *
 *     start | rows[0] rows[1] ... rows[count - 1]   edge | rows that only the store and the changed elements have ...
 *
 * A window ascends or descends, and "before" and "after" go by that direction. Its start is an end of the collection, unless it is inner.
 *
 * (1) The window has every row from its start to its edge, whether the store has it yet or not.
 * (2) Removing rows does not move the edge. So a walk that goes on in the store begins after the rows that were removed.
 * (3) It is a cache, and may be freed whenever no walk is open. The slot's lock guards it.
 */
#ifndef CAIRN_ENGINE_SET_OBJECT_SCORE_WINDOW_H
#define CAIRN_ENGINE_SET_OBJECT_SCORE_WINDOW_H

#include "base/err.h"
#include "base/slice.h"

enum {
    SCORE_WINDOW_ROWS_MAX = 1024,
    SCORE_WINDOW_BYTES_MAX = 256 << 10,
    SCORE_WINDOW_NAME_MAX = 16 << 10,
};

struct score_position {
    double score;
    struct slice name; /* a size of SIZE_MAX: after all names with that score */
};

struct score_window {
    struct score_position *rows; /* it owns their names, and those of the start and the edge */
    size_t count, capacity;
    struct score_position start, edge;
    uint64_t rank; /* how many rows lie before the start, if has_rank */
    bool has_rank;
    bool is_inner;     /* otherwise `start` means nothing, and the rank is 0 */
    bool has_edge_row; /* a row that is exactly at the edge belongs to the window */
    bool descends;
    bool is_whole;    /* it has all rows after its start, and the edge means nothing */
    bool is_blocked;  /* it has met a name that is too long, and reads no further */
    bool was_used;    /* since the eviction hand last passed */
    uint64_t used_at; /* the number of its last use among those of all windows of the collection */
    size_t read_rows; /* how many rows the last read from the store asked for */
    uint64_t version; /* changes whenever the index of a row may change */
    size_t bytes;     /* of all its memory */
};

/* The windows of one collection. The first two are those at its low and its high end, and the others are inner. Any may be NULL. */
enum { SCORE_WINDOW_ENDS = 2, SCORE_WINDOWS_MAX = 18 };
struct score_windows {
    struct score_window *all[SCORE_WINDOWS_MAX];
    uint64_t uses;
};

/* Unless the window is inner, the collection must have no row before `start`. */
struct score_window *score_window_new(struct score_position start, bool descends, bool is_inner);
void score_window_free(struct score_window *w); /* accepts NULL */

/* The collection has no row before `end`. An empty window then skips to there. */
void score_window_note_end(struct score_window *w, struct score_position end);

bool score_window_is_after_edge(const struct score_window *w, struct score_position p);

/* Whether a row at that position would be in the window, and whether at least all rows from the start to there are. */
bool score_window_covers(const struct score_window *w, struct score_position p);
bool score_window_reaches(const struct score_window *w, struct score_position p);

/* The number of the window's rows before p. With `inclusive`, a row at p counts too. */
size_t score_window_count_before(const struct score_window *w, struct score_position p, bool inclusive);

/* A window takes only a small part of a collection with so many elements. */
bool score_window_is_full(const struct score_window *w, uint64_t elements);

/* Adds the first row after the edge, and moves the edge to it. Its name has at most SCORE_WINDOW_NAME_MAX bytes. */
void score_window_append(struct score_window *w, struct score_position row);

/* A row of the collection comes or goes, at any position. If they return false, the window cannot follow and must be freed. */
bool score_window_insert(struct score_window *w, struct score_position row, uint64_t elements) WARN_UNUSED;
bool score_window_remove(struct score_window *w, struct score_position row) WARN_UNUSED;

#endif
