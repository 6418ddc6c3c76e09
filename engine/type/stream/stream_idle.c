/*
 * stream_idle.c - reads the pending entries in windows, and sorts the idle entries of each window by delivery time.
 */
#include "engine/type/stream/stream_idle.h"

#include "engine/set/txn/work_budget.h"
#include "engine/type/common/element_list.h"

enum { NOTED_GROUPS = 32, NOTED_PENDING_MIN = 256 };

/* The notes of a stream are NOTED_GROUPS of these. Groups whose numbers leave the same remainder displace each other. */
struct oldest_delivery {
    uint32_t group;
    msec_t ms; /* nothing that the group could claim was delivered earlier; 0: not known */
};

static struct oldest_delivery *oldest_of(const struct obj *o, const struct stream_group *g)
{
    struct oldest_delivery *notes = txn_notes(o);

    return notes != NULL && notes[g->number % NOTED_GROUPS].group == g->number ? &notes[g->number % NOTED_GROUPS] : NULL;
}

static void oldest_note(struct txn *t, struct obj *o, const struct stream_group *g, msec_t delivered_ms)
{
    struct oldest_delivery *notes = txn_notes_make(t, o, NOTED_GROUPS * sizeof *notes);

    notes[g->number % NOTED_GROUPS] = (struct oldest_delivery){g->number, delivered_ms};
}

void stream_idle_note_delivery(const struct obj *o, const struct stream_group *g, msec_t delivered_ms)
{
    struct oldest_delivery *oldest = oldest_of(o, g);

    if (oldest != NULL && delivered_ms < oldest->ms)
        oldest->ms = delivered_ms;
}

void stream_idle_forget(const struct obj *o)
{
    if (txn_notes(o) != NULL)
        memset(txn_notes(o), 0, NOTED_GROUPS * sizeof(struct oldest_delivery));
}

/* When an entry can become idle at the earliest, if that is known and has not come yet; otherwise 0. */
static msec_t none_idle_until(const struct txn *t, const struct oldest_delivery *oldest, int64_t idle_min_ms)
{
    msec_t until_ms;

    if (oldest == NULL || oldest->ms <= 0 || idle_min_ms <= 0 || __builtin_add_overflow(oldest->ms, idle_min_ms, &until_ms))
        return 0;
    return until_ms > txn_now(t) ? until_ms : 0;
}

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
        s->may_reappear |= e == ERR_NOT_FOUND && stream_id_compare(id, stream_head_get(o).last) > 0;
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
    search->may_reappear = false;
    if (g->row.pending == 0)
        return OK;
    if ((search->next_ms = none_idle_until(t, oldest_of(o, g), search->idle_min_ms)) != 0)
        return OK;
    TRY(work_check(t, WORK_ROW, g->row.pending));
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
    if (e == OK && search->ids->size == 0 && search->next_ms != 0 && !search->may_reappear && g->row.pending >= NOTED_PENDING_MIN)
        oldest_note(t, o, g, search->next_ms - search->idle_min_ms);
    return e;
}
