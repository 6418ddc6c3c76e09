/*
 * flight.h - what the writer has picked and not landed yet: rows in key order, and where they came from.
 *
 * Small rows (records, hints, garbage) are copied while their slot is locked. Changed elements of BIG objects are only
 * taken: they stay as they are until they are settled, and their rows are made from them when they are asked for.
 * One user, under the set's `pass`. Kept from pass to pass, while they follow each other: fresh memory for each would be a tenth
 * of the writer's time in page faults (perf).
 */
#ifndef CAIRN_ENGINE_SET_WRITER_FLIGHT_H
#define CAIRN_ENGINE_SET_WRITER_FLIGHT_H

#include "engine/set/writer/writer.h"

/* A row in the arena, or one of an element. */
struct flight_row {
    union {
        size_t key_at; /* the value lies behind the key */
        const struct element *element;
    };
    uint32_t key_size, value_size; /* in the arena */
    union {
        uint32_t elements; /* of an element: which of the flight's elements_flight */
        uint32_t order;    /* in the arena: the four bytes after the slot, which mostly decide a comparison */
    };
    uint8_t which;                 /* of an element: enum element_row */
    bool of_element, tomb;
};

struct flown {
    struct obj *o;
    msec_t hint_ms; /* of its expiry hint; 0: none */
    slot_t slot;
};

struct flight {
    struct space *space;
    struct buf arena, key, record;
    struct flight_row *rows;
    size_t row_count, row_capacity;
    size_t bytes; /* of all rows and of what it takes to write them, about */
    struct flown *objects;
    size_t object_count, object_capacity;
    struct elements_flight *elements;
    size_t elements_count, elements_capacity, elements_rowed;
    struct rank_change *sort; /* scratch */
    size_t sort_capacity;
    struct buf garbage;  /* struct garbage: the reaper gets these ids once the records that replace them have landed */
    lsn_t last;          /* the journal must be synced through it first */
    struct batch *batch; /* count rows and the floor */
    bool unordered;      /* some rows lie outside the slot that they were picked with (row_id_moved) */
    bool without_counts; /* this pass leaves the count rows and the floor to a later one */
    bool of_large_pass;  /* the pass began by flushing the memtables, and the next one will probably do so too */
    bool gives_way;      /* the pass does not wait for slots that are held for long */
    unsigned busy_slot;  /* the last slot that it has left out for that reason; SLOTS: none */
};

struct flight *flight_new(void);
void flight_free(struct flight *f);
void flight_clear(struct flight *f); /* all but the batch */
void flight_rest(struct flight *f);  /* an empty one gives its memory back */

/*
 * Gives an empty flight room for so many bytes of rows, because a buffer that grows needs both sizes while it is copied. A buffer that is
 * much larger is replaced too, because its memory is taken from the objects.
 */
void flight_reserve(struct flight *f, size_t bytes);

/* Add a row: f->key and f->record, or a copy of others. */
void flight_add_row(struct flight *f, bool tomb);
void flight_add_copy(struct flight *f, struct slice key, struct slice value, bool tomb);

/* Slot locked: adds the record of an object with its expiry hint; the object itself and what its elements changed, if anything. */
void flight_add_record(struct flight *f, const struct obj *o);
void flight_add_object(struct flight *f, struct obj *o, slot_t slot);

/* After a slot, no lock: rows of its elements; brings the slot's rows, those from `first` on, into order. */
void flight_finish(struct set *s, struct flight *f, size_t first);

/* A row for the store; both borrow until the next call. */
void flight_row_get(struct flight *f, size_t i, struct slice *key, struct slice *value, bool *tomb);

/* The size at which the writer has the memtables flushed, and the size from which a flight lands as a sorted file instead of in them. */
uint64_t flight_memtable_bytes_max(struct set *s);
uint64_t flight_ingest_bytes_min(struct set *s);

/* flight_land.c, no lock: syncs the journal through f->last, then writes all rows as one sorted file or as one batch. */
enum err flight_land(struct set *s, struct flight *f) WARN_UNUSED;

/* After that, with their slot locked: the changes of one object, or of all objects of a slot, are clean. Once is enough, twice no harm. */
void flight_settle_one(struct set *s, struct elements_flight *flight);
void flight_settle_elements(struct set *s, struct flight *f, slot_t slot);

#endif
