/*
 * stream_idle.c - reads the pending entries in windows, and sorts the idle entries of each window by delivery time.
 */
#include "engine/type/stream_idle.h"

#include <stdlib.h>

struct candidate {
    struct stream_id id;
    struct stream_pending_row row;
};

static int older(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;

    if (a->row.delivered_ms != b->row.delivered_ms)
        return a->row.delivered_ms < b->row.delivered_ms ? -1 : 1;
    return stream_id_compare(a->id, b->id);
}

static uint64_t still_wanted(const struct stream_idle_search *s)
{
    return s->count == 0 ? UINT64_MAX : s->count - s->ids->size / sizeof(struct stream_id);
}

/* Appends the idle entries of the next window to `window`. ERR_NOT_FOUND: the list has ended. */
static enum err read_window(struct txn *t, struct stream_pending_walk *w, struct stream_idle_search *s, struct buf *window)
{
    for (uint64_t read = 0; read < STREAM_IDLE_WINDOW || window->size / sizeof(struct candidate) < still_wanted(s); read++) {
        msec_t idle_at_ms;

        TRY(stream_pending_next(w));
        if (stream_pending_is_idle(&w->row, txn_now(t), s->idle_min_ms))
            buf_append(window, &(struct candidate){w->id, w->row}, sizeof(struct candidate));
        else if (!__builtin_add_overflow(w->row.delivered_ms, s->idle_min_ms, &idle_at_ms) && (s->next_ms == 0 || idle_at_ms < s->next_ms))
            s->next_ms = idle_at_ms;
    }
    return OK;
}

static enum err take_oldest(struct txn *t, struct obj *o, struct stream_idle_search *s, struct buf *window)
{
    struct candidate *list = (struct candidate *)(void *)window->data;
    size_t count = window->size / sizeof *list;

    if (list == NULL)
        return OK;
    qsort(list, count, sizeof *list, older);
    for (size_t i = 0; i < count && still_wanted(s) > 0; i++) {
        struct slice run;
        enum err e = stream_get(t, o, list[i].id, &run);

        if (e == ERR_NOT_FOUND)
            continue;
        TRY(e);
        buf_append(s->ids, &list[i].id, sizeof list[i].id);
        buf_append(s->rows, &list[i].row, sizeof list[i].row);
    }
    return OK;
}

enum err stream_idle_find(struct txn *t, struct obj *o, const struct stream_group *g, struct stream_idle_search *search)
{
    struct stream_pending_walk w;
    struct buf window = {0};
    enum err e = OK;

    search->next_ms = 0;
    if (g->row.pending == 0)
        return OK;
    if (g->row.pending > STREAM_IDLE_WINDOW && !txn_may_wait(t))
        return ERR_COLD;
    TRY(stream_pending_begin(t, o, g, NULL, (struct stream_id){0}, false, &w));
    for (bool ended = false; e == OK && !ended && still_wanted(search) > 0;) {
        buf_clear(&window);
        e = read_window(t, &w, search, &window);
        ended = e == ERR_NOT_FOUND;
        if (e == OK || ended)
            e = take_oldest(t, o, search, &window);
    }
    stream_pending_end(&w);
    buf_free(&window);
    return e;
}
