/*
 * sort.c - load the elements, find what each is compared by, sort, cut, look up what is wanted.
 *
 * Equal scores are ordered by the elements' bytes, as in Redis; equal BY strings keep the order they were loaded in.
 * The elements are an element_list, so there may be more of them than fit into memory.
 */
#include "engine/type/sort.h"

#include <stdlib.h>

#include "base/keyword.h"
#include "base/num.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/work_budget.h"
#include "engine/type/common/element_list.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/hash/hash.h"
#include "engine/type/list/list.h"
#include "engine/type/string/string.h"
#include "engine/type/zset/zset_walk.h"

enum {
    PRUNE_BYTES = 256 << 10, /* from here on, elements that LIMIT can no longer let through are dropped */
};

/*
 * An item is an element with its weight as the value. The weight is a double, or with ALPHA and BY a byte 1 and the string. It is empty if
 * that string is missing, and if the element itself is compared as a string.
 */
struct job {
    struct txn *txn;
    const struct sort_options *options;
    struct element_list items;
    struct buf key, scratch, weight; /* of look-ups */
    bool sorted, by_bytes, by_pattern;
    uint64_t skip, want; /* LIMIT */
    size_t begin;        /* the first item wanted; the last one is that of the list */
};

void sort_result_free(struct sort_result *r)
{
    buf_free(&r->word_bytes);
    buf_free(&r->bytes);
    *r = (struct sort_result){0};
}

/* The part of a pattern in which * and -> count. Redis and Valkey search only up to a zero byte. */
static struct slice searched(const struct sort_options *options, struct slice pattern)
{
    return options->from_master ? keyword_text(pattern) : pattern;
}

bool sort_pattern_varies(const struct sort_options *options, struct slice pattern)
{
    struct slice text = searched(options, pattern);

    return text.size > 0 && memchr(text.data, '*', text.size) != NULL;
}

/* ---- Other keys ---- */

/*
 * The value at the pattern, its * replaced by the element: a string, or with ->field a hash's field. ERR_NOT_FOUND:
 * there is none, or the key has another type. Borrowed until the next look-up.
 */
static enum err look_up(struct job *j, struct slice pattern, struct slice element, struct slice *value)
{
    struct slice text = searched(j->options, pattern);
    const uint8_t *star = text.size > 0 ? memchr(text.data, '*', text.size) : NULL, *arrow = NULL;
    size_t head, tail;
    struct slice field = {0};
    struct obj *o;

    if (star == NULL)
        return ERR_NOT_FOUND;
    head = (size_t)(star - pattern.data);
    tail = pattern.size - head - 1;
    if (tail > 2)
        arrow = memmem(star + 1, text.size - head - 1, "->", 2);
    if (arrow != NULL && arrow + 2 < text.data + text.size) {
        field = slice_of(arrow + 2, (size_t)(pattern.data + pattern.size - arrow - 2));
        tail = (size_t)(arrow - star - 1);
    }
    buf_clear(&j->key);
    buf_append(&j->key, pattern.data, head);
    buf_append_slice(&j->key, element);
    buf_append(&j->key, star + 1, tail);
    TRY(txn_read(j->txn, buf_slice(&j->key), OBJ_ANY, &o));
    if (field.size > 0)
        return o->type == OBJ_HASH || o->type == OBJ_HASH_TIMED ? hash_get(j->txn, o, field, value) : ERR_NOT_FOUND;
    return o->type == OBJ_STRING ? string_get(j->txn, o, &j->scratch, value) : ERR_NOT_FOUND;
}

/* A master has accepted the number, and servers differ in which numbers they find out of range. */
static bool number_of(const struct job *j, struct slice text, double *out)
{
    enum num_reading reading = num_read_double(text, out);

    return reading == NUM_IN_RANGE || (reading == NUM_OUT_OF_RANGE && j->options->from_master);
}

/* *weight is borrowed until the next call. */
static enum err weigh(struct job *j, struct slice element, struct slice *weight)
{
    struct slice by = element;
    enum err e = j->by_pattern ? look_up(j, j->options->by, element, &by) : OK;
    double score = 0;

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    buf_clear(&j->weight);
    if (!j->by_bytes) {
        if (e == OK && !number_of(j, by, &score))
            return ERR_NOT_FLOAT;
        buf_append(&j->weight, &score, sizeof score);
    } else if (j->by_pattern && e == OK) {
        buf_append_byte(&j->weight, 1);
        buf_append_slice(&j->weight, by);
    }
    *weight = buf_slice(&j->weight);
    return OK;
}

/* ---- Sorting ---- */

static int compare(const struct job *j, const struct element_pair *a, const struct element_pair *b)
{
    double score_a, score_b;

    if (j->by_bytes)
        return j->by_pattern ? slice_compare(a->value, b->value) : slice_compare(a->name, b->name);
    memcpy(&score_a, a->value.data, sizeof score_a);
    memcpy(&score_b, b->value.data, sizeof score_b);
    if (score_a != score_b)
        return score_a < score_b ? -1 : 1;
    return slice_compare(a->name, b->name);
}

static int compare_items(const struct element_pair *a, const struct element_pair *b, const void *job)
{
    const struct job *j = job;

    return j->options->descending ? compare(j, b, a) : compare(j, a, b);
}

/* Keeps the first `count` items of the order. */
static void prune(struct job *j, size_t count)
{
    struct element_list kept = {0};

    element_list_sort(&j->items, compare_items, j);
    for (size_t i = 0; i < count; i++)
        element_list_add(&kept, element_list_name(&j->items, i), element_list_value(&j->items, i));
    element_list_free(&j->items);
    j->items = kept;
}

static enum err add_weighed(struct job *j, struct slice element)
{
    uint64_t needed = j->want < UINT64_MAX - j->skip ? j->skip + j->want : UINT64_MAX;
    struct slice weight;

    TRY(weigh(j, element, &weight));
    element_list_add(&j->items, element, weight);
    if (j->items.bytes.size >= PRUNE_BYTES && j->items.count / 2 > needed)
        prune(j, needed);
    return element_list_check(j->txn, &j->items);
}

/* Other keys are looked up only when the walk over the source is over. */
static enum err weigh_by_pattern(struct job *j)
{
    struct element_list loaded = j->items;
    enum err e = OK;

    j->items = (struct element_list){0};
    for (size_t i = 0; i < loaded.count && e == OK; i++) {
        e = add_weighed(j, element_list_name(&loaded, i));
        txn_release_loaded(j->txn);
    }
    element_list_free(&loaded);
    return e;
}

/* ---- Loading ---- */

static enum err item_add(struct job *j, struct slice element)
{
    if (j->sorted && !j->by_pattern)
        return add_weighed(j, element);
    element_list_add(&j->items, element, (struct slice){0});
    return element_list_check(j->txn, &j->items);
}

/* Nothing is sorted: only what LIMIT lets through is loaded, in the natural order or against it. */
static enum err load_list_part(struct job *j, struct obj *o)
{
    bool down = j->options->descending;
    struct list_walk w;
    enum err e = ERR_NOT_FOUND;

    if (j->skip >= obj_count(o) || j->want == 0)
        return OK;
    TRY(list_walk_begin(j->txn, o, down ? obj_count(o) - 1 - j->skip : j->skip, down, &w));
    while (j->items.count < j->want && (e = list_walk_next(&w)) == OK && (e = item_add(j, w.element)) == OK)
        continue;
    list_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* By score; a PACKED sorted set has that order itself. */
static enum err load_scores_part(struct job *j, struct obj *o)
{
    struct zset_walk w;
    enum err e = OK;

    if (j->skip >= obj_count(o))
        return OK;
    TRY(zset_walk_rank(j->txn, o, j->skip, j->options->descending, &w));
    while (j->items.count < j->want && (e = zset_walk_next(&w)) == OK && (e = item_add(j, w.member)) == OK)
        continue;
    zset_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err load_list(struct job *j, struct obj *o)
{
    struct list_walk w;
    enum err e;

    TRY(list_walk_begin(j->txn, o, 0, false, &w));
    while ((e = list_walk_next(&w)) == OK && (e = item_add(j, w.element)) == OK)
        continue;
    list_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err load_elements(struct job *j, struct obj *o)
{
    struct element_walk w;
    enum err e;

    TRY(j->sorted && !j->by_pattern ? element_walk_begin_unordered(j->txn, o, &w) : element_walk_begin(j->txn, o, &w));
    while ((e = element_walk_next(&w)) == OK && (e = item_add(j, w.name)) == OK)
        continue;
    element_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

static void reverse(struct job *j)
{
    for (size_t a = 0, b = j->items.count; a + 1 < b; a++)
        element_list_swap(&j->items, a, --b);
}

static void cut(struct job *j)
{
    uint64_t skip = j->skip < j->items.count ? j->skip : j->items.count;

    j->begin = skip;
    if (j->items.count - skip > j->want)
        j->items.count = skip + j->want;
}

static enum err load(struct job *j, struct slice key)
{
    const struct sort_options *options = j->options;
    struct obj *o;
    enum err e = txn_read(j->txn, key, OBJ_ANY, &o);

    if (e != OK)
        return e == ERR_NOT_FOUND ? OK : e;
    if (o->type != OBJ_LIST && o->type != OBJ_SET && o->type != OBJ_ZSET)
        return ERR_WRONG_TYPE;
    TRY(work_check(j->txn, WORK_ROW, obj_count(o)));
    j->sorted = !options->unsorted;
    j->by_pattern = j->sorted && options->by.size > 0;
    j->by_bytes = options->alpha;
    if (!j->sorted && o->type == OBJ_SET && options->deterministic)
        j->sorted = j->by_bytes = true;
    if (!j->sorted && o->type == OBJ_LIST)
        return load_list_part(j, o);
    if (!j->sorted && o->type == OBJ_ZSET && o->form == OBJ_BIG)
        return load_scores_part(j, o);
    TRY(o->type == OBJ_LIST ? load_list(j, o) : load_elements(j, o));
    if (j->sorted)
        return OK;
    if (options->descending && o->type == OBJ_ZSET) /* a set has no order that could be turned round */
        reverse(j);
    cut(j);
    return OK;
}

/* ---- What is wanted ---- */

static struct sort_word *word_add(struct sort_result *r)
{
    (void)buf_reserve(&r->word_bytes, sizeof *r->words);
    r->word_bytes.size += sizeof *r->words;
    r->words = (struct sort_word *)(void *)r->word_bytes.data;
    return &r->words[r->count++];
}

static void word_found(struct sort_result *r, struct slice value)
{
    *word_add(r) = (struct sort_word){.at = r->bytes.size, .size = value.size};
    buf_append_slice(&r->bytes, value);
}

static enum err answer(struct job *j, struct slice element, struct sort_result *out)
{
    struct slice value;

    if (j->options->get_count == 0)
        word_found(out, element);
    for (size_t i = 0; i < j->options->get_count; i++) {
        struct slice pattern = j->options->gets[i];
        enum err e;

        if (keyword_is(pattern, "#")) {
            word_found(out, element);
            continue;
        }
        e = look_up(j, pattern, element, &value);
        if (e == OK)
            word_found(out, value);
        else if (e == ERR_NOT_FOUND)
            *word_add(out) = (struct sort_word){.missing = true};
        else
            return e;
    }
    txn_release_loaded(j->txn);
    return element_list_check(j->txn, &(struct element_list){.places = out->word_bytes, .bytes = out->bytes});
}

static enum err run(struct job *j, struct slice key, struct sort_result *out)
{
    const struct sort_options *options = j->options;

    j->skip = options->offset > 0 ? (uint64_t)options->offset : 0;
    j->want = options->limit >= 0 ? (uint64_t)options->limit : UINT64_MAX;
    TRY(load(j, key));
    if (j->by_pattern)
        TRY(weigh_by_pattern(j));
    if (j->sorted) {
        element_list_sort(&j->items, compare_items, j);
        cut(j);
    }
    for (size_t i = j->begin; i < j->items.count; i++)
        TRY(answer(j, element_list_name(&j->items, i), out));
    return OK;
}

enum err sort_run(struct txn *t, struct slice key, const struct sort_options *options, struct sort_result *out)
{
    struct job j = {.txn = t, .options = options};
    enum err e = run(&j, key, out);

    element_list_free(&j.items);
    buf_free(&j.weight);
    buf_free(&j.key);
    buf_free(&j.scratch);
    return e;
}

enum err sort_store(struct txn *t, struct slice key, const struct sort_result *result)
{
    struct buf list = {0};
    struct slice *elements;
    enum err e;

    TRY(txn_result_check(t, key, result->count, result->bytes.size));
    elements = (struct slice *)(void *)buf_reserve(&list, (result->count + 1) * sizeof *elements);
    for (size_t i = 0; i < result->count; i++)
        elements[i] = sort_result_at(result, i);
    e = list_store_all(t, key, elements, result->count);
    buf_free(&list);
    return e;
}
