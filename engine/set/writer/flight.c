/*
 * flight.c - collects rows and brings them into key order.
 *
 * Rows of elements are ordered by numbers, not by their keys: an element's row by its hash and the beginning of its name
 * (or its index), a row by score by the sortable score; a radix sort over 16 bytes each. Sorting the keys themselves was
 * a third of the writer's time (perf, HSET on one hash).
 */
#include "engine/set/writer/flight.h"

#include "base/alloc.h"
#include "base/prefetch.h"
#include "base/spool.h"
#include "engine/key/row.h"
#include "engine/set/writer/rank_tree.h"

#include <stdlib.h>

enum {
    ITEMS_MIN = 1024, /* of each array */
    SORT_KEPT_MAX = 1 << 18,
    ROWS_KEPT_MAX = 1 << 17,
    AHEAD = 8,         /* rows that are prefetched */
    AHEAD_BYTES = 512, /* of each; the processor fetches the rest of a long one by itself */
};

struct flight *flight_new(void)
{
    struct flight *f = xcalloc(1, sizeof *f);

    f->batch = batch_new();
    return f;
}

void flight_rest(struct flight *f)
{
    buf_free(&f->arena);
    buf_free(&f->key);
    buf_free(&f->record);
    buf_free(&f->garbage);
    free(f->rows);
    free(f->objects);
    free(f->elements);
    free(f->sort);
    *f = (struct flight){.batch = f->batch};
}

void flight_reserve(struct flight *f, size_t bytes)
{
    if (bytes == 0 || f->arena.size > 0 || (f->arena.capacity >= bytes && f->arena.capacity <= 2 * bytes))
        return;
    buf_renew_resident(&f->arena, bytes + bytes / 8); /* a piece ends a little after its limit */
}

void flight_free(struct flight *f)
{
    if (f == NULL)
        return;
    flight_rest(f);
    batch_free(f->batch);
    free(f);
}

void flight_clear(struct flight *f)
{
    if (f->elements_count > 0 && f->row_capacity > ROWS_KEPT_MAX) { /* the budget counts them only until the elements have landed */
        free(f->rows);
        f->rows = NULL;
        f->row_capacity = 0;
    }
    f->object_count = f->row_count = f->elements_count = f->elements_rowed = 0;
    if (f->arena.place != BUF_PLAIN)
        buf_free(&f->arena);
    f->arena.size = 0;
    buf_reset(&f->record);
    f->bytes = 0;
    f->last = 0;
    f->unordered = false;
    if (f->sort_capacity > SORT_KEPT_MAX) {
        free(f->sort);
        f->sort = NULL;
        f->sort_capacity = 0;
    }
}

/* ---- Slot locked ---- */

void flight_add_copy(struct flight *f, struct slice key, struct slice value, bool tomb)
{
    uint32_t order;

    memcpy(&order, key.data + sizeof(slot_t), sizeof order);
    ALLOC_GROW(f->rows, f->row_count, f->row_capacity, ITEMS_MIN);
    f->rows[f->row_count++] = (struct flight_row){.key_at = f->arena.size, .key_size = (uint32_t)key.size,
                                                  .value_size = (uint32_t)value.size, .order = __builtin_bswap32(order), .tomb = tomb};
    if (value.size < SPOOL_LARGE_BYTES || value.size <= f->arena.capacity) /* a row that is longer than a whole piece may be spooled */
        (void)buf_reserve_resident(&f->arena, key.size + value.size);
    buf_append_slice(&f->arena, key);
    buf_append_slice(&f->arena, value);
    f->bytes += key.size + value.size;
}

void flight_add_row(struct flight *f, bool tomb)
{
    flight_add_copy(f, buf_slice(&f->key), buf_slice(&f->record), tomb);
}

void flight_add_record(struct flight *f, const struct obj *o)
{
    bool tomb = (o->state & STATE_TOMB) != 0;

    row_key(&f->key, o->slot, o->hash, obj_key(o));
    buf_clear(&f->record);
    if (!tomb)
        record_of(o, &f->record);
    flight_add_row(f, tomb);
    if (!tomb && obj_due_ms(o) != 0) {
        row_expiry(&f->key, o->slot, obj_due_ms(o), obj_key(o));
        buf_clear(&f->record);
        flight_add_row(f, false);
    }
}

void flight_add_object(struct flight *f, struct obj *o, slot_t slot)
{
    struct elements *e = obj_elements(o);
    struct elements_flight *flight;

    ALLOC_GROW(f->objects, f->object_count, f->object_capacity, ITEMS_MIN);
    f->objects[f->object_count++] = (struct flown){o, obj_due_ms(o), slot};
    if (e == NULL || e->change_count == 0)
        return;
    ALLOC_GROW(f->elements, f->elements_count, f->elements_capacity, ITEMS_MIN);
    flight = &f->elements[f->elements_count++];
    *flight = (struct elements_flight){.slot = slot, .type = o->type, .id = obj_big_get(o).id, .members = obj_count(o)};
    f->unordered |= row_id_is_moved(flight->id);
    f->bytes += elements_dirty_memory(e);
    elements_take(e, flight);
}

/* ---- Order ---- */

static int by_id(const void *a, const void *b)
{
    const struct elements_flight *x = a, *y = b;

    return (x->id > y->id) - (x->id < y->id);
}

static int by_key(const void *a, const void *b, void *flight)
{
    const struct flight *f = flight;
    const struct flight_row *x = a, *y = b;

    if (x->order != y->order)
        return x->order < y->order ? -1 : 1;
    return slice_compare(slice_of(f->arena.data + x->key_at, x->key_size),
                         slice_of(f->arena.data + y->key_at, y->key_size));
}

static int by_name(const void *a, const void *b)
{
    const struct rank_change *x = a, *y = b;

    return slice_compare(element_name(rank_change_element(x)), element_name(rank_change_element(y)));
}

/* By `score`, which for rows E is number_of, least significant byte first; what has equal numbers by name. `spare` has room for as many. */
static void sort(struct rank_change *items, struct rank_change *spare, size_t count)
{
    struct rank_change *from = items, *to = spare;
    size_t (*counts)[256] = xcalloc(8, sizeof *counts);

    for (size_t i = 0; i < count; i++)
        for (int digit = 0; digit < 8; digit++)
            counts[digit][items[i].score >> 8 * digit & 255]++;
    for (int digit = 0; digit < 8; digit++) {
        size_t *places = counts[digit], sum = 0;

        if (places[items[0].score >> 8 * digit & 255] == count)
            continue; /* all alike */
        for (int i = 0; i < 256; i++) {
            size_t n = places[i];

            places[i] = sum;
            sum += n;
        }
        for (size_t i = 0; i < count; i++)
            to[places[from[i].score >> 8 * digit & 255]++] = from[i];
        from = to;
        to = from == items ? spare : items;
    }
    if (from != items)
        memcpy(items, from, count * sizeof *items);
    free(counts);
    for (size_t i = 0, end; i < count; i = end) {
        for (end = i + 1; end < count && items[end].score == items[i].score; end++)
            continue;
        if (end > i + 1)
            qsort(items + i, end - i, sizeof *items, by_name);
    }
}

static void sort_reserve(struct flight *f, size_t count)
{
    if (count > f->sort_capacity) {
        free(f->sort);
        f->sort = xmalloc(count * sizeof *f->sort);
        f->sort_capacity = count;
    }
}

/* ---- Rows of elements ---- */

/* Room for one row of each element from `first` on, and for a second of each member of a sorted set. Growing would copy the rows. */
static void rows_reserve(struct flight *f, size_t first)
{
    size_t count = f->row_count;

    for (size_t i = first; i < f->elements_count; i++)
        count += f->elements[i].count * (obj_rows(f->elements[i].type) == OBJ_ROWS_SCORED ? 2 : 1);
    if (count <= 2 * f->row_capacity)
        return;
    f->row_capacity = count + count / 2; /* for old scores and rank counts; pages that stay unused take no memory */
    f->rows = xrealloc(f->rows, f->row_capacity * sizeof *f->rows);
}

static uint64_t number_of(const struct elements_flight *flight, const struct element *el)
{
    struct slice name = element_name(el);
    uint64_t number = 0;

    if (obj_rows_are_numbered(flight->type))
        return elements_index_of(name);
    if (obj_rows(flight->type) == OBJ_ROWS_ORDERED)
        return ordered_number(name);
    for (size_t i = 0; i < 4; i++)
        number = number << 8 | (i < name.size ? name.data[i] : 0);
    return (uint64_t)el->hash << 32 | number;
}

static void add_sorted(struct flight *f, size_t elements, size_t count, bool scores)
{
    if (count == 0)
        return;
    sort(f->sort, f->sort + count, count);
    for (size_t i = 0; i < count; i++) {
        bool old = rank_change_goes(&f->sort[i]);

        ALLOC_GROW(f->rows, f->row_count, f->row_capacity, ITEMS_MIN);
        f->rows[f->row_count++] =
            (struct flight_row){.element = rank_change_element(&f->sort[i]),
                                .elements = (uint32_t)elements, .of_element = true,
                                .which = scores ? old ? ELEMENT_OLD_SCORE : ELEMENT_SCORE : ELEMENT_ITSELF};
    }
}

static void add_elements(struct flight *f, size_t elements)
{
    struct elements_flight *flight = &f->elements[elements];

    sort_reserve(f, flight->count * 2);
    for (size_t i = 0; i < flight->count; i++) {
        struct element *el = flight->list[i];

        f->sort[i] = rank_change_of(number_of(flight, el), el, false);
        if (el->tomb) {
            ALLOC_GROW(flight->tombs, flight->tomb_count, flight->tomb_capacity, ITEMS_MIN);
            flight->tombs[flight->tomb_count++] = el;
        }
    }
    add_sorted(f, elements, flight->count, false);
}

/* Adds the rows S of one object, and appends its rows T to `ranks`. */
static void add_scores(struct set *s, struct flight *f, size_t elements, struct buf *ranks)
{
    struct elements_flight *flight = &f->elements[elements];
    const struct rank_tree tree = {s->store, set_family(s, f->space), flight->slot, flight->id, STORE_DISK};
    size_t count = 0;

    if (obj_rows(flight->type) != OBJ_ROWS_SCORED)
        return;
    sort_reserve(f, flight->count * 4);
    for (size_t i = 0; i < flight->count; i++) {
        struct element *el = flight->list[i];
        double score;

        if (element_score(el, ELEMENT_OLD_SCORE, &score))
            f->sort[count++] = rank_change_of(row_sortable(score), el, true);
        if (element_score(el, ELEMENT_SCORE, &score))
            f->sort[count++] = rank_change_of(row_sortable(score), el, false);
    }
    add_sorted(f, elements, count, true);
    if (flight->type == OBJ_ZSET)
        rank_tree_change(&tree, f->sort, count, flight->members, ranks);
}

static void add_all_scores(struct set *s, struct flight *f, size_t first)
{
    struct buf ranks = {0};

    for (size_t i = first; i < f->elements_count; i++)
        add_scores(s, f, i, &ranks);
    for (struct slice rows = buf_slice(&ranks), key, value; rank_rows_next(&rows, &key, &value);)
        flight_add_copy(f, key, value, value.size == 0);
    buf_free(&ranks);
}

void flight_finish(struct set *s, struct flight *f, size_t first)
{
    size_t small = f->row_count - first, from = f->elements_rowed, before = 0;
    struct flight_row *copies;

    if (small > 1)
        qsort_r(f->rows + first, small, sizeof *f->rows, by_key, f);
    if (from == f->elements_count)
        return;
    /* In a slot: rows E of elements, G and K of the small ones, S by score, T of rank counts, X of the small ones. */
    static_assert(ROW_ELEMENT < ROW_GARBAGE && ROW_GARBAGE < ROW_KEY && ROW_KEY < ROW_SCORE && ROW_SCORE < ROW_RANKS &&
                   ROW_RANKS < ROW_EXPIRY, "");
    copies = xmalloc(small * sizeof *copies);
    if (small > 0) /* an early write has no rows yet, and f->rows is NULL */
        memcpy(copies, f->rows + first, small * sizeof *copies);
    while (before < small && f->arena.data[copies[before].key_at + sizeof(slot_t)] < ROW_SCORE)
        before++;
    rows_reserve(f, from);
    f->row_count = first;
    qsort(f->elements + from, f->elements_count - from, sizeof *f->elements, by_id);
    for (size_t i = from; i < f->elements_count; i++)
        add_elements(f, i);
    for (size_t i = 0; i < small; i++) {
        if (i == before)
            add_all_scores(s, f, from);
        ALLOC_GROW(f->rows, f->row_count, f->row_capacity, ITEMS_MIN);
        f->rows[f->row_count++] = copies[i];
    }
    if (before == small)
        add_all_scores(s, f, from);
    free(copies);
    f->elements_rowed = f->elements_count;
}

/* Sorted rows lie anywhere in the arena, which has left the processor's cache by now. */
static void row_prefetch(const struct flight *f, const struct flight_row *row)
{
    size_t size = (size_t)row->key_size + row->value_size;

    if (row->of_element)
        element_prefetch(row->element);
    else
        prefetch_bytes(f->arena.data + row->key_at, size < AHEAD_BYTES ? size : AHEAD_BYTES);
}

void flight_row_get(struct flight *f, size_t i, struct slice *key, struct slice *value, bool *tomb)
{
    const struct flight_row *row = &f->rows[i];
    const struct elements_flight *flight;

    if (i + AHEAD < f->row_count)
        row_prefetch(f, &row[AHEAD]);
    if (!row->of_element) {
        *key = slice_of(f->arena.data + row->key_at, row->key_size);
        *value = slice_of(key->data + row->key_size, row->value_size);
        *tomb = row->tomb;
        return;
    }
    flight = &f->elements[row->elements];
    element_row(row->element, row->which, flight->type, flight->slot, flight->id, &f->key, value, tomb);
    *key = buf_slice(&f->key);
}
