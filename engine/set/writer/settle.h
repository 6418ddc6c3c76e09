/*
 * settle.h - marks the objects of the writer's flight as written once it has landed.
 *
 * That needs their slot's lock. If a long command has taken the slot since they were picked, they are set aside, so that the flight can be
 * used for other slots. They are settled before anything else of their slot is picked, and before `pass` is released.
 */
#ifndef CAIRN_ENGINE_SET_WRITER_SETTLE_H
#define CAIRN_ENGINE_SET_WRITER_SETTLE_H

#include "engine/set/writer/flight.h"

enum {
    STEP_OBJECTS = 4096, /* about so many are picked or settled under one hold of a slot's lock */
    STEP_PAUSE_US = 50,  /* a mutex that is taken again at once would never get to those who wait for it */
};

/* Under pass. locked: the caller holds all slots. */
void settle_flight(struct set *s, struct flight *f, bool locked);

/* Under pass: a slot that has objects set aside; SLOTS if there is none. */
unsigned settle_aside_slot(const struct set *s);

/* Under pass and the slot's lock: settles what was set aside of it, if anything. */
void settle_aside(struct set *s, slot_t slot);

/* Under pass, with no slot locked. */
void settle_aside_of_free_slots(struct set *s);

/* For a transaction that holds the slot and has found flying elements in it: waits until they have landed, and settles them. */
void settle_elements_now(struct set *s, slot_t slot);

#endif
