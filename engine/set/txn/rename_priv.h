/*
 * rename_priv.h - what the rest of the working set must do for renamed keys (rename.c) and for their pending writes (parcel.c).
 */
#ifndef CAIRN_ENGINE_SET_RENAME_PRIV_H
#define CAIRN_ENGINE_SET_RENAME_PRIV_H

#include "engine/set/set_priv.h"

/* ---- rename.c ---- */

/* Before the value of o is given to another object. ERR_COLD: that needs a wait, and the transaction may not wait. */
enum err rename_prepare(struct txn *t, struct obj *o) WARN_UNUSED;

/* As touch, for an object whose record must reach the store in the step of rename_commit. */
struct touched *rename_touch(struct txn *t, struct obj *o);

/* Gives a key that has just taken over a value the expiry time of that value (0: none), and schedules its earliest expiring field. */
void rename_take_expiries(struct txn *t, struct obj *target, msec_t expire_ms);

/* The commit, with the objects stamped and the gate held: arranges that the records of all renamed keys reach the store together. */
void rename_commit(struct txn *t);

/* In replay, with the slot locked: whether the store may hold a value that a rename at or after `lsn` brought into the slot. */
bool rename_follows(struct set *s, struct space *space, slot_t number, lsn_t lsn);

/* Whether some key of the database may have its rows in the range of another slot. True if that cannot be read. */
bool rename_crossed_slots(struct set *s, struct space *space);

/* ---- parcel.c ---- */

/* Takes `f`, whose objects lie in these slots, and a buffer of struct garbage that the reaper gets once `f` has landed. */
void parcel_post(struct set *s, struct flight *f, struct buf *slots, struct buf *garbage);

/* With the slot locked, before any of its records or elements are written: lands and settles the parcels that have keys of it. */
void parcels_deliver_now(struct set *s, slot_t number);
static inline void parcels_deliver(struct set *s, slot_t number)
{
    if (__builtin_expect(atomic_load_explicit(&s->parcels.count, memory_order_relaxed) > 0, 0))
        parcels_deliver_now(s, number);
}

void parcels_deliver_locked(struct set *s);         /* all of them; every slot is locked */
enum err parcels_deliver_all(struct set *s);        /* all that are posted now; for the writer, which holds `pass` and no slot */
void parcels_discard(struct set *s);                /* at the close: the log has their changes */

#endif
