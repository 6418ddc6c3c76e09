/*
 * rename_priv.h - what commits and replay must do for keys that are renamed (rename.c) or moved (move.c).
 */
#ifndef CAIRN_ENGINE_SET_TXN_RENAME_PRIV_H
#define CAIRN_ENGINE_SET_TXN_RENAME_PRIV_H

#include "engine/set/txn/txn_priv.h"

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

/* ---- move.c ---- */

/* While the transaction has uncommitted transfers: a look-up has found o, which may be changed next. */
void move_found(struct txn *t, const struct obj *o);
/* The commit. The effect MOVE of that source has got its position. */
void move_stamp(struct txn *t, const struct obj *source, lsn_t position);
/* The commit: how many bytes of changed elements must be written with the transfer rows. */
size_t move_changed_bytes(const struct txn *t);
/* The commit: adds the transfer rows and those elements to the flight, or to the transaction's batch if that is NULL. */
void move_put_rows(struct txn *t, struct flight *flight);
/* The commit: the store has these rows, or a parcel has. */
void move_committed(struct txn *t);

#endif
