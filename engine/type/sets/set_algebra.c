/*
 * set_algebra.c - the smallest set is walked and the others are probed, or all are walked into a tally.
 */
#include "engine/type/sets/set_algebra.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "engine/set/txn/work_budget.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/common/intset.h"
#include "engine/type/common/tally.h"
#include "engine/type/sets/sets.h"

enum { OPERANDS_INLINE = 16 };

struct operands {
    struct obj **sets; /* NULL: absent */
    size_t count;
    bool any_absent;
    struct obj *few[OPERANDS_INLINE];
};

static void operands_fini(struct operands *s)
{
    if (s->sets != s->few)
        free(s->sets);
}

/* All keys are looked up and checked before anything is computed, as in Redis. */
static enum err operands_init(struct operands *s, struct txn *t, const struct slice *keys, size_t count)
{
    s->sets = s->few;
    s->count = count;
    s->any_absent = false;
    if (count > OPERANDS_INLINE)
        s->sets = xmalloc(count * sizeof *s->sets);
    for (size_t i = 0; i < count; i++) {
        enum err e = txn_read(t, keys[i], OBJ_SET, &s->sets[i]);

        if (e == ERR_NOT_FOUND) {
            s->sets[i] = NULL;
            s->any_absent = true;
        } else if (e != OK) {
            operands_fini(s);
            return e;
        }
    }
    return OK;
}

/* A union or difference walks all sets. */
static uint64_t elements_of(const struct operands *s)
{
    uint64_t n = 0;

    for (size_t i = 0; i < s->count; i++)
        n += s->sets[i] != NULL ? obj_count(s->sets[i]) : 0;
    return n;
}

static int by_count(const void *a, const void *b)
{
    const struct obj *x = *(struct obj *const *)a, *y = *(struct obj *const *)b;

    return (obj_count(x) > obj_count(y)) - (obj_count(x) < obj_count(y));
}

static enum err member_add(struct txn *t, struct element_list *out, struct slice member)
{
    element_list_add(out, member, (struct slice){0});
    return element_list_check(t, out);
}

/* out NULL: only counts. */
static enum err intersect(struct txn *t, struct operands *s, uint64_t limit, struct element_list *out, uint64_t *result)
{
    struct element_walk w;
    uint64_t n = 0;
    enum err e = OK;

    *result = 0;
    if (s->any_absent)
        return OK;
    qsort(s->sets, s->count, sizeof *s->sets, by_count);
    TRY(out != NULL ? element_walk_begin(t, s->sets[0], &w) : element_walk_begin_unordered(t, s->sets[0], &w));
    while ((limit == 0 || n < limit) && (e = element_walk_next(&w)) == OK) {
        bool has = true;

        for (size_t i = 1; i < s->count && has; i++) {
            if (s->sets[i] == s->sets[i - 1])
                continue;
            if ((e = sets_has(t, s->sets[i], w.name, &has)) != OK)
                goto out;
        }
        if (!has)
            continue;
        n++;
        if (out != NULL && (e = member_add(t, out, w.name)) != OK)
            goto out;
    }
    *result = n;
out:
    element_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* Adds the members of o to the tally, or removes them from it. */
static enum err tally_set(struct txn *t, struct obj *o, bool add, struct tally *y)
{
    struct element_walk w;
    enum err e;

    TRY(add ? element_walk_begin(t, o, &w) : element_walk_begin_unordered(t, o, &w));
    while ((e = element_walk_next(&w)) == OK && (e = add ? tally_add(y, w.name, 0) : tally_remove(y, w.name)) == OK)
        continue;
    element_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* The first set, with the others added to it or removed from it. */
static enum err merge(struct txn *t, struct operands *s, bool add, struct element_list *out)
{
    struct tally y;
    enum err e = OK;

    tally_init(&y, t, NULL, NULL);
    for (size_t i = 0; i < s->count && e == OK; i++)
        if (s->sets[i] != NULL)
            e = tally_set(t, s->sets[i], add || i == 0, &y);
    if (e == OK)
        e = tally_finish(&y, false, out);
    tally_fini(&y);
    return e;
}

/* Few members against large sets: each is looked up in them. */
static enum err subtract_by_probing(struct txn *t, struct operands *s, struct element_list *out)
{
    struct element_walk w;
    enum err e;

    TRY(element_walk_begin(t, s->sets[0], &w));
    while ((e = element_walk_next(&w)) == OK) {
        bool has = false;

        for (size_t i = 1; i < s->count && !has; i++)
            if (s->sets[i] != NULL && (e = sets_has(t, s->sets[i], w.name, &has)) != OK)
                goto out;
        if (!has && (e = member_add(t, out, w.name)) != OK)
            goto out;
    }
out:
    element_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err subtract(struct txn *t, struct operands *s, struct element_list *out)
{
    uint64_t others = 0, present = 0;

    if (s->sets[0] == NULL)
        return OK;
    for (size_t i = 1; i < s->count; i++) {
        if (s->sets[i] == s->sets[0])
            return OK;
        if (s->sets[i] != NULL) {
            others += obj_count(s->sets[i]);
            present++;
        }
    }
    if (obj_count(s->sets[0]) * present < others) /* a probe costs a few times what a step of a walk does */
        return subtract_by_probing(t, s, out);
    return merge(t, s, false, out);
}

enum err set_algebra(struct txn *t, enum set_operation operation, const struct slice *keys, size_t count,
                     uint64_t limit, struct element_list *out)
{
    struct operands s;
    uint64_t n;
    enum err e;

    TRY(operands_init(&s, t, keys, count));
    if (operation == SET_INTERSECT)
        e = intersect(t, &s, limit, out, &n);
    else if (work_check(t, WORK_ROW, elements_of(&s)) != OK)
        e = ERR_COLD;
    else if (operation == SET_UNITE)
        e = merge(t, &s, true, out);
    else
        e = subtract(t, &s, out);
    /* Redis collects a union or a difference in a new set, which is an intset up to the first member that is not an integer. */
    if (e == OK && operation != SET_INTERSECT && out->count <= SETS_INTSET_ENTRIES_MAX)
        intset_sort_leading(out, intset_count_leading(out));
    operands_fini(&s);
    return e;
}

enum err set_algebra_count(struct txn *t, const struct slice *keys, size_t count, uint64_t limit, uint64_t *result)
{
    struct operands s;
    uint64_t n = 0;
    enum err e;

    TRY(operands_init(&s, t, keys, count));
    e = intersect(t, &s, limit, NULL, &n);
    operands_fini(&s);
    TRY(e);
    *result = n;
    return OK;
}
