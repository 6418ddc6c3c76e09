/*
 * element_sample.c - drawing elements, one at a time or in one walk.
 */
#include "engine/type/common/element_sample.h"

#include <math.h>

#include "base/check.h"
#include "engine/set/object/draw.h"
#include "engine/set/txn/rows/fetch.h"
#include "engine/set/txn/rows/random.h"
#include "engine/set/txn/work_budget.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/common/hash_field.h"
#include "engine/type/common/name_set.h"

enum {
    WALK_SHARE = 20,       /* a sample of at least 1/20 of the elements is drawn in one walk if they are in memory, */
    WALK_SHARE_STORE = 80, /* or of 1/80 if they are not: a draw from the store costs about as much as 80 rows of a walk */
    BATCH_MIN = 8,         /* fewer draws from the store are made one by one */
    TRIES_PER_PICK = 50,   /* draws may fail: they repeat an element, or meet an expired field */
};

/* ---- One ---- */

/* Whether some fields of a hash may have expired without being removed yet. */
static bool hides_fields(const struct txn *t, const struct obj *o)
{
    msec_t due_ms = hash_is_timed(o) ? (msec_t)obj_big_get(o).spare : 0;

    return due_ms != 0 && due_ms - OBJ_FIELDS_RETRY_MS <= txn_now(t) && !txn_is_replay(t);
}

/* How many elements a walk gives. */
static enum err count_shown(struct txn *t, struct obj *o, uint64_t *count)
{
    struct element_walk w;
    enum err e;

    *count = obj_count(o);
    if (!hides_fields(t, o))
        return OK;
    TRY(element_walk_begin_unordered(t, o, &w));
    for (*count = 0; (e = element_walk_next(&w)) == OK;)
        ++*count;
    element_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err random_packed(struct txn *t, struct obj *o, struct slice *name, struct slice *value)
{
    uint64_t skip = rng_below(txn_rng(t), obj_count(o));
    struct element_walk w;

    TRY(element_walk_begin_unordered(t, o, &w));
    do {
        TRY(element_walk_next(&w));
    } while (skip-- > 0);
    *name = w.name;
    *value = w.value;
    return OK;
}

/* A draw that was given up when it met the disk would favour what is cached, so draws from the store need a thread that may wait. */
static enum err prepare_draws(struct txn *t, struct obj *o, uint64_t count)
{
    if (o->form != OBJ_BIG || txn_in_memory(o))
        return OK;
    TRY(work_check(t, WORK_ROW, WORK_UNBOUNDED));
    fetch_step(t, o, count < obj_count(o) / WALK_SHARE_STORE ? count * WALK_SHARE_STORE : obj_count(o));
    return OK;
}

static enum err draw_one(struct txn *t, struct obj *o, struct slice *name, struct slice *value)
{
    check(obj_count(o) > 0);
    if (o->form != OBJ_BIG)
        return random_packed(t, o, name, value);
    TRY(txn_element_random(t, o, name, value));
    return !hash_is_timed(o) || element_shown(t, o, value) ? OK : ERR_NOT_FOUND;
}

enum err element_random(struct txn *t, struct obj *o, struct slice *name, struct slice *value)
{
    TRY(prepare_draws(t, o, 1));
    return draw_one(t, o, name, value);
}

/* ---- Many ---- */

static int by_lot(const struct element_pair *a, const struct element_pair *b, const void *context)
{
    (void)context;
    return memcmp(a->value.data, b->value.data, sizeof(uint64_t));
}

/* Swapping would make its reader jump about in the file. So each element gets a random number before its value, and is sorted by that. */
static enum err shuffle_spooled(struct txn *t, struct element_list *l, size_t from)
{
    struct element_list lots = {0};
    struct buf value = {0};
    enum err e = OK;

    for (size_t i = from; i < l->count && e == OK; i++) {
        uint64_t lot = rng_next(txn_rng(t));

        buf_clear(&value);
        buf_append(&value, &lot, sizeof lot);
        buf_append_slice(&value, element_list_value(l, i));
        element_list_add(&lots, element_list_name(l, i), buf_slice(&value));
        e = element_list_check(t, &lots);
    }
    buf_free(&value);
    l->count = from;
    if (from == 0)
        element_list_free(l);
    if (e == OK)
        element_list_sort(&lots, by_lot, NULL);
    for (size_t i = 0; i < lots.count && e == OK; i++) {
        struct slice with_lot = element_list_value(&lots, i);

        element_list_add(l, element_list_name(&lots, i), slice_of(with_lot.data + sizeof(uint64_t), with_lot.size - sizeof(uint64_t)));
    }
    element_list_free(&lots);
    return e;
}

static enum err shuffle(struct txn *t, struct element_list *l, size_t from)
{
    if (element_list_is_spooled(l))
        return shuffle_spooled(t, l, from);
    for (size_t i = l->count; i > from + 1; i--)
        element_list_swap(l, i - 1, from + rng_below(txn_rng(t), i - from));
    return OK;
}

/* Selection sampling: each element is taken with the chance (still wanted) / (still to come). */
static enum err walk_distinct(struct txn *t, struct obj *o, uint64_t count, uint64_t left, struct element_list *l)
{
    struct element_walk w;
    enum err e = OK;

    TRY(count < left ? element_walk_begin_unordered(t, o, &w) : element_walk_begin(t, o, &w));
    while (count > 0 && left > 0 && (e = element_walk_next(&w)) == OK) {
        if (rng_below(txn_rng(t), left) < count) {
            element_list_add(l, w.name, w.value);
            count--;
        }
        left--;
        if ((e = element_list_check(t, l)) != OK)
            break;
    }
    element_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* Independent uniform positions below `end`, in ascending order: each is the least of those that are left. */
struct positions {
    uint64_t left, end;
    double above; /* the part of all positions that lies above the last one */
};

static uint64_t position_next(struct txn *t, struct positions *p)
{
    double uniform = (double)((rng_next(txn_rng(t)) >> 11) + 1) * 0x1p-53;
    uint64_t position;

    p->above *= pow(uniform, 1 / (double)p->left--);
    position = (uint64_t)((1 - p->above) * (double)p->end);
    return position < p->end ? position : p->end - 1;
}

/* The positions are met in one walk. */
static enum err walk_repeats(struct txn *t, struct obj *o, uint64_t count, uint64_t shown, struct element_list *l)
{
    struct positions positions = {.left = count, .end = shown, .above = 1};
    struct element_walk w;
    uint64_t walked = 0;
    enum err e = OK;

    TRY(element_walk_begin_unordered(t, o, &w));
    while (positions.left > 0 && e == OK && (e = element_list_check(t, l)) == OK) {
        uint64_t position = position_next(t, &positions);

        if (position < walked) {
            element_list_again(l, l->count - 1);
            continue;
        }
        for (; walked <= position && e == OK; walked++)
            e = element_walk_next(&w);
        if (e == OK)
            element_list_add(l, w.name, w.value);
    }
    element_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

struct picks {
    struct txn *txn;
    struct obj *o;
    uint64_t missing;
    bool repeats;
    struct name_set taken;
    struct element_list *list;
};

static void pick(struct picks *p, struct slice name, struct slice value)
{
    if (p->missing > 0 && (p->repeats || name_set_add(&p->taken, name))) {
        element_list_add(p->list, name, value);
        p->missing--;
    }
}

static void pick_if_shown(void *context, struct slice name, struct slice value)
{
    struct picks *p = context;

    if (!hash_is_timed(p->o) || element_shown(p->txn, p->o, &value))
        pick(p, name, value);
}

/* Stops when a batch gives few elements. Single draws cope better with unevenly spread hashes. */
static enum err pick_in_batches(struct picks *p)
{
    for (bool pays = true; pays && p->missing >= BATCH_MIN && !txn_in_memory(p->o);) {
        uint64_t before = p->missing, wanted = before < DRAW_BATCH_MAX ? before : DRAW_BATCH_MAX;

        TRY(random_elements(p->txn, p->o, wanted, p, pick_if_shown));
        TRY(element_list_check(p->txn, p->list));
        pays = before - p->missing >= wanted / 2;
    }
    return OK;
}

/* ERR_NOT_FOUND: too many draws failed, and l is as it was. */
static enum err pick_by_draws(struct txn *t, struct obj *o, uint64_t count, bool repeats, struct element_list *l)
{
    struct picks p = {.txn = t, .o = o, .missing = count, .repeats = repeats, .list = l};
    size_t from = l->count;
    enum err e = pick_in_batches(&p);

    for (uint64_t tries = 0; p.missing > 0 && tries < count * TRIES_PER_PICK && (e == OK || e == ERR_NOT_FOUND); tries++) {
        struct slice name, value;

        e = element_list_check(t, l);
        if (e == OK)
            e = draw_one(t, o, &name, &value);
        if (e == OK)
            pick(&p, name, value);
    }
    name_set_free(&p.taken);
    if (p.missing == 0 && e == OK)
        return OK;
    l->count = from;
    return e == OK ? ERR_NOT_FOUND : e;
}

enum err element_sample(struct txn *t, struct obj *o, uint64_t count, bool repeats, struct element_list *l)
{
    size_t from = l->count;
    uint64_t shown;

    if (!repeats && count > obj_count(o))
        count = obj_count(o);
    if (count == 0)
        return OK;
    TRY(prepare_draws(t, o, count));
    if (o->form == OBJ_BIG) {
        bool in_memory = txn_in_memory(o);
        enum err e = ERR_NOT_FOUND;

        TRY(work_check(t, WORK_ROW, count * WALK_SHARE));
        if (count == 1 || count < obj_count(o) / (in_memory ? WALK_SHARE : WALK_SHARE_STORE))
            e = pick_by_draws(t, o, count, repeats, l);
        if (e != ERR_NOT_FOUND)
            return e;
    }
    TRY(count_shown(t, o, &shown));
    if (shown == 0)
        return OK;
    TRY(repeats ? walk_repeats(t, o, count, shown, l) : walk_distinct(t, o, count, shown, l));
    return repeats || count < shown ? shuffle(t, l, from) : OK; /* all elements come as they are */
}
