/*
 * elements_trim.c - clean elements leave memory, all at once or in a pass of the eviction hand (sweep.c).
 *
 * (1) A pass looks at each element about once. It is made in short steps, because the slot is locked during each.
 * (2) A pass keeps the regions that it began with, or no page would become empty.
 * (3) Eviction by region takes all of a small, complete collection or nothing. If one element were missing, the next command that reads
 *     all of them would need the store anyway, and the others would only take up memory.
 */
#include "engine/set/object/elements.h"

#include "engine/set/object/region.h"
#include "engine/set/object/score_window.h"

enum {
    STEP_SEGMENTS = 16,
    SMALL_BYTES = 64 << 10,
    STEP_ROWS = 2048, /* of a stream: about as many elements */
};

bool element_is_given_up(const struct elements *e, struct element *el, enum elements_victims victims)
{
    if (victims == VICTIMS_OF_PASS && e->pass.choice != BY_CLOCK)
        return region_is_chosen(el, e->pass.choice) && el->generation <= e->landed;
    if (victims == VICTIMS_OF_PASS && el->referenced) {
        el->referenced = 0;
        return false;
    }
    return el->generation <= e->landed;
}

static void trim_segment(struct elements *e, const struct segment *s, enum elements_victims victims)
{
    for (uint32_t i = 0; i < s->capacity;) {
        struct element *el = element_of_cell(s->cells[i]);

        if (el != NULL && element_is_given_up(e, el, victims)) {
            e->complete = e->complete && el->tomb;
            e->fetched_below = el->tomb ? e->fetched_below : 0;
            elements_forget(e, el); /* may move another into this cell */
        } else {
            i++;
        }
    }
}

static void trim_windows(struct elements *e, enum elements_victims victims)
{
    for (size_t i = 0; e->windows != NULL && i < SCORE_WINDOWS_MAX; i++) {
        if (victims == VICTIMS_OF_PASS && e->windows->all[i] != NULL && e->windows->all[i]->was_used)
            e->windows->all[i]->was_used = false;
        else
            elements_window_drop(e, i);
    }
}

void elements_trim_all(struct elements *e)
{
    if (e->ordered) {
        e->order_hand = 0;
        (void)ordered_trim(e, VICTIMS_ALL, e->order->count, SIZE_MAX);
        return;
    }
    elements_order_drop(e);
    trim_windows(e, VICTIMS_ALL);
    for (uint32_t i = 0; i < e->segment_count; i++) {
        trim_segment(e, &e->segments[i], VICTIMS_ALL);
        elements_shrink(e, &e->segments[i]);
    }
}

/* Returns how many segments it has passed. */
static uint64_t trim_next_segments(struct elements *e, uint64_t most, size_t enough)
{
    size_t before = e->bytes;
    uint64_t passed = 0;

    for (; passed < most && before - e->bytes < enough; passed++) {
        e->hand = e->hand + 1 < e->segment_count ? e->hand + 1 : 0;
        trim_segment(e, &e->segments[e->hand], VICTIMS_OF_PASS);
        elements_shrink(e, &e->segments[e->hand]);
    }
    return passed;
}

/* Whether the order of a sorted set saves its members from this pass. If not, the order is gone. */
static bool order_keeps_members(struct elements *e, size_t order_max)
{
    if (e->ordered || e->order == NULL)
        return false;
    if (e->order_used && e->bytes <= order_max) {
        e->order_used = false;
        return true;
    }
    elements_order_drop(e);
    return false;
}

static bool has_victim(const struct elements *e)
{
    for (const struct segment *s = e->segments; s < e->segments + e->segment_count; s++)
        for (uint32_t i = 0; i < s->capacity; i++)
            if (s->cells[i] != 0 && element_is_given_up(e, element_of_cell(s->cells[i]), VICTIMS_OF_PASS))
                return true;
    return false;
}

bool elements_trim_step(struct elements *e, uint64_t choice, size_t enough, size_t order_max)
{
    struct elements_pass *pass = &e->pass;
    uint64_t most = e->ordered ? STEP_ROWS : STEP_SEGMENTS, passed;

    if (pass->left == 0 || (pass->choice == BY_CLOCK) != (choice == BY_CLOCK)) {
        pass->choice = choice;
        pass->left = e->ordered ? e->order->count : e->segment_count;
        if (choice == BY_CLOCK)
            trim_windows(e, VICTIMS_OF_PASS);
        else if (region_is_chosen(e->windows, choice)) /* these passes are too frequent to tell which windows are unused */
            trim_windows(e, VICTIMS_ALL);
    }
    if (choice != BY_CLOCK && e->complete && !e->ordered && e->bytes <= SMALL_BYTES) {
        if (has_victim(e))
            elements_trim_all(e);
        pass->left = 0;
        return true;
    }
    if (order_keeps_members(e, order_max))
        pass->left = 0;
    if (most > pass->left)
        most = pass->left;
    passed = e->ordered ? ordered_trim(e, VICTIMS_OF_PASS, most, enough) : trim_next_segments(e, most, enough);
    pass->left = passed > 0 ? pass->left - passed : 0; /* a stream may have lost all its rows meanwhile */
    return pass->left == 0;
}
