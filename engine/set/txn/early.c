/*
 * early.c - writes the elements of an object to the store before their transaction commits, when they are too many for the memory.
 *
 * Rows that no record refers to are invisible, so they may become durable at any time, ahead of the log. See docs/internals/memory.md.
 *
 * (1) Rows are written early only under an id that no record in the store names. An object that was made BIG in this transaction has such
 *     an id. Any other first gets a new id and a copy of its rows; the old id becomes garbage with the commit.
 * (2) A garbage row for the id is durable before or with its first rows, so the next start removes them if the process dies. The batch that
 *     writes the object's record removes that row again.
 * (3) The rows go in as sorted files. That needs neither the gate nor a flush, so it works whatever the transaction has done before.
 * (4) Nothing here fails. If the store does not take the files, the elements stay in memory, as those of a smaller change do.
 */
#include "base/log.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/writer/flight.h"
#include "engine/set/writer/settle.h"
#include "engine/set/writer/sorted_files.h"
#include "engine/set/writer/transfer.h"

#include "engine/set/slot/garbage.h"
#include "engine/set/slot/ids.h"
#include "engine/set/txn/move.h"
#include "engine/set/txn/rows/rows_priv.h"

#include <stdlib.h>

enum {
    STRING_BYTES_MIN = 8 << 20,   /* fewer edited bytes of a string stay in memory */
    STRING_COPY_PART = 8,         /* a string is copied only if that part of it has changed, */
    STRING_COPY_BYTES = 24 << 20, /* or so many bytes */
    COPY_FACTOR = 2,              /* a copy of all rows is made only for so many times txn_work_bytes */
    SURPLUS_PART = 16,            /* of txn_work_bytes */
};

/* ---- An id of its own ---- */

/* Rule (2). */
static void guard_remove_at_commit(struct txn *t, struct sorted_files *f, struct obj *o)
{
    touched_last(t, o)->through = true;
    o->state &= ~STATE_SURE;
    if (obj_elements(o) != NULL)
        obj_elements(o)->rows = ROWS_EARLY;
    row_garbage(&t->row, o->slot, obj_big_get(o).id);
    batch_delete(t->batch, f->family, buf_slice(&t->row));
}

/* Rule (1). Walks that are open go on over the old rows, which are the same. */
static enum err move_to_new_id(struct txn *t, struct sorted_files *f, struct obj *o)
{
    struct obj_big big = obj_big_get(o);
    struct garbage garbage = {set_space(t->set, o->db)->uid, o->slot, ids_next(t->set->ids)};
    struct rows_copy copy = {.source = f->family, .slot = o->slot, .from_id = big.id, .to_id = garbage.id};
    enum err e;

    TRY(sorted_files_guard(f, o->slot, copy.to_id));
    e = sorted_files_ingest(f);
    while (e == OK && !rows_copy_is_done(&copy))
        e = rows_copy_piece(&copy, f);
    buf_free(&copy.last);
    if (e != OK) {
        garbage_add(t->set->garbage, &garbage);
        return e;
    }
    garbage.id = big.id;
    row_garbage(&t->row, garbage.slot, garbage.id);
    batch_put(t->batch, f->family, buf_slice(&t->row), (struct slice){0});
    txn_garbage_add(t, &garbage);
    big.id = copy.to_id;
    obj_big_set(o, &big);
    guard_remove_at_commit(t, f, o);
    return OK;
}

/* ---- The elements ---- */

/* What the writer has taken must be in the store before the rows are copied, and be settled before more is taken. */
static void await_flight(struct txn *t, const struct obj *o)
{
    parcels_deliver(t->set, o->slot);
    if (obj_elements(o)->flying)
        settle_elements_now(t->set, o->slot);
}

/* One file for each kind of row: a file across kinds would overlap the slot's records in the memtable. */
static enum err flight_to_files(struct flight *flight, struct sorted_files *f)
{
    uint8_t kind = 0;

    for (size_t i = 0; i < flight->row_count; i++) {
        struct slice key, value;
        bool tomb;

        flight_row_get(flight, i, &key, &value, &tomb);
        if (key.data[sizeof(slot_t)] != kind)
            TRY(sorted_files_finish(f));
        kind = key.data[sizeof(slot_t)];
        TRY(sorted_files_add(f, key, value, tomb));
    }
    return sorted_files_ingest(f);
}

static enum err write_changes(struct txn *t, struct sorted_files *f, struct obj *o)
{
    struct elements *elements = obj_elements(o);
    const struct elements untaken = *elements;
    struct flight *flight = flight_new();
    enum err e;

    flight->space = set_space(t->set, o->db);
    flight_add_object(flight, o, o->slot);
    flight_finish(t->set, flight, 0);
    if ((e = flight_to_files(flight, f)) == OK) {
        flight_settle_elements(t->set, flight, o->slot);
        elements_trim_all(elements);
        obj_charge(&t->account, o);
        bounds_let_go(t, untaken.change_bytes);
    } else {
        free(flight->elements[0].tombs);
        *elements = untaken;
    }
    flight_free(flight);
    return e;
}

static enum err write_early(struct txn *t, struct sorted_files *f, struct obj *o)
{
    const struct elements *elements = obj_elements(o);
    bool is_new = elements->rows == ROWS_NONE;

    await_flight(t, o);
    if (elements->flying)
        return err_set(ERR_AGAIN, "earlier changes have not been written");
    if (elements->rows == ROWS_NAMED)
        TRY(move_to_new_id(t, f, o));
    if (is_new)
        TRY(sorted_files_guard(f, o->slot, obj_big_get(o).id));
    TRY(write_changes(t, f, o));
    if (is_new)
        guard_remove_at_commit(t, f, o);
    return OK;
}

/* Each SETBIT changes a whole chunk, so a short transaction would otherwise copy a long string. */
static size_t string_bytes_min(const struct obj *o)
{
    uint64_t part = obj_elements(o)->rows == ROWS_NAMED ? obj_count(o) / STRING_COPY_PART : 0;

    return part < STRING_BYTES_MIN ? STRING_BYTES_MIN : part > STRING_COPY_BYTES ? STRING_COPY_BYTES : part;
}

/* There may be many transactions that have found no free permit, and the writer cannot pass their slots. So each keeps only a little. */
static size_t new_bytes_max(const struct txn *t)
{
    size_t bytes = txn_work_bytes(t) / (t->memory.is_surplus ? SURPLUS_PART : 1);

    return bytes > TXN_WORK_BYTES_MIN ? bytes : TXN_WORK_BYTES_MIN;
}

/* One long element is in memory in any case, so it is no reason to copy all the others. */
static bool is_due(const struct txn *t, const struct obj *o)
{
    const struct elements *elements = obj_elements(o);
    size_t bytes = elements->rows == ROWS_NAMED ? COPY_FACTOR * txn_work_bytes(t) + t->memory.longest_changed : new_bytes_max(t);

    if (elements->rows == ROWS_EARLY && bytes > SORTED_FILES_PIECE_BYTES)
        bytes = SORTED_FILES_PIECE_BYTES;
    if (obj_rows(o->type) == OBJ_ROWS_CHUNKS && (elements->rows == ROWS_NAMED || !t->memory.is_surplus) && bytes < string_bytes_min(o))
        bytes = string_bytes_min(o);
    return t->memory.changed_bytes >= bytes && elements->change_bytes >= bytes; /* the others may be changes of earlier transactions */
}

static void note_result(struct txn *t, struct sorted_files *f, enum err e)
{
    if (e == OK) {
        atomic_fetch_add_explicit(&txns_of(t->set)->early_writes, 1, memory_order_relaxed);
        return;
    }
    sorted_files_discard(f);
    log_event(LOG_WARNING, "early_write_failed error=%s text=\"%s\"", err_name(e), err_text());
    err_clear();
}

void early_look(struct txn *t, struct obj *o)
{
    struct sorted_files f = {.set = t->set};
    enum err e;

    if (t->locks.slot_count == 0 || !is_due(t, o)) /* a loose object has no place in the store */
        return;
    if ((e = txn_own_rows(t, o)) == OK) {
        f.family = family_of(t, o);
        f.gate_held = t->locks.gate_held;
        e = write_early(t, &f, o);
    }
    note_result(t, &f, e);
    if (e != OK) /* the next attempt is made with twice as much */
        t->memory.early_at_bytes = t->memory.changed_bytes + obj_elements(o)->change_bytes;
}

void txn_write_early(struct txn *t, struct obj *o)
{
    const struct transfer *transfer = transfer_of(t->set, o);

    if (transfer != NULL && !transfer->captured) /* its changes precede the MOVE, and the commit writes them to the old database */
        return;
    if (t->memory.changed_bytes >= t->memory.early_at_bytes && obj_elements(o) != NULL && is_due(t, o) && touched_last(t, o) != NULL)
        early_look(t, o);
}

/* ---- Long strings ---- */

/* A chunk that is missing reads as zeros. */
static enum err write_chunks(struct txn *t, struct sorted_files *f, const struct obj *o, struct slice value)
{
    for (size_t at = 0; at < value.size; at += OBJ_CHUNK_BYTES) {
        struct slice chunk = slice_of(value.data + at, value.size - at < OBJ_CHUNK_BYTES ? value.size - at : OBJ_CHUNK_BYTES);

        if (chunk.data[0] == 0 && memcmp(chunk.data, chunk.data + 1, chunk.size - 1) == 0)
            continue;
        row_index(&t->row, o->slot, obj_big_get(o).id, at / OBJ_CHUNK_BYTES);
        TRY(sorted_files_add(f, buf_slice(&t->row), chunk, false));
        if (f->bytes >= SORTED_FILES_PIECE_BYTES)
            TRY(sorted_files_ingest(f));
    }
    return sorted_files_ingest(f);
}

bool txn_string_is_large(const struct txn *t, uint64_t bytes)
{
    if (bytes < STRING_BYTES_MIN && !(t->options.may_wait && t->options.permits.applies)) /* not worth holding up a worker or a replica */
        return false;
    return bytes >= new_bytes_max(t) || bytes >= SORTED_FILES_PIECE_BYTES;
}

/* After a failure the garbage row may be there as well, and the caller writes the same chunks under the same id. */
bool txn_string_write_early(struct txn *t, struct obj *o, struct slice value)
{
    struct sorted_files f = {.set = t->set, .family = family_of(t, o), .gate_held = t->locks.gate_held};
    enum err e = sorted_files_guard(&f, o->slot, obj_big_get(o).id);

    if (e == OK)
        e = write_chunks(t, &f, o, value);
    guard_remove_at_commit(t, &f, o);
    obj_elements(o)->complete = false;
    if (e != OK) /* the garbage row may be missing, so nothing more is written early under this id */
        obj_elements(o)->rows = ROWS_NAMED;
    note_result(t, &f, e);
    return e == OK;
}
