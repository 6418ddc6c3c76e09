/*
 * tally.c - a hash table of members that turns into a list when it grows too large.
 */
#include "engine/type/common/tally.h"

#include "engine/set/txn/bounds.h"

#include <math.h>

enum { MEMBER_BYTES = 64 }; /* of the table for each member, beside its name */

void tally_init(struct tally *y, struct txn *t, tally_combine *combine, const void *context)
{
    *y = (struct tally){.txn = t, .combine = combine, .context = context, .bytes_max = txn_work_bytes(t)};
}

static void table_free(struct tally *y)
{
    name_set_free(&y->names);
    buf_free(&y->scores);
}

void tally_fini(struct tally *y)
{
    table_free(y);
    element_list_free(&y->list);
}

static double *scores_of(const struct tally *y)
{
    return (double *)(void *)y->scores.data;
}

static double combined(const struct tally *y, double so_far, double score)
{
    if (isnan(so_far) || isnan(score))
        return NAN;
    return y->combine != NULL ? y->combine(so_far, score, y->context) : so_far;
}

static void list_add(struct element_list *l, struct slice member, double score, bool with_score)
{
    element_list_add(l, member, slice_of(&score, with_score ? sizeof score : 0));
}

static void begin_list(struct tally *y)
{
    for (size_t i = 0; i < y->names.count; i++)
        list_add(&y->list, name_set_at(&y->names, i), scores_of(y)[i], true);
    table_free(y);
    y->lists = true;
}

static size_t table_bytes(const struct tally *y)
{
    return y->names.bytes.size + y->names.count * MEMBER_BYTES;
}

/* A hash table is read at random, so it is of no use once it is spooled. */
static bool is_too_large(const struct tally *y)
{
    return table_bytes(y) > y->bytes_max || buf_is_spooled(&y->names.bytes) || buf_is_spooled(&y->scores);
}

enum err tally_add(struct tally *y, struct slice member, double score)
{
    bool added;
    size_t at;

    if (y->lists) {
        list_add(&y->list, member, score, true);
        return element_list_check(y->txn, &y->list);
    }
    at = name_set_put(&y->names, member, &added);
    if (!added) {
        scores_of(y)[at] = combined(y, scores_of(y)[at], score);
        return OK;
    }
    buf_append(&y->scores, &score, sizeof score);
    TRY(txn_permit(y->txn, table_bytes(y)));
    if (is_too_large(y))
        begin_list(y);
    return OK;
}

enum err tally_remove(struct tally *y, struct slice member)
{
    return y->lists || name_set_has(&y->names, member) ? tally_add(y, member, NAN) : OK;
}

static int by_name(const struct element_pair *a, const struct element_pair *b, const void *context)
{
    (void)context;
    return slice_compare(a->name, b->name);
}

static double score_at(const struct element_list *l, size_t i)
{
    double score;

    memcpy(&score, element_list_value(l, i).data, sizeof score);
    return score;
}

static enum err finish_list(struct tally *y, bool scores, struct element_list *out)
{
    const struct element_list *l = &y->list;

    element_list_sort(&y->list, by_name, NULL);
    for (size_t i = 0; i < l->count;) {
        struct slice member = element_list_name(l, i);
        double score = score_at(l, i);

        for (i++; i < l->count && slice_equal(element_list_name(l, i), member); i++)
            score = combined(y, score, score_at(l, i));
        if (!isnan(score))
            list_add(out, member, score, scores);
        TRY(element_list_check(y->txn, out));
    }
    return OK;
}

enum err tally_finish(struct tally *y, bool scores, struct element_list *out)
{
    if (y->lists)
        return finish_list(y, scores, out);
    for (size_t i = 0; i < y->names.count; i++)
        if (!isnan(scores_of(y)[i]))
            list_add(out, name_set_at(&y->names, i), scores_of(y)[i], scores);
    return OK;
}
