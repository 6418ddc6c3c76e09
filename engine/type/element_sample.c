/*
 * element_sample.c - drawing elements, one at a time or in one walk.
 */
#include "engine/type/element_sample.h"

#include <stdlib.h>

#include "base/check.h"
#include "engine/type/element_walk.h"
#include "engine/type/hash_timed.h"
#include "engine/type/name_set.h"

enum {
    WALK_SHARE = 20,       /* a sample of at least 1/20 of the elements is drawn in one walk if they are in memory, */
    WALK_SHARE_STORE = 80, /* or of 1/80 if they are not: a draw from the store costs about as much as 80 rows of a walk */
    TRIES_PER_PICK = 50,   /* draws may fail: they repeat an element, or meet an expired field */
};

void element_list_free(struct element_list *l)
{
    free(l->places);
    buf_free(&l->bytes);
    *l = (struct element_list){0};
}

static struct element_place *place_add(struct element_list *l)
{
    if (l->count == l->capacity) {
        l->capacity = l->capacity != 0 ? l->capacity * 2 : 32;
        l->places = realloc(l->places, l->capacity * sizeof *l->places);
        check(l->places != NULL);
    }
    return &l->places[l->count++];
}

void element_list_add(struct element_list *l, struct slice name, struct slice value)
{
    *place_add(l) = (struct element_place){l->bytes.size, (uint32_t)name.size, (uint32_t)value.size};
    buf_append_slice(&l->bytes, name);
    buf_append_slice(&l->bytes, value);
}

void element_list_again(struct element_list *l, size_t i)
{
    struct element_place *place = place_add(l);

    *place = l->places[i];
}

/* ---- One ---- */

/* Whether some fields of a hash may have expired without being removed yet. */
static bool hides_fields(const struct txn *t, const struct obj *o)
{
    return hash_is_timed(o) && hash_field_gone(t, &(struct hash_field){.expire_ms = (msec_t)obj_big_get(o).spare});
}

/* How many elements a walk gives. */
static enum err count_shown(struct txn *t, struct obj *o, uint64_t *count)
{
    struct element_walk w;
    enum err e;

    *count = obj_count(o);
    if (!hides_fields(t, o))
        return OK;
    TRY(element_walk_begin(t, o, &w));
    for (*count = 0; (e = element_walk_next(&w)) == OK;)
        ++*count;
    element_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err random_packed(struct txn *t, struct obj *o, struct slice *name, struct slice *value)
{
    uint64_t skip = rng_below(txn_rng(t), obj_count(o));
    struct element_walk w;

    TRY(element_walk_begin(t, o, &w));
    do {
        TRY(element_walk_next(&w));
    } while (skip-- > 0);
    *name = w.name;
    *value = w.value;
    return OK;
}

enum err element_random(struct txn *t, struct obj *o, struct slice *name, struct slice *value)
{
    check(obj_count(o) > 0);
    if (o->form != OBJ_BIG)
        return random_packed(t, o, name, value);
    TRY(txn_element_random(t, o, name, value));
    return !hash_is_timed(o) || element_shown(t, o, value) ? OK : ERR_NOT_FOUND;
}

/* ---- Many ---- */

static void shuffle(struct txn *t, struct element_list *l, size_t from)
{
    for (size_t i = l->count; i > from + 1; i--) {
        size_t other = from + rng_below(txn_rng(t), i - from);
        struct element_place place = l->places[other];

        l->places[other] = l->places[i - 1];
        l->places[i - 1] = place;
    }
}

/* Selection sampling: each element is taken with the chance (still wanted) / (still to come). */
static enum err walk_distinct(struct txn *t, struct obj *o, uint64_t count, uint64_t left, struct element_list *l)
{
    struct element_walk w;
    enum err e = OK;

    TRY(element_walk_begin(t, o, &w));
    while (count > 0 && left > 0 && (e = element_walk_next(&w)) == OK) {
        if (rng_below(txn_rng(t), left) < count) {
            element_list_add(l, w.name, w.value);
            count--;
        }
        left--;
    }
    element_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

static int position_order(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

/* Random positions, sorted, are met in one walk. */
static enum err walk_repeats(struct txn *t, struct obj *o, uint64_t count, uint64_t shown, struct element_list *l)
{
    uint64_t *positions = malloc(count * sizeof *positions), position = 0;
    struct element_walk w;
    enum err e;

    check(positions != NULL);
    for (uint64_t i = 0; i < count; i++)
        positions[i] = rng_below(txn_rng(t), shown);
    qsort(positions, count, sizeof *positions, position_order);
    if ((e = element_walk_begin(t, o, &w)) != OK)
        goto out;
    for (uint64_t i = 0; i < count; position++) {
        if ((e = element_walk_next(&w)) != OK)
            break;
        if (positions[i] != position)
            continue;
        element_list_add(l, w.name, w.value);
        while (++i < count && positions[i] == position)
            element_list_again(l, l->count - 1);
    }
    element_walk_end(&w);
out:
    free(positions);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ERR_NOT_FOUND: too many draws failed, and l is as it was. */
static enum err pick_one_by_one(struct txn *t, struct obj *o, uint64_t count, bool repeats, struct element_list *l)
{
    size_t from = l->count;
    struct name_set taken = {0};
    enum err e = OK;

    for (uint64_t tries = 0; l->count - from < count && tries < count * TRIES_PER_PICK && (e == OK || e == ERR_NOT_FOUND); tries++) {
        struct slice name, value;

        e = element_random(t, o, &name, &value);
        if (e == OK && (repeats || name_set_add(&taken, name)))
            element_list_add(l, name, value);
    }
    name_set_free(&taken);
    if (l->count - from == count)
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
    if (o->form == OBJ_BIG) {
        bool in_memory = txn_in_memory(o);
        enum err e = ERR_NOT_FOUND;

        /* A sample that was given up when it met the disk would favour what is cached. */
        if (in_memory ? elements_too_many(t, count * WALK_SHARE) : !txn_may_wait(t))
            return ERR_COLD;
        if (count == 1 || count < obj_count(o) / (in_memory ? WALK_SHARE : WALK_SHARE_STORE))
            e = pick_one_by_one(t, o, count, repeats, l);
        if (e != ERR_NOT_FOUND)
            return e;
    }
    TRY(count_shown(t, o, &shown));
    if (shown == 0)
        return OK;
    TRY(repeats ? walk_repeats(t, o, count, shown, l) : walk_distinct(t, o, count, shown, l));
    if (repeats || count < shown) /* all elements come as they are */
        shuffle(t, l, from);
    return OK;
}
