/*
 * parcel.c - writes that a commit has prepared and leaves to the background: renamed keys with many changed elements (rename.c).
 *
 * A parcel is a flight of its own. Its records are copies, and its elements are flying, so it can be written without any slot's lock.
 *
 * (1) Parcels land in the order in which they were posted, each as one batch or one file.
 * (2) Nothing else of a parcel's slots is written or deleted before it has landed: whoever is about to do so delivers it first. The writer
 *     passes these slots before it moves the recovery position, because their objects stay dirty.
 * (3) A parcel's elements are settled slot by slot, under that slot's lock. It is freed with its last slot.
 * Lock order: slots, gate, `landing`, `lock`.
 */
#include "engine/set/writer/flight.h"

#include "base/alloc.h"
#include "engine/set/writer/writer_priv.h"

#include <stdlib.h>

struct parcel {
    struct parcel *next;
    uint64_t number;       /* ascending in the list */
    struct flight *flight;
    struct buf slots;      /* slot_t: those that are not settled yet */
    bool landed;
};

static size_t slot_count(const struct parcel *p)
{
    return p->slots.size / sizeof(slot_t);
}

static slot_t *slots_of(const struct parcel *p)
{
    return (slot_t *)p->slots.data;
}

static bool has_slot(const struct parcel *p, slot_t number)
{
    for (size_t i = 0; i < slot_count(p); i++)
        if (slots_of(p)[i] == number)
            return true;
    return false;
}

void parcel_post(struct set *s, struct flight *f, struct buf *slots, struct buf *garbage)
{
    struct parcel *p = xcalloc(1, sizeof *p), **end;

    *p = (struct parcel){.flight = f, .slots = *slots};
    f->garbage = *garbage;
    *slots = *garbage = (struct buf){0};
    pthread_mutex_lock(&writer_of(s)->parcels.lock);
    p->number = ++writer_of(s)->parcels.posted;
    for (end = &writer_of(s)->parcels.first; *end != NULL; end = &(*end)->next)
        continue;
    *end = p;
    atomic_fetch_add(&writer_of(s)->parcels.count, 1);
    pthread_mutex_unlock(&writer_of(s)->parcels.lock);
    set_wake_writer(s);
}

/* ---- Landing ---- */

static struct parcel *next_to_land(struct set *s, uint64_t last)
{
    struct parcel *p;

    pthread_mutex_lock(&writer_of(s)->parcels.lock);
    for (p = writer_of(s)->parcels.first; p != NULL && p->landed; p = p->next)
        continue;
    if (p != NULL && p->number > last)
        p = NULL;
    pthread_mutex_unlock(&writer_of(s)->parcels.lock);
    return p;
}

/* Lands the parcels up to the one with that number. */
static void land_through(struct set *s, uint64_t last)
{
    struct parcel *p;

    pthread_mutex_lock(&writer_of(s)->parcels.landing);
    while ((p = next_to_land(s, last)) != NULL) {
        flight_finish(s, p->flight, 0);
        writer_check(flight_land(s, p->flight));
        pthread_mutex_lock(&writer_of(s)->parcels.lock);
        p->landed = true;
        pthread_mutex_unlock(&writer_of(s)->parcels.lock);
    }
    pthread_mutex_unlock(&writer_of(s)->parcels.landing);
}

/* ---- Settling ---- */

static void settle_slot(struct set *s, struct parcel *p, slot_t number)
{
    size_t kept = 0;

    flight_settle_elements(s, p->flight, number);
    for (size_t i = 0; i < slot_count(p); i++)
        if (slots_of(p)[i] != number)
            slots_of(p)[kept++] = slots_of(p)[i];
    p->slots.size = kept * sizeof(slot_t);
}

/* Settles the slot, which is locked, in the parcels up to the one with that number. */
static void settle_through(struct set *s, slot_t number, uint64_t last)
{
    pthread_mutex_lock(&writer_of(s)->parcels.lock);
    for (struct parcel **at = &writer_of(s)->parcels.first, *p; (p = *at) != NULL && p->number <= last;) {
        if (has_slot(p, number))
            settle_slot(s, p, number);
        if (slot_count(p) > 0) {
            at = &p->next;
            continue;
        }
        *at = p->next;
        atomic_fetch_sub(&writer_of(s)->parcels.count, 1);
        flight_free(p->flight);
        buf_free(&p->slots);
        free(p);
    }
    pthread_mutex_unlock(&writer_of(s)->parcels.lock);
}

/* A slot of the oldest parcel, if its number is at most `last`. */
static bool first_slot(struct set *s, uint64_t last, slot_t *number)
{
    bool found;

    pthread_mutex_lock(&writer_of(s)->parcels.lock);
    found = writer_of(s)->parcels.first != NULL && writer_of(s)->parcels.first->number <= last;
    if (found)
        *number = slots_of(writer_of(s)->parcels.first)[0];
    pthread_mutex_unlock(&writer_of(s)->parcels.lock);
    return found;
}

/* ---- Both ---- */

void parcels_deliver_now(struct set *s, slot_t number)
{
    uint64_t last = 0;

    pthread_mutex_lock(&writer_of(s)->parcels.lock);
    for (const struct parcel *p = writer_of(s)->parcels.first; p != NULL; p = p->next)
        if (has_slot(p, number))
            last = p->number;
    pthread_mutex_unlock(&writer_of(s)->parcels.lock);
    if (last == 0)
        return;
    land_through(s, last);
    settle_through(s, number, last);
}

void parcels_deliver_locked(struct set *s)
{
    for (slot_t number; first_slot(s, UINT64_MAX, &number);)
        parcels_deliver_now(s, number);
}

enum err parcels_deliver_all(struct set *s)
{
    uint64_t last;

    if (atomic_load(&writer_of(s)->parcels.count) == 0)
        return OK;
    pthread_mutex_lock(&writer_of(s)->parcels.lock);
    last = writer_of(s)->parcels.posted;
    pthread_mutex_unlock(&writer_of(s)->parcels.lock);
    if (next_to_land(s, last) != NULL && atomic_load(&cache_of(s)->dirty_bytes) >= (int64_t)flight_ingest_bytes_min(s))
        TRY(writer_flush(s)); /* a file cannot be ingested over rows in the memtable */
    land_through(s, last);
    for (slot_t number; first_slot(s, last, &number);) {
        if (!slot_lock_or_give_way(s, number, true)) /* the next call, or the pick of each slot, settles the rest */
            break;
        settle_through(s, number, last);
        lock_table_unlock(&s->locks, number);
    }
    return OK;
}

void parcels_discard(struct set *s)
{
    for (slot_t number; first_slot(s, UINT64_MAX, &number);)
        settle_through(s, number, UINT64_MAX);
}
