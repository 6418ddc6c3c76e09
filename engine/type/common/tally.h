/*
 * tally.h - combines the scores of equal members: what unions and differences of sets and sorted sets are made of.
 *
 * It is a hash table while that fits into txn_work_bytes. From then on members are listed as they come, and combined after an external
 * sort. Either way the scores of a member are combined in the order in which they were added.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_TALLY_H
#define CAIRN_ENGINE_TYPE_COMMON_TALLY_H

#include "engine/set/txn/txn.h"
#include "engine/type/common/element_list.h"
#include "engine/type/common/name_set.h"

/* Never returns NaN. */
typedef double tally_combine(double so_far, double score, const void *context);

struct tally { /* private */
    struct txn *txn;
    tally_combine *combine;
    const void *context;
    size_t bytes_max;
    struct name_set names;
    struct buf scores; /* double, by the name's place; NaN: removed */
    bool lists;
    struct element_list list;
};

/* combine may be NULL: the first score stays. */
void tally_init(struct tally *y, struct txn *t, tally_combine *combine, const void *context);
void tally_fini(struct tally *y);

/* The errors are those of element_list_check. A member that was removed cannot be added again. */
enum err tally_add(struct tally *y, struct slice member, double score) WARN_UNUSED;
enum err tally_remove(struct tally *y, struct slice member) WARN_UNUSED;

/* Adds each member to out once: with its score as the value, or with an empty one. Only tally_fini may follow. */
enum err tally_finish(struct tally *y, bool scores, struct element_list *out) WARN_UNUSED;

#endif
