/*
 * elements.h - elements of one BIG hash, list, set, sorted set or stream in memory: the working set of its rows.
 *
 *   clean    as in the store; may be forgotten at any time, then the table is no longer complete
 *   active   changed since the writer last took the changes: in `changes`, once each
 *   flying   taken by the writer, not settled yet: its bytes stay as they are; a change makes a new element of it
 *
 * A removed element that the store may have stays as a tomb until its removal has landed. A clean tomb notes that the store lacks a
 * name. While the table is complete, what is not in it does not exist. Which of the three an element is, its generation tells:
 *
 *   0 .. landed: clean      .. generation - 1: flying      == generation: active
 *
 * so that the writer takes and settles any number of changes in one step, under the slot's lock, and turns them into
 * rows without it. A member of a sorted set has two rows; the second, by score, follows from the first: an element
 * remembers the score that the store's row has (was, stored), and the store is told the difference.
 *
 * Everything here is guarded by the slot's lock, except that the writer reads what is flying without it.
 */
#ifndef CAIRN_ENGINE_SET_OBJECT_ELEMENTS_H
#define CAIRN_ENGINE_SET_OBJECT_ELEMENTS_H

#include "base/buf.h"
#include "base/prefetch.h"
#include "base/slice.h"
#include "base/types.h"
#include "engine/set/object/obj.h"
#include "engine/set/object/order.h"
#include "engine/set/object/sequence.h"

struct score_windows;

struct element {
    uint32_t hash;       /* hash_name(name); of an index: mixed from it; of a stream: ordered_hash(name) */
    uint32_t name_size;
    uint32_t value_size;
    uint32_t at;         /* active: place in changes */
    uint32_t generation;
    uint8_t tomb;
    union {
        uint8_t was;     /* sorted set: the store has a row by score of it, with the score `stored` behind the value */
        uint8_t joined;  /* stream: no row lies between it and the element before, which is in memory (ordered.c) */
    };
    uint8_t sure;        /* active: the store surely has no row of it */
    uint8_t replaced;    /* flying: no longer in the table, freed when settled */
    uint8_t referenced;  /* used since the eviction hand last passed */
    uint8_t has_room;    /* for a stored score: it was made while its table was scored */
    uint8_t has_score;   /* changed, and no tomb: it has a row by score */
    uint8_t bytes[];     /* name, value, then in sorted sets the stored score */
};

enum { ELEMENTS_PLACE_BIT = 19 }; /* hash bits from here on choose the place in a segment, those from 0 the segment */

struct segment {
    uint64_t *cells;
    uint32_t capacity, used;
};

/* What the store has under the object's id (early.c). */
enum elements_rows {
    ROWS_NAMED, /* rows that a record may refer to. Between transactions this is the state of every object */
    ROWS_NONE,  /* nothing: the id was given out in the running transaction */
    ROWS_EARLY, /* rows that the running transaction has written early, and a garbage row */
};

/* The eviction hand's way through all elements (elements_trim.c). */
struct elements_pass {
    uint64_t choice; /* of regions (region.h) */
    uint64_t left;   /* segments, or rows of a stream; 0: no pass is under way */
    bool has_ended;  /* and the hand has not left the object yet (sweep.c) */
};

/* All live elements of a complete table, in the order of the last sorted walk (sorted_walk.c). */
struct elements_sorted {
    sequence_key *key;
    size_t count, bytes;
    const struct element *list[];
};

struct elements {
    struct segment *segments; /* linear hashing: the table grows by one segment at a time */
    uint32_t segment_count, segment_capacity, segment_mask, hand;
    uint32_t segment_cells;   /* capacity of the largest there has been */
    uint32_t hash_min;        /* no element, in memory or in the store, has a smaller hash (walks.c) */
    size_t count;             /* tombs included */
    uint64_t changed;         /* counts changes, for walks */
    bool complete;            /* all elements of the object are here */
    bool scored;              /* a sorted set: elements carry a stored score */
    bool sparse;              /* scored, but only elements with a finite score have a row by it (obj_is_sparse); never has an order */
    bool ordered;             /* a stream: order is always there */
    bool end_joined;          /* ordered: no row lies behind the last one in memory */
    bool too_long;            /* fetching all elements was given up, because they take too much memory */
    bool orphan;              /* the object is gone; whoever settles frees this */
    bool flying;              /* changes are with the writer, not settled */
    uint8_t rows;             /* enum elements_rows */
    uint8_t crowding;         /* of the rows in the store, for random draws (draw.h) */
    uint64_t rank_cost;       /* of the ranks and ranges that the store was asked for, in rows read */
    uint64_t read_cost;       /* of draws and searches in the store, in rows read (fetch.c) */
    uint64_t fetched_below;   /* all elements with a smaller hash, or index in a list, are here (fetch.c) */
    uint32_t generation, landed;
    struct element **changes;
    size_t change_count, change_capacity;
    size_t flying_count;
    struct element **dead;    /* replaced while flying */
    size_t dead_count, dead_capacity;
    struct order *order;      /* of a complete sorted set; NULL: not asked for lately */
    uint64_t order_hand;      /* ordered: rank at which forgetting goes on */
    size_t order_bytes;       /* its part of bytes */
    bool order_used;          /* since the eviction hand last passed */
    struct score_windows *windows; /* scored; NULL: it has never had one */
    struct elements_sorted *sorted; /* NULL: there has been no such walk since the last change */
    void *notes;              /* txn_notes */
    struct elements_pass pass;
    size_t bytes;             /* of everything */
    size_t change_bytes;      /* of what is active */
    size_t change_bytes_seen; /* when a transaction last counted them (txn_memory.held_bytes) */
    size_t charged, charged_dirty; /* what the set's figures have of elements_memory and elements_dirty_memory */
};

/* What the writer takes: a list of flying elements. */
struct elements_flight {
    struct elements *elements;
    struct element **list;
    size_t count;
    struct element **tombs; /* those of the list; found by the writer */
    size_t tomb_count, tomb_capacity;
    size_t dirty;           /* what the set's figures have of it */
    uint64_t id;
    uint64_t members;       /* the object's count when they were taken */
    slot_t slot;
    uint8_t type;
    uint32_t generation;
};

/*
 * What it takes to write one change: its place in `changes`, its rows in the flight, and the space to sort them. For a short element that
 * is twice its own size, so it counts as used from the change on.
 */
static inline size_t elements_writing_cost(const struct elements *e)
{
    return e->scored ? 96 : 64;
}

static inline size_t elements_memory(const struct elements *e)
{
    return e->bytes + (e->change_count + e->flying_count) * elements_writing_cost(e);
}

/* The part of that which the active changes take. */
static inline size_t elements_dirty_memory(const struct elements *e)
{
    return e->change_bytes + e->change_count * elements_writing_cost(e);
}

struct elements *elements_new(enum obj_type type, bool complete);

/* The object needs it no more. Frees it, or leaves that to elements_settle if changes are with the writer. */
void elements_drop(struct elements *e);

/* Tombs included; NULL if there is none, which tells something only if the table is complete. */
struct element *elements_find(const struct elements *e, uint32_t hash, struct slice name);

static inline struct slice element_name(const struct element *el)
{
    return slice_of(el->bytes, el->name_size);
}

static inline struct slice element_value(const struct element *el)
{
    return slice_of(el->bytes + el->name_size, el->value_size);
}

static inline void element_prefetch(const struct element *el)
{
    prefetch_bytes(el, 2 * sizeof *el);
}

/* Changes. old: sorted sets only, the score until now, NULL if the member is new (value is the new score). */
void elements_put(struct elements *e, uint32_t hash, struct slice name, struct slice value, const double *old);
void elements_remove(struct elements *e, uint32_t hash, struct slice name, const double *old);

/* Lists: as elements_find; and as shift_rows, where false means that a row is missing. */
struct element *elements_at(const struct elements *e, uint64_t index);
bool elements_shift(struct elements *e, uint64_t from, uint64_t to, int64_t by);

/* Gives up the segments that a table no longer needs after many removals. No walk over the table may be open. */
void elements_compact(struct elements *e);

/* Another value of the same size for an element that is no tomb: no change, so that it reaches the store with the next one only. */
void elements_note(struct elements *e, struct element *el, struct slice value);

/* An element as the store has it, which must not be in the table. */
struct element *elements_remember(struct elements *e, uint32_t hash, struct slice name, struct slice value);
/* The same for a name that the store lacks. Not for streams. */
void elements_remember_absent(struct elements *e, uint32_t hash, struct slice name);

/* The order of a complete sorted set, made if it is not there; and away with it. */
struct order *elements_order(struct elements *e);
void elements_order_drop(struct elements *e);
void elements_order_weigh(struct elements *e); /* the order has changed: so has what it weighs */

void elements_sorted_drop(struct elements *e);
void elements_window_drop(struct elements *e, size_t index); /* if e->windows has one there */

/* The writer: takes the changes (there must be some); says that they have landed. */
void elements_take(struct elements *e, struct elements_flight *f);
void elements_settle(struct elements_flight *f);

/* All changes have landed otherwise. */
void elements_landed(struct elements *e);

/* ---- elements_trim.c: forgetting clean elements ---- */

void elements_trim_all(struct elements *e);

/*
 * The next step of a pass, or the first of a new one by this choice of regions. It stops early when `enough` bytes are freed. Returns
 * whether the pass has ended. An order in use keeps all members if they take at most `order_max` bytes; otherwise the order goes first.
 */
bool elements_trim_step(struct elements *e, uint64_t choice, size_t enough, size_t order_max);

/* Whether the element is to be forgotten now. A pass by the clock spares one that was used, and clears its mark. */
enum elements_victims { VICTIMS_ALL, VICTIMS_OF_PASS };
bool element_is_given_up(const struct elements *e, struct element *el, enum elements_victims victims);

/* ---- ordered.c: elements in the order of their names, with what is known of the gaps ---- */

/* A number that never falls from one name to a later one; most names are told apart by it. */
uint64_t ordered_number(struct slice name);
uint32_t ordered_hash(struct slice name); /* of every element of a stream */
/* el takes the place of `before`; either may be NULL or a tomb. */
void ordered_replace(struct elements *e, const struct element *before, struct element *el);
/* In front of the first element at or behind the name. */
struct order_place ordered_find(const struct elements *e, struct slice name);
/* Whether nothing lies between the elements on both sides of a place. */
bool ordered_joined(const struct elements *e, struct order_place place);
void ordered_join(struct elements *e, struct order_place place);
/* A clean element as the store has it, which must not be in the table. Returns its place. */
struct order_place ordered_remember(struct elements *e, struct slice name, struct slice value);
/* The elements from `from` to before `to` go. The caller deletes the store's rows in the same change, so clean ones leave no tomb. */
void ordered_drop(struct elements *e, struct slice from, struct slice to);
/* Looks at up to `most` rows from order_hand on, until `enough` bytes are freed. Returns at how many it has looked. */
uint64_t ordered_trim(struct elements *e, enum elements_victims victims, uint64_t most, size_t enough);

/* Inside the room: takes an element out of the table and frees it; frees one that is in no table; a cell's element. */
void elements_forget(struct elements *e, struct element *el);
void element_free(struct elements *e, struct element *el);
void elements_shrink(struct elements *e, struct segment *s); /* gives up most cells of a segment that is nearly empty */
static inline struct element *element_of_cell(uint64_t cell)
{
    return (struct element *)(uintptr_t)(cell & UINT64_C(0xffffffffffff));
}

/* How the names of list elements are kept: 8 bytes, most significant first; and their hash. */
static inline uint32_t elements_index(uint64_t index, uint8_t name[8])
{
    enum { NEAR_BITS = 5 }; /* so many neighbours */
    uint32_t mixed = (uint32_t)((index >> NEAR_BITS) * UINT64_C(0x9E3779B97F4A7C15) >> 32);
    uint64_t big_endian = __builtin_bswap64(index);

    memcpy(name, &big_endian, sizeof big_endian);
    /* Neighbours meet in one segment, in cells side by side: lists are written and read in order. */
    return mixed ^ (uint32_t)(index << ELEMENTS_PLACE_BIT);
}
uint64_t elements_index_of(struct slice name);

/* The rows of a changed element: itself always; in sorted sets the row of its old score goes, that of its score comes. */
enum element_row { ELEMENT_ITSELF, ELEMENT_OLD_SCORE, ELEMENT_SCORE };

/* Whether there is such a row of a changed member, and by which score. */
bool element_score(const struct element *el, enum element_row which, double *score);

/* Writes the key of a row that there is; value borrows from the element; tomb: the store's row goes. */
void element_row(const struct element *el, enum element_row which, enum obj_type type, slot_t slot, uint64_t id,
                 struct buf *key, struct slice *value, bool *tomb);

#endif
