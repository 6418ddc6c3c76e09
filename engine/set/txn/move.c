/*
 * move.c - MOVE of a large value in constant time: the command, its commit and its replay. transfer.h has the design.
 *
 * In the old database the move is a rename to the transfer row, and it reaches the store in the same step as one (rename.c).
 * Replay redoes the two halves apart, because each database has its own recovery position.
 */
#include "engine/set/txn/move.h"

#include "base/num.h"
#include "base/spool.h"
#include "engine/key/record.h"
#include "engine/set/cache/weight.h"
#include "engine/set/txn/rename_priv.h"
#include "engine/set/txn/rows/rows_priv.h"
#include "engine/set/txn/work_budget.h"
#include "engine/set/writer/flight.h"
#include "engine/set/writer/transfer.h"
#include "engine/store/damage.h"

enum {
    IN_PLACE_BYTES_MIN = 512 << 10, /* a smaller value is copied sooner than the store is flushed for its transfer */
    TRANSFERS_MAX = 64,             /* at a time; further values are copied by their commands */
    DISK_COPIES = 2,                /* the copy, and the compaction of the old rows */
};

static size_t own_count(const struct txn *t)
{
    return t->changes.transfers.size / sizeof(struct transfer *);
}

static struct transfer *own(const struct txn *t, size_t i)
{
    return ((struct transfer *const *)(const void *)t->changes.transfers.data)[i];
}

static void own_add(struct txn *t, struct transfer *x)
{
    buf_append(&t->changes.transfers, (const void *)&x, sizeof(struct transfer *));
    t->changes.renames = true;
}

/* ---- The two halves ---- */

/* Writes the elements that were changed before the MOVE to the old family. `o` has them, and has not been changed since. */
static void capture(struct txn *t, struct transfer *x, struct obj *o)
{
    if (obj_elements(o) != NULL && obj_elements(o)->change_count > 0)
        rows_batch_changes(t, set_family(t->set, x->from), o);
    rows_land(t);
    x->captured = true;
}

/* Starts a transfer with the value of `source`. The caller takes the elements, and deletes `source`. */
static struct transfer *move_out(struct txn *t, struct obj *source)
{
    struct transfer *x;

    buf_clear(&t->record);
    record_of(source, &t->record);
    x = transfer_add(t->set, t->space, obj_key(source), buf_slice(&t->record), t->replay_lsn, t);
    x->source = source;
    own_add(t, x);
    rename_touch(t, source)->moves_out = true;
    return x;
}

static void source_delete(struct txn *t, struct obj *source)
{
    source->form = OBJ_PLAIN; /* its rows are the transfer's */
    txn_delete(t, source);
}

/* Creates the key in the selected database, with the value of the transfer. */
static struct obj *move_in(struct txn *t, struct transfer *x)
{
    const struct journal *journal = t->set->journal;
    struct record r;
    struct obj *o;

    check(record_decode(buf_slice(&x->record), &r) == OK);
    o = txn_create(t, buf_slice(&x->key), (enum obj_type)r.type);
    o->form = r.form;
    o->marks = r.marks;
    o->state &= ~STATE_SURE;
    obj_value_set(o, r.value);
    obj_count_set(o, r.count);
    x->before = t->options.replay ? t->replay_lsn - 1 : journal->tail(journal->context);
    transfer_set_target(t->set, x, o);
    if (o->form != OBJ_BIG) /* only in replay, which may have rebuilt the value in its small form */
        transfer_set_target(t->set, x, NULL);
    rename_take_expiries(t, o, r.expire_ms);
    return o;
}

/* ---- The command ---- */

/* Local effects share a position, so replay could not tell two transfers of one key in one frame apart. */
static bool has_moved(const struct txn *t, struct slice key)
{
    for (size_t i = 0; i < own_count(t); i++)
        if (slice_equal(buf_slice(&own(t, i)->key), key))
            return true;
    return false;
}

/* Damage and a full disk are better met by the command, which can answer with an error, than in the background. */
bool txn_moves_in_place(const struct txn *t, const struct obj *source)
{
    struct set *s = t->set;
    uint64_t bytes = weight_bytes(source);

    if (source->form != OBJ_BIG || bytes < IN_PLACE_BYTES_MIN || t->options.replay || t->db >= SET_DATABASES_MAX)
        return false;
    if (atomic_load(&writer_of(s)->transfers.barred) || atomic_load(&writer_of(s)->transfers.count) >= TRANSFERS_MAX ||
        has_moved(t, obj_key(source)))
        return false;
    return !store_is_damaged(s->store) && !store_has_suspects(s->store) && (txn_is_replay(t) || spool_disk_has(DISK_COPIES * bytes));
}

enum err txn_move(struct txn *t, struct obj *source, unsigned to_db)
{
    const unsigned from_db = t->db;
    const uint32_t usage = source->usage;
    char number[NUM_TEXT_MAX];
    struct elements *elements;
    struct transfer *x;
    struct obj *target;

    TRY(txn_raise_format(t, STORE_FORMAT_TRANSFERS));
    TRY(rename_prepare(t, source));
    x = move_out(t, source);
    elements = obj_elements(source);
    obj_elements_set(source, NULL);
    TXN_EFFECT(t, source, SLICE_LITERAL("MOVE"), obj_key(source), slice_of(number, num_format_i64(number, to_db)));
    source_delete(t, source);

    txn_select(t, to_db);
    target = move_in(t, x);
    target->usage = usage;
    obj_elements_set(target, elements);
    if (elements != NULL)
        elements->rows = ROWS_NAMED;
    TXN_EFFECT(t, target, SLICE_LITERAL("TOUCH"), obj_key(target));
    txn_select(t, from_db);
    return OK;
}

/* These rows land before the commit, so the step in the old database cannot be left to a parcel. */
void move_found(struct txn *t, const struct obj *o)
{
    for (size_t i = 0; i < own_count(t); i++) {
        struct transfer *x = own(t, i);

        if (x->target != o || x->captured)
            continue;
        touched_last(t, x->source)->through = true;
        capture(t, x, x->target);
    }
}

enum err txn_own_rows(struct txn *t, struct obj *o)
{
    struct transfer *x = transfer_of(t->set, o);

    if (x == NULL)
        return OK;
    TRY(work_charge_unbounded(t));
    parcels_deliver(t->set, x->slot);
    for (bool done = false; !done;)
        TRY(transfer_copy_piece(t->set, x, t->locks.gate_held, &done));
    if (x->owner != NULL) { /* the record of the switch must not become durable without the transaction's other rows */
        gate_read(t);
        touched_last(t, o)->through = true;
    }
    transfer_switch(t->set, x);
    return OK;
}

enum err txn_complete_moves(struct txn *t)
{
    check(t->locks.stops_writer && t->locks.slot_count == SLOTS);
    if (!transfers_exist(t->set))
        return OK;
    if (t->changed)
        return ERR_AGAIN;
    transfers_complete(t->set, true);
    return OK;
}

/* ---- The commit ---- */

void move_stamp(struct txn *t, const struct obj *source, lsn_t position)
{
    pthread_mutex_lock(&writer_of(t->set)->transfers.lock);
    for (size_t i = 0; i < own_count(t); i++)
        if (own(t, i)->source == source)
            own(t, i)->position = position;
    pthread_mutex_unlock(&writer_of(t->set)->transfers.lock);
}

size_t move_changed_bytes(const struct txn *t)
{
    size_t bytes = 0;

    for (size_t i = 0; i < own_count(t); i++) {
        const struct transfer *x = own(t, i);

        if (x->source != NULL && !x->captured && obj_elements(x->target) != NULL)
            bytes += obj_elements(x->target)->change_bytes;
    }
    return bytes;
}

void move_put_rows(struct txn *t, struct flight *flight)
{
    for (size_t i = 0; i < own_count(t); i++) {
        struct transfer *x = own(t, i);

        if (x->source == NULL) /* replay has found its row in the store */
            continue;
        if (!x->captured && flight != NULL)
            flight_add_object(flight, x->target, x->slot);
        else if (!x->captured)
            capture(t, x, x->target);
        row_transfer(&t->row, x->position, buf_slice(&x->key));
        if (flight != NULL)
            flight_add_copy(flight, buf_slice(&t->row), buf_slice(&x->record), false);
        else
            batch_put(t->batch, set_family(t->set, x->from), buf_slice(&t->row), buf_slice(&x->record));
        x->source = NULL;
        x->captured = true;
    }
}

void move_committed(struct txn *t)
{
    for (size_t i = 0; i < own_count(t); i++)
        transfer_set_owner(t->set, own(t, i), NULL);
    buf_free(&t->changes.transfers);
    set_wake_writer(t->set);
}

/* ---- Replay ---- */

enum err txn_replay_move_out(struct txn *t, struct slice key)
{
    struct transfer *x = transfer_before(t->set, key, t->replay_lsn);
    struct obj *source;
    enum err e;

    if (x != NULL && x->position == t->replay_lsn)
        return OK; /* the key can only be what replay has rebuilt from earlier effects, and the DEL that follows removes it */
    if ((e = txn_write(t, key, OBJ_ANY, &source)) != OK)
        return e == ERR_NOT_FOUND ? ERR_NO_KEY : e;
    TRY(txn_raise_format(t, STORE_FORMAT_TRANSFERS));
    TRY(rename_prepare(t, source));
    capture(t, move_out(t, source), source);
    obj_drop_elements(t->set, source);
    source_delete(t, source);
    return OK;
}

enum err txn_replay_move_in(struct txn *t, struct slice key)
{
    struct transfer *x = transfer_before(t->set, key, t->replay_lsn);
    struct obj *old;
    enum err e;

    if (x == NULL || x->to != NULL)
        return ERR_NO_KEY;
    if ((e = txn_write(t, key, OBJ_ANY, &old)) == OK)
        txn_delete(t, old); /* what the switch wrote before the crash */
    else if (e != ERR_NOT_FOUND)
        return e;
    if (x->owner == NULL) {
        transfer_set_owner(t->set, x, t);
        own_add(t, x);
    }
    (void)move_in(t, x);
    return OK;
}
