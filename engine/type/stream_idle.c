/*
 * stream_idle.c - reads the pending entries in windows, and sorts the idle entries of each window by delivery time.
 */
#include "engine/type/stream_idle.h"

#include "engine/type/element_list.h"

/* A window is a list with a struct stream_id as each name, and its struct stream_pending_row as the value. It is filled in ID order. */
static int older(const struct element_pair *a, const struct element_pair *b, const void *unused)
{
    struct stream_pending_row left, right;

    (void)unused;
    memcpy(&left, a->value.data, sizeof left);
    memcpy(&right, b->value.data, sizeof right);
    return (left.delivered_ms > right.delivered_ms) - (left.delivered_ms < right.delivered_ms);
}

static uint64_t still_wanted(const struct stream_idle_search *s)
{
    return s->count == 0 ? UINT64_MAX : s->count - s->ids->size / sizeof(struct stream_id);
}

/* Appends the idle entries of the next window to `window`. ERR_NOT_FOUND: the list has ended. */
static enum err read_window(struct txn *t, struct stream_pending_walk *w, struct stream_idle_search *s, struct element_list *window)
{
    for (uint64_t read = 0; read < STREAM_IDLE_WINDOW || window->count < still_wanted(s); read++) {
        msec_t idle_at_ms;

        TRY(stream_pending_next(w));
        if (stream_pending_is_idle(&w->row, txn_now(t), s->idle_min_ms))
            element_list_add(window, slice_of(&w->id, sizeof w->id), slice_of(&w->row, sizeof w->row));
        else if (!__builtin_add_overflow(w->row.delivered_ms, s->idle_min_ms, &idle_at_ms) && (s->next_ms == 0 || idle_at_ms < s->next_ms))
            s->next_ms = idle_at_ms;
    }
    return OK;
}

static enum err take_oldest(struct txn *t, struct obj *o, struct stream_idle_search *s, struct element_list *window)
{
    TRY(element_list_check(t, window));
    element_list_sort(window, older, NULL);
    for (size_t i = 0; i < window->count && still_wanted(s) > 0; i++) {
        struct stream_id id;
        struct slice run;
        enum err e;

        memcpy(&id, element_list_name(window, i).data, sizeof id);
        e = stream_get(t, o, id, &run);
        if (e == ERR_NOT_FOUND)
            continue;
        TRY(e);
        buf_append(s->ids, &id, sizeof id);
        buf_append_slice(s->rows, element_list_value(window, i));
    }
    return OK;
}

enum err stream_idle_find(struct txn *t, struct obj *o, const struct stream_group *g, struct stream_idle_search *search)
{
    struct stream_pending_walk w;
    enum err e = OK;

    search->next_ms = 0;
    if (g->row.pending == 0)
        return OK;
    if (g->row.pending > STREAM_IDLE_WINDOW && !txn_may_wait(t))
        return ERR_COLD;
    TRY(stream_pending_begin(t, o, g, NULL, (struct stream_id){0}, false, &w));
    for (bool ended = false; e == OK && !ended && still_wanted(search) > 0;) {
        struct element_list window = {0};

        e = read_window(t, &w, search, &window);
        ended = e == ERR_NOT_FOUND;
        if (e == OK || ended)
            e = take_oldest(t, o, search, &window);
        element_list_free(&window);
    }
    stream_pending_end(&w);
    return e;
}
