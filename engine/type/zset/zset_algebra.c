/*
 * zset_algebra.c - the smallest set is walked and the others are probed, or all are walked into a tally.
 */
#include "engine/type/zset/zset_algebra.h"

#include <math.h>
#include <stdlib.h>

#include "engine/set/txn/work_budget.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/common/tally.h"
#include "engine/type/sets/sets.h"
#include "engine/type/zset/zset.h"

enum err zset_operands_find(struct txn *t, const struct slice *keys, size_t count, struct zset_operand *operands)
{
    for (size_t i = 0; i < count; i++) {
        struct obj *o = NULL;
        enum err e = txn_read(t, keys[i], OBJ_ANY, &o);

        if (e != OK && e != ERR_NOT_FOUND)
            return e;
        if (e == OK && o->type != OBJ_ZSET && o->type != OBJ_SET)
            return ERR_WRONG_TYPE;
        operands[i] = (struct zset_operand){.o = e == OK ? o : NULL, .weight = 1};
    }
    return OK;
}

static uint64_t size_of(const struct zset_operand *s)
{
    return s->o != NULL ? obj_count(s->o) : 0;
}

static int by_size(const void *a, const void *b)
{
    uint64_t x = size_of(a), y = size_of(b);

    return (x > y) - (x < y);
}

static void order_by_size(struct zset_operand *operands, size_t count)
{
    if (count > 1)
        qsort(operands, count, sizeof *operands, by_size);
}

static uint64_t elements_of(const struct zset_operand *operands, size_t count)
{
    uint64_t n = 0;

    for (size_t i = 0; i < count; i++)
        n += size_of(&operands[i]);
    return n;
}

/* ERR_NOT_FOUND: not a member. */
static enum err score_in(struct txn *t, struct obj *o, struct slice member, double *score)
{
    bool has = false;

    if (o->type == OBJ_ZSET)
        return zset_score(t, o, member, score);
    TRY(sets_has(t, o, member, &has));
    *score = 1;
    return has ? OK : ERR_NOT_FOUND;
}

static double score_at(const struct element_walk *w)
{
    double score = 1;

    if (w->value.size == sizeof score)
        memcpy(&score, w->value.data, sizeof score);
    return score;
}

static double number_or_zero(double x)
{
    return isnan(x) ? 0 : x; /* 0 times infinity; infinity less infinity */
}

static double weighted(double score, const struct zset_operand *operand, enum zset_aggregate aggregate)
{
    return aggregate == ZSET_COUNT ? operand->weight : score * operand->weight;
}

static enum err pair_add(struct txn *t, struct element_list *out, struct slice member, double score)
{
    zset_list_add(out, member, score);
    return element_list_check(t, out);
}

static double combine(double a, double b, enum zset_aggregate aggregate)
{
    switch (aggregate) {
    case ZSET_COUNT:
    case ZSET_SUM: return number_or_zero(a + b);
    case ZSET_MIN: return b < a ? b : a;
    default: return b > a ? b : a;
    }
}

/* ---- Intersection ---- */

/* The weighted score of a member of operands[0] in all of them; ERR_NOT_FOUND. */
static enum err score_in_all(struct txn *t, const struct zset_operand *operands, size_t count,
                             const struct element_walk *w, enum zset_aggregate aggregate, double *score)
{
    double first = score_at(w), sum = number_or_zero(weighted(first, &operands[0], aggregate));

    for (size_t i = 1; i < count; i++) {
        double other = first;

        if (operands[i].o != operands[0].o)
            TRY(score_in(t, operands[i].o, w->name, &other));
        sum = combine(sum, weighted(other, &operands[i], aggregate), aggregate); /* NaN: a sum becomes 0, the others stay */
    }
    *score = sum;
    return OK;
}

/* out NULL: only counts. */
static enum err intersect(struct txn *t, struct zset_operand *operands, size_t count, enum zset_aggregate aggregate,
                          uint64_t limit, struct element_list *out, uint64_t *result)
{
    struct element_walk w;
    uint64_t n = 0;
    enum err e = OK;

    *result = 0;
    order_by_size(operands, count);
    if (operands[0].o == NULL)
        return OK;
    TRY(element_walk_begin_unordered(t, operands[0].o, &w));
    while ((limit == 0 || n < limit) && (e = element_walk_next(&w)) == OK) {
        double score;

        e = score_in_all(t, operands, count, &w, aggregate, &score);
        if (e == ERR_NOT_FOUND) {
            e = OK;
            continue;
        }
        if (e != OK)
            goto out;
        n++;
        if (out != NULL && (e = pair_add(t, out, w.name, score)) != OK)
            goto out;
    }
    *result = n;
    e = e == ERR_NOT_FOUND ? OK : e;
out:
    element_walk_end(&w);
    return e;
}

enum err zset_intersect(struct txn *t, struct zset_operand *operands, size_t count, enum zset_aggregate aggregate,
                        struct element_list *out)
{
    uint64_t n;

    TRY(intersect(t, operands, count, aggregate, 0, out, &n));
    zset_list_sort(out);
    return OK;
}

enum err zset_intersect_count(struct txn *t, struct zset_operand *operands, size_t count, uint64_t limit,
                              uint64_t *result)
{
    return intersect(t, operands, count, ZSET_SUM, limit, NULL, result);
}

/* ---- Union ---- */

static double combine_in_tally(double so_far, double score, const void *aggregate)
{
    return combine(so_far, score, *(const enum zset_aggregate *)aggregate);
}

/* Adds the operand's members to the tally with their weighted scores, or removes them from it. */
static enum err tally_operand(struct txn *t, const struct zset_operand *s, enum zset_aggregate aggregate, bool add, struct tally *y)
{
    struct element_walk w;
    enum err e;

    if (s->o == NULL)
        return OK;
    TRY(element_walk_begin_unordered(t, s->o, &w));
    while ((e = element_walk_next(&w)) == OK) {
        e = add ? tally_add(y, w.name, number_or_zero(weighted(score_at(&w), s, aggregate))) : tally_remove(y, w.name);
        if (e != OK)
            break;
    }
    element_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* The first operand, with the others added to it or removed from it. */
static enum err merge(struct txn *t, const struct zset_operand *operands, size_t count, enum zset_aggregate aggregate, bool add,
                      struct element_list *out)
{
    struct tally y;
    enum err e = OK;

    tally_init(&y, t, combine_in_tally, &aggregate);
    for (size_t i = 0; i < count && e == OK; i++)
        e = tally_operand(t, &operands[i], aggregate, add || i == 0, &y);
    if (e == OK)
        e = tally_finish(&y, true, out);
    tally_fini(&y);
    return e;
}

enum err zset_unite(struct txn *t, struct zset_operand *operands, size_t count, enum zset_aggregate aggregate,
                    struct element_list *out)
{
    TRY(work_check(t, WORK_ROW, elements_of(operands, count)));
    order_by_size(operands, count);
    TRY(merge(t, operands, count, aggregate, true, out));
    zset_list_sort(out);
    return OK;
}

/* ---- Difference ---- */

static enum err in_others(struct txn *t, const struct zset_operand *others, size_t count, struct slice member, bool *in)
{
    *in = false;
    for (size_t i = 0; i < count && !*in; i++) {
        double score;
        enum err e = others[i].o != NULL ? score_in(t, others[i].o, member, &score) : ERR_NOT_FOUND;

        if (e != OK && e != ERR_NOT_FOUND)
            return e;
        *in = e == OK;
    }
    return OK;
}

static enum err subtract_by_probing(struct txn *t, struct zset_operand *operands, size_t count, struct element_list *out)
{
    struct element_walk w;
    enum err e;

    TRY(element_walk_begin_unordered(t, operands[0].o, &w));
    while ((e = element_walk_next(&w)) == OK) {
        bool in;

        if ((e = in_others(t, operands + 1, count - 1, w.name, &in)) != OK)
            break;
        if (!in && (e = pair_add(t, out, w.name, score_at(&w))) != OK)
            break;
    }
    element_walk_end(&w);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err zset_subtract(struct txn *t, struct zset_operand *operands, size_t count, struct element_list *out)
{
    uint64_t others = elements_of(operands + 1, count - 1), present = 0;

    if (operands[0].o == NULL)
        return OK;
    for (size_t i = 1; i < count; i++) {
        if (operands[i].o == operands[0].o)
            return OK;
        present += operands[i].o != NULL;
    }
    TRY(work_check(t, WORK_ROW, size_of(&operands[0]) + others));
    if (size_of(&operands[0]) * present <= others) /* else it is cheaper to read the others once */
        TRY(subtract_by_probing(t, operands, count, out));
    else
        TRY(merge(t, operands, count, ZSET_SUM, false, out));
    zset_list_sort(out);
    return OK;
}
