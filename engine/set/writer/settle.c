/*
 * settle.c - an object that has not changed since it was picked becomes clean, and a tombstone is forgotten.
 *
 * A transaction may settle the elements of its slot by itself. They are in the writer's flight until the writer has had that slot, or has
 * set them aside under `aside.lock`.
 */
#include "engine/set/writer/settle.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "engine/set/cache/hints.h"
#include "engine/set/writer/writer_priv.h"

/* Entries of a flight that belong to one slot. */
struct part {
    struct space *space;
    slot_t slot;
    struct flown *objects;
    struct elements_flight *elements;
    size_t object_count, elements_count;
};

struct aside {
    struct aside *next;
    struct part part; /* it owns its arrays */
};

static void settle_object(struct set *s, struct slot *slot, struct obj *o)
{
    o->state &= ~STATE_HELD;
    if (!(o->state & STATE_FLYING))
        return; /* written through meanwhile: it is dirty again */
    o->state &= ~STATE_FLYING;
    if (o->state & STATE_AGAIN) {
        o->state &= ~STATE_AGAIN;
        return;
    }
    obj_clean(s, slot, o);
    if (o->state & STATE_TOMB)
        obj_forget(s, slot, o);
}

static void settle_elements(struct set *s, const struct part *p)
{
    for (size_t i = 0; i < p->elements_count; i++)
        flight_settle_one(s, &p->elements[i]);
}

static void settle_part(struct set *s, const struct part *p)
{
    settle_elements(s, p);
    for (size_t i = 0; i < p->object_count; i++) {
        if (p->objects[i].hint_ms != 0)
            hints_added(p->space, p->slot, p->objects[i].hint_ms);
        settle_object(s, &p->space->slots[p->slot], p->objects[i].o);
    }
}

/* ---- Set aside ---- */

static void *copy_of(const void *items, size_t bytes)
{
    void *copy = xmalloc(bytes + 1);

    return bytes > 0 ? memcpy(copy, items, bytes) : copy;
}

static void set_aside(struct set *s, const struct part *p)
{
    struct aside *a = xmalloc(sizeof *a);

    pthread_mutex_lock(&drain_of(s)->aside.lock);
    *a = (struct aside){drain_of(s)->aside.first, *p};
    a->part.objects = copy_of(p->objects, p->object_count * sizeof *p->objects);
    a->part.elements = copy_of(p->elements, p->elements_count * sizeof *p->elements);
    drain_of(s)->aside.first = a;
    pthread_mutex_unlock(&drain_of(s)->aside.lock);
}

/* The link to the slot's entry, or the end of the list. */
static struct aside **aside_find(struct set *s, slot_t slot)
{
    struct aside **at = &drain_of(s)->aside.first;

    while (*at != NULL && (*at)->part.slot != slot)
        at = &(*at)->next;
    return at;
}

unsigned settle_aside_slot(const struct set *s)
{
    return drain_of(s)->aside.first != NULL ? drain_of(s)->aside.first->part.slot : SLOTS;
}

void settle_aside(struct set *s, slot_t slot)
{
    struct aside **at = aside_find(s, slot), *a = *at;

    if (a == NULL)
        return;
    pthread_mutex_lock(&drain_of(s)->aside.lock);
    *at = a->next;
    pthread_mutex_unlock(&drain_of(s)->aside.lock);
    settle_part(s, &a->part);
    free(a->part.objects);
    free(a->part.elements);
    free(a);
}

void settle_aside_of_free_slots(struct set *s)
{
    for (const struct aside *a = drain_of(s)->aside.first; a != NULL;) {
        slot_t slot = a->part.slot;

        a = a->next;
        if (slot_lock_soon(s, slot)) {
            settle_aside(s, slot);
            lock_table_unlock(&s->locks, slot);
        }
    }
}

void settle_elements_now(struct set *s, slot_t slot)
{
    const struct aside *a;

    wait_landed(s);
    pthread_mutex_lock(&drain_of(s)->aside.lock);
    if ((a = *aside_find(s, slot)) != NULL)
        settle_elements(s, &a->part);
    else
        flight_settle_elements(s, drain_of(s)->flight, slot);
    pthread_mutex_unlock(&drain_of(s)->aside.lock);
}

/* ---- A flight ---- */

/* Up to `most` objects of one slot, and all its elements, from these entries on. */
static struct part part_at(struct flight *f, size_t object, size_t elements, size_t most)
{
    struct part p = {.space = f->space, .slot = f->objects[object].slot, .objects = &f->objects[object]};

    for (; object < f->object_count && f->objects[object].slot == p.slot && p.object_count < most; object++, p.object_count++)
        obj_prefetch(f->objects[object].o);
    p.elements = elements < f->elements_count ? &f->elements[elements] : NULL;
    for (; elements < f->elements_count && f->elements[elements].slot == p.slot; elements++)
        p.elements_count++;
    return p;
}

void settle_flight(struct set *s, struct flight *f, bool locked)
{
    struct part p;

    for (size_t i = 0, k = 0; i < f->object_count; i += p.object_count, k += p.elements_count) {
        if (!locked && i > 0 && f->objects[i - 1].slot == f->objects[i].slot)
            clock_nap_us(STEP_PAUSE_US);
        p = part_at(f, i, k, STEP_OBJECTS);
        if (locked) {
            settle_part(s, &p);
        } else if (slot_lock_or_give_way(s, p.slot, f->gives_way)) {
            settle_part(s, &p);
            lock_table_unlock(&s->locks, p.slot);
        } else {
            p = part_at(f, i, k, SIZE_MAX);
            set_aside(s, &p);
        }
    }
}
