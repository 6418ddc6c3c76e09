/*
 * value_walk.h - a value of any type as a sequence of parts: what RDB files, DUMP, digests, copies and commands for other servers are
 * made of. A part is an element (list element; set member; hash field and its value; sorted-set member and its score), or the next
 * piece of a string.
 *
 * The value is read from an object under its slot's lock, or from a key of a view (engine/set/copy/view.h). The steps of a type
 * (struct type, `next`) are written once for both, against the record and the rows that value_rows_* and value_row give.
 *
 *     struct value_walk w;
 *     struct value_part part = {0};
 *     TRY(value_walk_object(t, o, &w));
 *     while ((e = value_next(&w, &part)) == OK) ...        (borrowed until the next call)
 *     value_walk_end(&w);
 *     if (e != ERR_NOT_FOUND) return e;                    (ERR_NOT_FOUND is the end)
 *
 * The object must not change meanwhile. What is walked must stay where it is, and so must the walk.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_VALUE_WALK_H
#define CAIRN_ENGINE_TYPE_COMMON_VALUE_WALK_H

#include "base/err.h"
#include "base/slice.h"
#include "engine/set/copy/view.h"
#include "engine/set/txn/txn.h"

struct type;

/* Fields that a type does not use stay zero. */
struct value_part {
    struct slice name;  /* list element, set member, field, sorted-set member, piece of a string */
    struct slice value; /* of a field */
    double score;       /* never NaN */
    unsigned kind;      /* 0: an element. Types whose values hold more than that number the rest as they like */
};

struct value_walk {
    const struct type *type;
    struct slice key;
    enum obj_form form;
    uint8_t marks;
    uint64_t count;     /* parts to come; of a string its bytes */
    struct slice value; /* of the record */
    bool any_order;     /* the caller may set it before the first step: an order of the parts need not be looked up */

    /* The last row that value_row gave; borrowed until the next. */
    struct set_view_row row;

    /* Where the type's steps are: theirs alone, zero at the beginning. */
    bool started;
    struct slice run, tail, chunk; /* bytes still to be walked */
    size_t at;
    uint64_t rows, position, chunk_at;
    uint64_t own[16]; /* bytes that a part may borrow */
    struct buf whole; /* the same for a part that is put together from rows; value_walk_end frees it */

    /* Private */
    struct txn *txn;
    struct obj *o;
    struct set_view *view;
    const struct set_view_key *view_key;
    struct txn_cursor cursor;
    struct sequence *sorted; /* the rows of a view, if they have another order than by hash */
    bool open;
};

/*
 * o was found by txn_read, txn_write or txn_peek. ERR_COLD: the walk is long and must be done where waiting is allowed; also when a
 * step needs the disk. ERR_INVALID: a type that this program does not know.
 */
enum err value_walk_object(struct txn *t, struct obj *o, struct value_walk *w) WARN_UNUSED;
enum err value_walk_key(struct set_view *view, const struct set_view_key *key, struct value_walk *w) WARN_UNUSED;
enum err value_next(struct value_walk *w, struct value_part *part) WARN_UNUSED;
void value_walk_end(struct value_walk *w);

/* ---- For the steps of a type: the rows of a BIG value ---- */

/* Begin with one of these; a second call begins anew. */
enum err value_rows_named(struct value_walk *w) WARN_UNUSED;                   /* as element_order.h says, unless any_order is set */
enum err value_rows_indexed(struct value_walk *w, uint64_t first) WARN_UNUSED; /* ascending; first: the lowest that there can be */
/* Ascending by score and member. No member is below this place (-INFINITY and an empty member: nothing is known). */
enum err value_rows_scored(struct value_walk *w, double score, struct slice member) WARN_UNUSED;

/* Of a stream: by name. */
enum err value_rows_ordered(struct value_walk *w) WARN_UNUSED;

/* The next row into w->row; ERR_NOT_FOUND: there are no more. */
enum err value_row(struct value_walk *w) WARN_UNUSED;

/* ERR_CORRUPT that names the key. */
enum err value_damaged(const struct value_walk *w);

/* The next entry of the packed run w->run (engine/type/common/packed.h); false: the end. */
bool value_run_next(struct value_walk *w, struct slice *entry);

#endif
