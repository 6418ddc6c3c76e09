/*
 * element_walk.h - all named elements of a hash, a set or a sorted set, whichever form it has.
 *
 * value is empty for sets; for sorted sets it is the score, 8 bytes, little-endian double. The elements come in the collection's one
 * order (element_order.h). The object must not change while it is walked.
 *
 * A walk charges all elements to the work budget when it begins, and may return ERR_COLD then.
 *
 *     struct element_walk w;
 *     TRY(element_walk_begin(t, o, &w));
 *     while ((e = element_walk_next(&w)) == OK) ... w.name, w.value ...    (borrowed until the next call)
 *     element_walk_end(&w);
 *     if (e != ERR_NOT_FOUND) return e;                                    (ERR_NOT_FOUND is the end)
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_ELEMENT_WALK_H
#define CAIRN_ENGINE_TYPE_COMMON_ELEMENT_WALK_H

#include "base/err.h"
#include "base/slice.h"
#include "engine/set/txn/txn.h"
#include "engine/type/common/packed.h"

struct element_walk {
    struct slice name, value;
    bool pairs, big;         /* the rest is private */
    const struct obj *timed; /* the object, if it is a hash whose fields expire */
    struct packed packed;
    struct sequence *sorted; /* replaces the run of an intset that is stored in another order */
    struct txn_cursor cursor;
};

enum err element_walk_begin(struct txn *t, struct obj *o, struct element_walk *w) WARN_UNUSED;
/* A cheaper walk for results that do not depend on the order. */
enum err element_walk_begin_unordered(struct txn *t, struct obj *o, struct element_walk *w) WARN_UNUSED;
enum err element_walk_next(struct element_walk *w) WARN_UNUSED;
void element_walk_end(struct element_walk *w);

/* Of a hash whose fields expire: takes the time off a row's value; false: the field's time has come. */
bool element_shown(const struct txn *t, const struct obj *o, struct slice *value);

/* Whether each name has a value: hashes and sorted sets. */
static inline bool element_has_value(const struct obj *o)
{
    return o->type != OBJ_SET;
}

/* Whether a PACKED object has outgrown that form. */
static inline bool element_outgrown(const struct obj *o)
{
    return obj_count(o) > OBJ_PACKED_ENTRIES_MAX || o->value_size > OBJ_PACKED_BYTES_MAX;
}

/* So many bytes of names and values have come to a BIG hash or set, and gone from it. */
static inline void element_weigh(struct obj *o, size_t come, size_t gone)
{
    struct obj_big big = obj_big_get(o);

    big.first = big.first + come > OBJ_BIG_FIRST + gone ? big.first + come - gone : OBJ_BIG_FIRST;
    obj_big_set(o, &big);
}

/* PACKED to BIG for hashes and sets: every entry becomes a row; the count stays. Update the marks first. */
enum err element_make_big(struct txn *t, struct obj *o) WARN_UNUSED;

/*
 * After an element of a hash or set was removed: a BIG one that has become small is PACKED again. Without this, whoever
 * empties a large set finds its last members between the marks of all removed ones. Tried at few sizes only.
 */
void element_shrink(struct txn *t, struct obj *o);

/* Asks for these names' rows, so that a disk that is needed is noticed (ERR_COLD) before the command changes anything.
 * For commands that name several elements of a BIG object; `step` words apart. */
enum err element_warm(struct txn *t, struct obj *o, const struct slice *names, size_t count, size_t step) WARN_UNUSED;

/* Removes the named elements with a type's function for one, and deletes the key if it becomes empty. */
typedef enum err element_remover(struct txn *t, struct obj *o, struct slice name, bool *removed);
static inline enum err element_remove_many(struct txn *t, struct obj *o, const struct slice *names, size_t count, uint64_t *removed,
                                           element_remover *remove_one)
{
    uint64_t n = 0;

    TRY(element_warm(t, o, names, count, 1));
    for (size_t i = 0; i < count; i++) {
        bool one = false;

        TRY(remove_one(t, o, names[i], &one));
        n += one;
        if (obj_count(o) == 0) {
            txn_delete(t, o);
            break;
        }
    }
    *removed = n;
    return OK;
}

#endif
