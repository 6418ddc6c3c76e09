/*
 * transfer.h - a value that MOVE has taken to another database while its rows are still in the old one. Private to the working set.
 *
 * Each database is a column family, and two families do not become durable together. So MOVE leaves the value in the old family, under a
 * transfer row in place of its record, and the log's effects refer to that row (docs/internals/log-and-recovery.md R14).
 *
 *   step      what happens                                                                     where
 *   commit    the transfer row, the key's deletion and its changed elements are written        move.c
 *   copy      the rows are copied to the new family, under a new id                            transfer_copy.c
 *   switch    the object gets that id, and is an ordinary object from then on                  transfer_copy.c
 *   release   the recovery position has passed the MOVE: the old rows become garbage           transfer.c
 *
 * (1) The transfer row and its rows never change. They stay until the release, so replay can always redo the MOVE.
 * (2) Until the switch, the moved object (the target) reads its rows from the old family and keeps its changes in memory. Nothing of it is
 *     written to the new family, and the writer does not advance any recovery position past it.
 * (3) Whoever must write the target's rows earlier completes the copy itself (txn_own_rows). That needs no other slot and no flush.
 * (4) Whoever stops the world completes and releases all transfers first. So views, full syncs, FLUSHDB and SWAPDB never meet one.
 * Lock order: slots, gate, `copying`, `lock`.
 */
#ifndef CAIRN_ENGINE_SET_WRITER_TRANSFER_H
#define CAIRN_ENGINE_SET_WRITER_TRANSFER_H

#include "engine/set/writer/writer.h"
#include "engine/set/writer/sorted_files.h"

struct txn;

struct transfer {
    struct transfer *next; /* under transfers.lock */
    /* Constant once it is committed */
    struct space *from;
    slot_t slot;
    lsn_t position; /* of the effect MOVE */
    struct buf key, record;
    /* Changed with both the slot and transfers.lock locked */
    struct txn *owner;  /* has not committed its part yet; this layer only compares it with NULL */
    struct obj *target; /* NULL: before replay has claimed it, after the switch, or after the key was deleted */
    struct space *to;   /* NULL: never claimed */
    /* Under the slot's lock */
    lsn_t before;       /* a position before the target's first effect */
    struct obj *source; /* until the transfer row is handed to the store */
    bool captured;      /* so are the elements that were changed before the MOVE */
    bool switched;
    /* Under transfers.copying */
    struct rows_copy copy; /* its ids are constant; both are 0 if the value has no rows */
    bool guarded;          /* the garbage row of copy.to_id is on disk */
};

/* ---- transfer.c ---- */

enum err transfers_load(struct set *s) WARN_UNUSED; /* at the start: those whose rows the store has */

/* Lists a transfer of the value in `record`, which is valid. */
struct transfer *transfer_add(struct set *s, struct space *from, struct slice key, struct slice record, lsn_t position, struct txn *owner);
void transfer_set_target(struct set *s, struct transfer *x, struct obj *target);
void transfer_set_owner(struct set *s, struct transfer *x, struct txn *owner);
/* The latest transfer of the key at or before a position; NULL if there is none. The key's slot is locked. */
struct transfer *transfer_before(struct set *s, struct slice key, lsn_t position);

/* The transfer whose target is o, or NULL. The slot is locked. */
struct transfer *transfer_find(struct set *s, const struct obj *o);
static inline struct transfer *transfer_of(struct set *s, const struct obj *o)
{
    return __builtin_expect(atomic_load_explicit(&writer_of(s)->transfers.targets, memory_order_relaxed) > 0, 0) ? transfer_find(s, o)
                                                                                                                 : NULL;
}

static inline bool transfers_exist(struct set *s)
{
    return atomic_load_explicit(&writer_of(s)->transfers.count, memory_order_relaxed) > 0;
}

/* Whether the id belongs to a copy that is being made, whose garbage row must not be acted on yet. The id's slot is locked. */
bool transfers_use_id(struct set *s, uint64_t id);

/* For the writer: whether a step has something to do, and one such step. The step takes `pass`. */
bool transfers_are_due(struct set *s);
enum err transfers_step(struct set *s) WARN_UNUSED;

/*
 * Rule (4), with `pass` held; locked: all slots are held too. It leaves out transfers that are not committed, and does nothing during
 * replay. A failure ends the process.
 */
void transfers_complete(struct set *s, bool locked);
/* The same for the transfers before the replay position, which is that of a FLUSHDB or SWAPDB. The world is stopped. */
enum err transfers_complete_in_replay(struct set *s) WARN_UNUSED;

/* In replay, with the world stopped: the database is flushed, and the later transfers from it will be redone. NULL: all, at the close. */
void transfers_forget(struct set *s, const struct space *from);

/* ---- transfer_copy.c ---- */

enum transfer_locking {
    TRANSFER_HAS_SLOT,
    TRANSFER_WAITS,
    TRANSFER_GIVES_WAY, /* if a long command holds the slot, the switch is left to a later call */
};

/* With `pass` held: copies a piece, and switches if it was the last. Gives the key up if its rows are damaged. */
enum err transfer_advance(struct set *s, struct transfer *x, enum transfer_locking locking) WARN_UNUSED;

/* The two steps of rule (3). The store has all rows of the transfer. *done: the copy is complete. */
enum err transfer_copy_piece(struct set *s, struct transfer *x, bool gate_held, bool *done) WARN_UNUSED;
void transfer_switch(struct set *s, struct transfer *x); /* the slot is locked */

#endif
