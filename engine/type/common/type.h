/*
 * type.h - the data types: one row for each, with what everybody else needs to know of it. ../README.md says how to add one.
 *
 * Whoever handles values of any type (RDB, DUMP, COPY, DEBUG DIGEST, replication, slot moves, MEMORY USAGE) asks the row and
 * names no type. Only commands about one type call that type's own functions.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_TYPE_H
#define CAIRN_ENGINE_TYPE_COMMON_TYPE_H

#include "base/buf.h"
#include "base/err.h"
#include "engine/type/common/effect_run.h"
#include "engine/type/common/value_walk.h"

/* A sum over a value (DEBUG DIGEST): what has an order is mixed into it, what has none is added. */
struct value_digest {
    void *sum;
    void (*mix)(void *sum, struct slice bytes);
    void (*add)(void *sum, struct slice bytes);
    void (*add_pair)(void *sum, struct slice left, struct slice right);
    void (*add_timed_pair)(void *sum, struct slice left, struct slice right); /* add_pair for a hash field that has a TTL */
};

/* A value that is put together from parts. Zeroed, with txn and o, is the beginning; free `last` at the end. */
struct value_build {
    struct txn *txn;
    struct obj *o; /* new and empty at first; may be another struct for each part: the slot's lock may be let go between two */
    /* Private to the type: the part before. */
    double last_score;
    struct buf last;
};

struct type {
    enum obj_type id;
    const char *name; /* what TYPE says */
    const char *(*encoding)(const struct obj *o); /* what OBJECT ENCODING says */

    bool pieces;        /* the parts are pieces of one string of bytes, and count is its length */
    bool distinct;      /* no two parts have the same name; whoever reads outside bytes checks it */
    uint64_t count_max; /* what a value from outside may have; 0: no limit */

    /* The next part of a walk, beginning with the record; ERR_NOT_FOUND: the end. In the value's order, if it has
     * one and w->any_order is not set. */
    enum err (*next)(struct value_walk *w, struct value_part *part);

    /* Adds a part to an object that is being built; count, marks and form are right after each. Emits nothing. May only fail as
     * a failing disk does, so what comes from outside was checked before. */
    enum err (*build)(struct value_build *b, const struct value_part *part);

    /* Adds a part to the commands that make the value on any server, this one or a Redis: effect_run_add and the like. */
    void (*command)(struct effect_run *run, const struct value_part *part);

    /* Optional: all commands of a copy of `from`, for a type whose commands do not follow the order of its parts. */
    enum err (*copy_commands)(struct effect_run *run, struct txn *t, struct obj *from);

    /* Optional: the size of the value in the log, for a type whose `copy` logs it as one argument of one command. */
    uint64_t (*copy_bytes)(const struct obj *from);

    void (*digest)(const struct value_digest *d, const struct value_part *part);

    /* value_copy (engine/type/common/value_copy.h); most use value_copy_parts. */
    enum err (*copy)(struct txn *t, struct obj *from, struct obj *to);

    /* Whether a PACKED run of another node is sound and has so many elements. NULL: values are never PACKED. */
    bool (*packed_sound)(struct slice run, uint64_t count);
};

/* Returns the row from the table in engine/type/type_table.c. NULL: no type, or one that this program does not know. */
const struct type *type_of(unsigned type);

/* What o's value adds to *d. scratch: for what is in pieces; cleared first. */
enum err value_digest(struct txn *t, struct obj *o, struct buf *scratch, const struct value_digest *d) WARN_UNUSED;

/* Bytes of the rows of a value, from the mean of the first `samples` rows (0: all). The object itself is not in it: obj_memory. */
enum err value_rows_memory(struct txn *t, struct obj *o, uint64_t samples, uint64_t *bytes) WARN_UNUSED;

/* Packed runs of names, or of names with a value each. */
bool packed_names_sound(struct slice run, uint64_t count);
bool packed_pairs_sound(struct slice run, uint64_t count);

#endif
