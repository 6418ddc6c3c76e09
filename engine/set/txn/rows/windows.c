/*
 * windows.c - the windows of a collection (score_window.h): filling them from the store, following changes, walks and ranks.
 *
 * (1) An end gets a window when it is read. Any other place gets an inner one when a read there has passed over many deleted rows.
 * (2) A walk that passes the edge has the window read further. If the window cannot grow, the walk goes on in the store.
 * (3) Reads free no window, because another walk may be using it. Each change leaves room for one more instead.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/clamp.h"
#include "engine/set/object/score_window.h"
#include "engine/set/txn/rows/rows_priv.h"

enum {
    DELETED_MANY = 64,
    READ_ROWS_MIN = 32,
    READ_ROWS_MAX = 256,
    READ_GROWTH = 4,
    READ_ROW_BYTES = 128, /* a longer row counts as several */
};

static struct score_window *window_of(const struct obj *o, size_t index)
{
    const struct elements *e = obj_elements(o);

    return e != NULL && e->windows != NULL ? e->windows->all[index] : NULL;
}

static void note_use(const struct obj *o, struct score_window *w)
{
    w->was_used = true;
    w->used_at = ++obj_elements(o)->windows->uses;
}

static void charge(struct txn *t, struct obj *o, const struct score_window *w, size_t bytes_before)
{
    obj_elements(o)->bytes += w->bytes - bytes_before;
    obj_charge(&t->account, o);
}

static struct score_window *window_make(struct txn *t, struct obj *o, size_t index, struct score_position start, bool descends)
{
    struct score_window *w = score_window_new(start, descends, index >= SCORE_WINDOW_ENDS);
    struct elements *e = elements_of(o);

    if (e->windows == NULL) {
        e->windows = xcalloc(1, sizeof *e->windows);
        e->bytes += sizeof *e->windows;
    }
    e->windows->all[index] = w;
    note_use(o, w);
    charge(t, o, w, 0);
    return w;
}

/* Returns NULL if there is no room for it. */
static struct score_window *inner_make(struct txn *t, struct obj *o, struct score_position start, bool descends)
{
    if (start.name.size > SCORE_WINDOW_NAME_MAX && start.name.size != SIZE_MAX)
        return NULL;
    for (size_t i = SCORE_WINDOW_ENDS; i < SCORE_WINDOWS_MAX; i++)
        if (window_of(o, i) == NULL)
            return window_make(t, o, i, start, descends);
    return NULL;
}

/* ---- Filling ---- */

/* Opens a walk in the store, and steps to the first row that the window lacks. It is open only after OK. */
static enum err open_after_edge(struct txn *t, struct obj *o, const struct score_window *w, struct txn_cursor *c)
{
    enum err e;

    TRY(store_scores(t, o, w->edge.score, w->edge.name, w->descends, c));
    do
        e = txn_cursor_next(c);
    while (e == OK && !score_window_is_after_edge(w, (struct score_position){c->score, c->name}));
    if (e != OK)
        txn_cursor_close(c);
    return e;
}

static bool may_grow(struct txn *t, const struct obj *o, const struct score_window *w)
{
    return !w->is_whole && !w->is_blocked && !score_window_is_full(w, obj_count(o)) && bounds_may_keep(t, 0);
}

/* A failed read counts only if it has brought nothing, because the command may not need the rows after the first. */
static enum err grow(struct txn *t, struct obj *o, struct score_window *w)
{
    size_t bytes_before = w->bytes, count_before = w->count, read = 0;
    struct txn_cursor c = {0};
    enum err e;

    if (!may_grow(t, o, w))
        return OK;
    order_note_read(o, READ_ROWS_MIN);
    e = open_after_edge(t, o, w, &c);
    if (e == OK)
        w->read_rows = clamp_u64(w->read_rows * READ_GROWTH, READ_ROWS_MIN, READ_ROWS_MAX);
    for (; e == OK && c.name.size <= SCORE_WINDOW_NAME_MAX; e = txn_cursor_next(&c)) {
        score_window_append(w, (struct score_position){c.score, c.name});
        read += 1 + c.name.size / READ_ROW_BYTES;
        if (read >= w->read_rows || !bounds_may_keep(t, sizeof *w->rows + c.name.size) || !may_grow(t, o, w))
            break;
    }
    w->is_blocked = e == OK && c.name.size > SCORE_WINDOW_NAME_MAX;
    w->is_whole = e == ERR_NOT_FOUND;
    txn_cursor_close(&c);
    charge(t, o, w, bytes_before);
    return w->is_whole || (w->count > count_before && e != ERR_BUSY) ? OK : e;
}

enum err txn_scores_keep_end(struct txn *t, struct obj *o, double score, struct slice member, bool high, uint64_t rows)
{
    const struct score_position end = {score, member};
    struct score_window *w = window_of(o, high);
    size_t bytes_before;

    if (txn_has_order(o))
        return OK;
    if (w == NULL)
        w = window_make(t, o, high, end, high);
    bytes_before = w->bytes;
    score_window_note_end(w, end);
    charge(t, o, w, bytes_before);
    return w->count < rows ? grow(t, o, w) : OK;
}

void windows_watch(struct txn_cursor *c, struct obj *o, double score, struct slice member)
{
    c->o = o;
    if (member.size != 0 && member.size != SIZE_MAX) /* the name is borrowed only until the walk is open */
        return;
    c->may_get_window = true;
    c->from_score = score;
    c->last = member;
}

void windows_note_step(struct txn_cursor *c)
{
    order_note_read(c->o, 1);
    if (!c->may_get_window || !cursor_has_passed_deleted(c->iterator, DELETED_MANY))
        return;
    (void)inner_make(c->txn, c->o, (struct score_position){c->from_score, c->last}, c->reverse);
    c->may_get_window = false;
}

/* ---- Changes ---- */

static void leave_room(struct elements *e)
{
    struct score_window *const *all = e->windows->all;
    size_t oldest = SCORE_WINDOW_ENDS;

    for (size_t i = SCORE_WINDOW_ENDS; i < SCORE_WINDOWS_MAX; i++) {
        if (all[i] == NULL)
            return;
        if (all[i]->used_at < all[oldest]->used_at)
            oldest = i;
    }
    elements_window_drop(e, oldest);
}

void windows_follow(struct txn *t, struct obj *o, struct slice name, const double *old_score, const double *new_score)
{
    struct elements *e = obj_elements(o);

    if (e->windows == NULL)
        return;
    leave_room(e);
    for (size_t i = 0; i < SCORE_WINDOWS_MAX; i++) {
        struct score_window *w = e->windows->all[i];
        size_t bytes_before;
        bool follows;

        if (w == NULL)
            continue;
        bytes_before = w->bytes;
        follows = (old_score == NULL || score_window_remove(w, (struct score_position){*old_score, name})) &&
                  (new_score == NULL || score_window_insert(w, (struct score_position){*new_score, name}, obj_count(o)));
        e->bytes += w->bytes - bytes_before;
        if (!follows || e->order != NULL || (w->bytes > bytes_before && !bounds_may_keep(t, w->bytes - bytes_before)))
            elements_window_drop(e, i);
    }
}

/* ---- Ranks ---- */

/* Whether the window has all rows from its start to p. A descending one counts the row at p among them. */
static bool can_count(const struct score_window *w, struct score_position p)
{
    return w != NULL && (w->descends ? score_window_covers(w, p) : score_window_reaches(w, p));
}

enum err windows_rank(struct obj *o, double score, struct slice member, uint64_t *below)
{
    const struct score_position p = {score, member};

    for (size_t i = 0; i < SCORE_WINDOWS_MAX; i++) {
        struct score_window *w = window_of(o, i);
        uint64_t before;

        if (!can_count(w, p) || !w->has_rank)
            continue;
        note_use(o, w);
        before = w->rank + score_window_count_before(w, p, w->descends);
        *below = w->descends ? obj_count(o) - before : before;
        return OK;
    }
    return ERR_NOT_FOUND;
}

enum err windows_note_rank(struct txn *t, struct obj *o, double score, struct slice member, struct found_rank found)
{
    const struct score_position p = {score, member};
    struct score_window *w = NULL;

    for (size_t i = SCORE_WINDOW_ENDS; i < SCORE_WINDOWS_MAX && w == NULL; i++)
        if (can_count(window_of(o, i), p))
            w = window_of(o, i);
    if (w == NULL && found.deleted_rows > DELETED_MANY)
        w = inner_make(t, o, p, false);
    if (w == NULL)
        return OK;
    w->rank = (w->descends ? obj_count(o) - found.below : found.below) - score_window_count_before(w, p, w->descends);
    w->has_rank = true;
    return w->count == 0 ? grow(t, o, w) : OK;
}

/* ---- Walks ---- */

/* c->index is the number of the window's rows before the place of the walk. Only a window at an end is walked against its direction. */
static enum err begin(struct txn *t, struct obj *o, size_t window, size_t index, bool reverse, struct txn_cursor *c)
{
    struct score_window *w = obj_elements(o)->windows->all[window];

    note_use(o, w);
    *c = (struct txn_cursor){
        .txn = t, .o = o, .kind = WALK_WINDOW, .reverse = reverse, .window = window, .index = index, .version = w->version};
    return OK;
}

enum err windows_walk(struct txn *t, struct obj *o, double score, struct slice member, bool reverse, struct txn_cursor *c)
{
    const struct score_position from = {score, member};

    for (size_t i = 0; i < SCORE_WINDOWS_MAX; i++) {
        const struct score_window *w = window_of(o, i);

        if (w != NULL && (w->descends == reverse ? score_window_reaches(w, from) : !w->is_inner && score_window_covers(w, from)))
            return begin(t, o, i, score_window_count_before(w, from, w->descends != reverse), reverse, c);
    }
    return ERR_NOT_FOUND;
}

enum err windows_walk_at(struct txn *t, struct obj *o, uint64_t rank, bool reverse, struct txn_cursor *c)
{
    for (size_t high = 0; high < SCORE_WINDOW_ENDS; high++) {
        const struct score_window *w = window_of(o, high);
        uint64_t index = high ? obj_count(o) - 1 - rank : rank;

        if (w != NULL && index < w->count)
            return begin(t, o, high, index + (reverse != w->descends), reverse, c);
    }
    return ERR_NOT_FOUND;
}

static enum err go_on_in_store(struct txn_cursor *c, const struct score_window *w)
{
    struct txn_cursor stored;

    order_note_read(c->o, ORDER_QUERY_ROWS);
    TRY(open_after_edge(c->txn, c->o, w, &stored));
    stored.o = c->o;
    *c = stored;
    return OK;
}

enum err windows_walk_next(struct txn_cursor *c)
{
    struct score_window *w = window_of(c->o, c->window);
    struct score_position row;

    if (w == NULL || w->version != c->version)
        return err_set(ERR_CORRUPT, "a collection was changed under a walk");
    if (c->reverse != w->descends) {
        if (c->index == 0)
            return ERR_NOT_FOUND;
        row = w->rows[--c->index];
    } else {
        if (c->index == w->count)
            TRY(grow(c->txn, c->o, w));
        if (c->index == w->count)
            return w->is_whole ? ERR_NOT_FOUND : go_on_in_store(c, w);
        row = w->rows[c->index++];
    }
    c->name = row.name;
    c->score = row.score;
    return OK;
}
