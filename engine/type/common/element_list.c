/*
 * element_list.c - lists of elements, and their sort.
 *
 * A list in memory is sorted by moving its places only. That would read a spooled list at random, so such a list is rewritten instead: runs
 * that fit into memory are sorted one by one, and then merged, MERGE_RUNS at a time. Every pass reads and writes in order.
 */
#include "engine/type/common/element_list.h"

#include "base/spool.h"
#include "engine/set/txn/permit.h"

#include <stdlib.h>

enum { RUN_BYTES = 3 << 20, RUN_ELEMENTS = 1 << 15, MERGE_RUNS = 32 };

void element_list_free(struct element_list *l)
{
    buf_free(&l->places);
    buf_free(&l->bytes);
    l->count = 0;
}

static void place_add(struct element_list *l, struct element_place place)
{
    l->places.size = l->count++ * sizeof place;
    buf_append(&l->places, &place, sizeof place);
}

void element_list_add(struct element_list *l, struct slice name, struct slice value)
{
    place_add(l, (struct element_place){l->bytes.size, (uint32_t)name.size, (uint32_t)value.size});
    (void)buf_reserve(&l->bytes, name.size + value.size + 1); /* so that the bytes of empty elements are not NULL */
    buf_append_slice(&l->bytes, name);
    buf_append_slice(&l->bytes, value);
}

void element_list_again(struct element_list *l, size_t i)
{
    place_add(l, element_list_places(l)[i]);
}

void element_list_swap(struct element_list *l, size_t a, size_t b)
{
    struct element_place *places = element_list_places(l), place = places[a];

    places[a] = places[b];
    places[b] = place;
}

enum err element_list_check(struct txn *t, const struct element_list *l)
{
    if (!l->places.starved && !l->bytes.starved)
        return txn_permit(t, l->places.size + l->bytes.size);
    return err_set(ERR_INVALID, "the result is too large for the memory, and it cannot be spooled to disk");
}

/* ---- Sorting in memory ---- */

struct sorting {
    element_order *order;
    const void *context;
    const uint8_t *bytes;
};

static struct element_pair pair_at(const uint8_t *bytes, const struct element_place *place)
{
    return (struct element_pair){slice_of(bytes + place->at, place->name_size),
                                 slice_of(bytes + place->at + place->name_size, place->value_size)};
}

/* Bytes are appended, so their offset tells which element was added first. */
static int by_order(const void *a, const void *b, void *sorting)
{
    const struct sorting *s = sorting;
    const struct element_place *x = a, *y = b;
    const struct element_pair first = pair_at(s->bytes, x), second = pair_at(s->bytes, y);
    int order = s->order(&first, &second, s->context);

    return order != 0 ? order : (x->at > y->at) - (x->at < y->at);
}

static void sort_places(struct element_list *l, struct sorting *s)
{
    s->bytes = l->bytes.data;
    if (l->count > 1)
        qsort_r(l->places.data, l->count, sizeof(struct element_place), by_order, s);
}

/* ---- The external sort ---- */

static void add_from(struct element_list *to, const struct element_list *from, size_t i)
{
    element_list_add(to, element_list_name(from, i), element_list_value(from, i));
}

static void replace(struct element_list *l, struct element_list *take_new)
{
    element_list_free(l);
    *l = *take_new;
}

/* Rewrites the list as sorted runs. ends (size_t): the index after each. */
static void sort_runs(struct element_list *l, struct sorting *s, struct buf *ends)
{
    struct element_list run = {0}, out = {0};

    (void)buf_reserve_resident(&run.bytes, RUN_BYTES);
    for (size_t i = 0; i < l->count;) {
        run.count = run.bytes.size = 0;
        while (i < l->count && run.count < RUN_ELEMENTS && run.bytes.size < RUN_BYTES)
            add_from(&run, l, i++);
        sort_places(&run, s);
        for (size_t k = 0; k < run.count; k++)
            add_from(&out, &run, k);
        buf_append(ends, &i, sizeof i);
    }
    element_list_free(&run);
    replace(l, &out);
}

struct run {
    struct element_place head;
    size_t next, end;
};

/* runs[0 .. count - 1] is a heap by their heads, except for the one at `at`. */
static void sift(struct run *runs, size_t count, size_t at, struct sorting *s)
{
    struct run moved = runs[at];

    for (size_t child = 2 * at + 1; child < count; at = child, child = 2 * at + 1) {
        if (child + 1 < count && by_order(&runs[child + 1].head, &runs[child].head, s) < 0)
            child++;
        if (by_order(&moved.head, &runs[child].head, s) <= 0)
            break;
        runs[at] = runs[child];
    }
    runs[at] = moved;
}

/* Appends the merged elements of `count` runs, of which the first begins where `out` ends. */
static void merge(const struct element_list *l, const size_t *ends, size_t count, struct sorting *s, struct element_list *out)
{
    const struct element_place *places = element_list_places(l);
    struct run runs[MERGE_RUNS];

    s->bytes = l->bytes.data;
    for (size_t i = 0, begin = out->count; i < count; begin = ends[i++])
        runs[i] = (struct run){places[begin], begin + 1, ends[i]};
    for (size_t i = count / 2; i-- > 0;)
        sift(runs, count, i, s);
    while (count > 0) {
        const struct element_pair first = pair_at(s->bytes, &runs[0].head);

        element_list_add(out, first.name, first.value);
        if (runs[0].next < runs[0].end)
            runs[0].head = places[runs[0].next++];
        else
            runs[0] = runs[--count];
        sift(runs, count, 0, s);
    }
}

static void sort_spooled(struct element_list *l, struct sorting *s)
{
    struct buf run_ends = {0};
    size_t *ends, runs;

    sort_runs(l, s, &run_ends);
    ends = (size_t *)(void *)run_ends.data;
    runs = run_ends.size / sizeof *ends;
    while (runs > 1) {
        struct element_list out = {0};
        size_t merged = 0;

        for (size_t i = 0; i < runs; i += MERGE_RUNS) {
            merge(l, ends + i, runs - i < MERGE_RUNS ? runs - i : MERGE_RUNS, s, &out);
            ends[merged++] = out.count;
        }
        replace(l, &out);
        runs = merged;
    }
    buf_free(&run_ends);
}

void element_list_sort(struct element_list *l, element_order *order, const void *context)
{
    struct sorting s = {.order = order, .context = context};

    if (element_list_is_spooled(l) && spool_disk_has(l->places.size + l->bytes.size)) /* without room for a copy it is slow, but works */
        sort_spooled(l, &s);
    else
        sort_places(l, &s);
}
