/*
 * drain.c - writes the changed objects of one database to the store, in slot order. writer.c decides when.
 *
 *   pick (slot locked)      copies the records of a slot's dirty objects, takes the changed elements; they are FLYING
 *   finish (no lock)        makes rows of elements, sorts the slot's rows
 *   sync                    the journal, through the largest change copied
 *   land (no lock)          one sorted file by ingest when the piece is large, else one memtable batch
 *   settle (slot locked)    an object not changed meanwhile is clean; a tombstone is gone (settle.c)
 *
 * (1) A transaction that waits for a flight to land may hold slot locks: the writer therefore waits for a slot only
 *     some milliseconds while something is in the air.
 * (2) A large slot is picked and settled in steps, so that its clients do not wait for all of it. A step ends at an empty cell of the
 *     table: objects never move to before their home cell, so those that are still to be picked stay ahead.
 */
#include "engine/set/writer/flight.h"

#include "base/check.h"
#include "base/clock.h"
#include "engine/key/record.h"
#include "engine/key/row.h"
#include "engine/set/slot/counts.h"
#include "engine/set/slot/garbage.h"
#include "engine/set/writer/reclaim_saved.h"
#include "engine/set/writer/settle.h"
#include "engine/set/writer/transfer.h"
#include "engine/set/writer/writer_priv.h"

enum {
    PIECE_BYTES_TINY = 7 << 20,
    PIECE_BYTES_SMALL = 15 << 20,
    PIECE_BYTES_MIN = 31 << 20,
    PIECE_BYTES_MAX = 62 << 20,
    PIECES = 16,    /* of what may be dirty, between these bounds */
    LOCK_TRIES = 5, /* a millisecond each: a worker may have been preempted with the slot locked */
    AHEAD = 16,     /* objects that are prefetched */
    STEP_CELLS = 1024,
    RESTARTS_MAX = 8, /* of a slot whose table is resized between two steps; then the rest is one step */
};

/* ---- Dirty objects (slot locked) ---- */

void obj_dirty(struct set *s, struct slot *slot, struct obj *o)
{
    if (o->state & STATE_FLYING)
        o->state |= STATE_AGAIN;
    if (o->state & STATE_DIRTY)
        return;
    table_mark(&slot->table, o);
    o->state |= STATE_DIRTY;
    atomic_fetch_add_explicit(&cache_of(s)->dirty_bytes, obj_charged(o), memory_order_relaxed);
}

void obj_clean(struct set *s, struct slot *slot, struct obj *o)
{
    if (!(o->state & STATE_DIRTY))
        return;
    check(!(o->state & STATE_HELD));
    table_unmark(&slot->table, o);
    o->state &= ~STATE_DIRTY;
    atomic_fetch_sub_explicit(&cache_of(s)->dirty_bytes, obj_charged(o), memory_order_relaxed);
}

void record_of(const struct obj *o, struct buf *out)
{
    struct record r = {.type = o->type,
                       .form = o->form,
                       .marks = o->marks,
                       .last_change = o->last_change,
                       .expire_ms = o->expire_ms,
                       .count = obj_count(o),
                       .value = obj_value(o)};

    record_encode(out, &r);
}

void rows_resolve_blind(struct set *s, struct space *space, struct obj *o, struct batch *batch, struct buf *scratch)
{
    uint64_t id = o->state & STATE_BLIND ? blind_resolve(s, space, o, scratch) : 0;

    if (id == 0)
        return;
    row_garbage(scratch, o->slot, id);
    batch_put(batch, set_family(s, space), buf_slice(scratch), (struct slice){0});
    garbage_add(s->garbage, &(struct garbage){space->uid, o->slot, id});
}

/* ---- Pick ---- */

static void pick_object(struct set *s, struct flight *f, slot_t number, struct obj *o)
{
    uint64_t stale;

    if (transfer_of(s, o) != NULL) { /* it stays dirty until its rows are copied */
        drain_of(s)->hold_floor = true;
        slot_changed(f->space, number);
        return;
    }
    stale = o->state & STATE_BLIND ? blind_resolve(s, f->space, o, &f->key) : 0;
    if (stale != 0) {
        f->unordered |= row_id_is_moved(stale);
        row_garbage(&f->key, number, stale);
        buf_clear(&f->record);
        flight_add_row(f, false);
        buf_append(&f->garbage, &(struct garbage){f->space->uid, number, stale}, sizeof(struct garbage));
    }
    flight_add_record(f, o);
    o->state = (uint8_t)((o->state | STATE_FLYING | STATE_HELD) & ~(STATE_SURE | STATE_AGAIN));
    if (o->last_change > f->last)
        f->last = o->last_change;
    flight_add_object(f, o, number);
}

/* The dirty objects in the cells from..end that this flight lacks; some at a time, so that their cache misses overlap. */
static void pick_cells(struct set *s, struct flight *f, slot_t number, uint32_t from, uint32_t end)
{
    const struct table *table = &f->space->slots[number].table;

    for (uint32_t at = table_next_marked(table, from); at < end;) {
        struct obj *some[AHEAD];
        size_t count = 0;

        for (; count < AHEAD && at < end; at = table_next_marked(table, at + 1)) {
            some[count] = table_at(table, at);
            obj_prefetch(some[count++]);
        }
        for (size_t i = 0; i < count; i++)
            obj_prefetch_value(some[i]);
        for (size_t i = 0; i < count; i++)
            if ((some[i]->state & STATE_HELD) == 0)
                pick_object(s, f, number, some[i]);
    }
}

/* The first empty cell from `at` on, or the end of the table. */
static uint32_t gap_from(const struct table *table, uint32_t at)
{
    while (at < table->capacity && table_at(table, at) != NULL)
        at++;
    return at < table->capacity ? at : table->capacity;
}

struct picking { /* of one slot */
    uint32_t at, capacity;
    unsigned restarts;
    uint64_t piece_bytes;
};

/* One step. Returns whether more follow. */
static bool pick_objects(struct set *s, struct flight *f, slot_t number, struct picking *p)
{
    const struct table *table = &f->space->slots[number].table;
    size_t enough = f->object_count + STEP_OBJECTS;
    bool resumed = p->at > 0;

    if (resumed && p->capacity != table->capacity) {
        p->at = 0;
        p->restarts++;
    }
    p->capacity = table->capacity;
    do {
        uint32_t from = table_next_marked(table, p->at);

        p->at = gap_from(table, p->restarts < RESTARTS_MAX ? from + STEP_CELLS : table->capacity);
        pick_cells(s, f, number, from, p->at);
    } while (p->at < table->capacity && f->object_count < enough && f->bytes < p->piece_bytes);
    if (resumed && p->at == table->capacity) /* a table that grew and shrank again may have wrapped others around its end */
        pick_cells(s, f, number, 0, gap_from(table, 0));
    return p->at < table->capacity;
}

static bool has_unsaved(const struct slot *slot)
{
    return slot->counts_since != 0 || table_next_marked(&slot->table, 0) < slot->table.capacity;
}

/* Returns whether more steps follow. */
static bool pick_slot(struct set *s, struct flight *f, slot_t number, struct picking *p)
{
    struct slot *slot = &f->space->slots[number];

    parcels_deliver(s, number);
    if (pick_objects(s, f, number, p))
        return true;
    if (slot->counts_since != 0 && f->without_counts) {
        slot_changed(f->space, number);
    } else if (slot->counts_since != 0) {
        /* Through which position these counts are right: in replay, through the last delta; else, the slot being
         * locked, through everything appended. */
        lsn_t at = atomic_load(&s->replaying) != 0 ? slot->counts_at : set_log_tail(s);

        counts_row(&f->key, number);
        counts_encode(&f->record, slot, at);
        batch_put(f->batch, set_family(s, f->space), buf_slice(&f->key), buf_slice(&f->record));
        slot->counts_since = 0;
        slot->counts_at = at;
    }
    return false;
}

/* ---- Land, settle ---- */

/* Puts the piece into the store and settles its objects. */
static enum err land_piece(struct set *s, struct flight *f, bool locked)
{
    if (f->object_count == 0) {
        writer_set_in_air(s, false);
        return OK;
    }
    atomic_store(&drain_of(s)->piece_capacity, f->arena.capacity);
    TRY(flight_land(s, f));
    writer_set_in_air(s, false);
    settle_flight(s, f, locked);
    atomic_fetch_add(&drain_of(s)->drained, f->object_count);
    flight_clear(f);
    atomic_store(&drain_of(s)->piece_capacity, f->arena.capacity);
    return OK;
}

static bool lock_slot_soon(struct set *s, slot_t number)
{
    for (int i = 0; i < LOCK_TRIES; i++)
        if (slot_lock_soon(s, number))
            return true;
    return false;
}

static uint64_t piece_bytes(struct set *s)
{
    uint64_t dirty = atomic_load(&writer_of(s)->dirty_bytes_max), part = dirty / PIECES;

    if (flight_ingest_bytes_min(s) <= PIECE_BYTES_TINY) /* only a node with little memory ingests pieces this small */
        return PIECE_BYTES_TINY;
    if (dirty < 2 * PIECE_BYTES_MIN)
        return PIECE_BYTES_SMALL;
    return part < PIECE_BYTES_MIN ? PIECE_BYTES_MIN : part > PIECE_BYTES_MAX ? PIECE_BYTES_MAX : part;
}

bool drain_is_large(struct set *s)
{
    return atomic_load(&cache_of(s)->dirty_bytes) > (int64_t)flight_ingest_bytes_min(s);
}

/* The expected size of a pass's first piece. More objects become dirty while it is picked. */
static uint64_t next_piece_bytes(struct set *s)
{
    int64_t dirty = atomic_load(&cache_of(s)->dirty_bytes);
    uint64_t expected = dirty > 0 ? (uint64_t)(dirty + dirty / 4) : 0, most = piece_bytes(s);

    return expected < most ? expected : most;
}

uint64_t set_writer_needs(struct set *s)
{
    int64_t lacking = (int64_t)next_piece_bytes(s) - (int64_t)atomic_load(&drain_of(s)->piece_capacity);

    return lacking > 0 ? (uint64_t)lacking * 3 / 2 : 0; /* half as much again for the list of rows and the file's buffers */
}

/* The slot's changes stay in memory, so the log must keep them. */
static enum err leave_out(struct set *s, struct flight *f, slot_t number)
{
    slot_changed(f->space, number);
    drain_of(s)->hold_floor = true;
    f->busy_slot = number;
    return OK;
}

/* Adds the slot's dirty objects to the flight, and lands each piece that gets full. */
static enum err drain_slot(struct set *s, struct flight *f, slot_t number, bool locked)
{
    struct picking p = {.piece_bytes = piece_bytes(s)};
    size_t first = f->row_count;

    for (bool more = true; more;) {
        if (!locked && !lock_slot_soon(s, number)) { /* rule (1) */
            flight_finish(s, f, first);
            if (f->gives_way && long_hold_is(s, number))
                return leave_out(s, f, number);
            TRY(land_piece(s, f, false));
            first = f->row_count;
            if (!slot_lock_or_give_way(s, number, f->gives_way))
                return leave_out(s, f, number);
        }
        settle_aside(s, number);
        if (p.at == 0)
            slot_bits_clear(&f->space->changed, number);
        more = has_unsaved(&f->space->slots[number]);
        if (more && f->object_count == 0)
            writer_set_in_air(s, true);
        more = more && pick_slot(s, f, number, &p);
        if (!locked)
            lock_table_unlock(&s->locks, number);
        if (!more || f->bytes >= p.piece_bytes)
            flight_finish(s, f, first);
        if (f->bytes >= p.piece_bytes) {
            TRY(land_piece(s, f, locked));
            first = f->row_count;
        } else if (more && !locked) {
            clock_nap_us(STEP_PAUSE_US);
        }
    }
    return OK;
}

enum err drain_space(struct set *s, struct space *space, lsn_t floor, bool locked)
{
    struct flight *f = drain_of(s)->flight;
    struct family *family = set_family(s, space);
    enum err e = OK;

    f->space = space;
    if (drain_is_large(s))
        flight_reserve(f, next_piece_bytes(s));
    for (unsigned number = 0; e == OK && (number = slot_bits_next(&space->changed, number)) < SLOTS; number++)
        e = drain_slot(s, f, (slot_t)number, locked);
    if (e == OK)
        e = land_piece(s, f, locked);
    if (e == OK && !f->without_counts) {
        if (space->floor < floor && !drain_of(s)->hold_floor) /* a family's floor never falls: below it may be another database */
            space->floor = floor;
        row_node(&f->key, "floor", 0);
        buf_clear(&f->record);
        buf_append(&f->record, &space->floor, sizeof space->floor);
        batch_put(f->batch, family, buf_slice(&f->key), buf_slice(&f->record));
        e = store_write(s->store, f->batch);
        if (atomic_load(&space->shrunk_is_loaded))
            reclaim_save(s, space);
    }
    batch_reset_small(f->batch);
    return e;
}
