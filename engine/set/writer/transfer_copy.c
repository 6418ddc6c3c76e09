/*
 * transfer_copy.c - copies the rows of a transfer to the new family, and switches the moved object to the copy.
 *
 * (1) The copy has a garbage row from its first piece until the switch, so the next start removes it if the process dies.
 * (2) The switch replaces that row with a record that names the copy. The record's last change lies before the MOVE. If a crash comes
 *     before the writer has written the object itself, replay therefore deletes the record and begins the transfer again.
 * (3) The writer and a command may both work on one copy. They take turns piece by piece.
 */
#include "engine/key/record.h"
#include "engine/set/writer/transfer.h"
#include "engine/store/damage.h"

#include "engine/set/cache/weight.h"
#include "engine/set/writer/writer_priv.h"

enum err transfer_copy_piece(struct set *s, struct transfer *x, bool gate_held, bool *done)
{
    struct sorted_files files = {.set = s, .family = set_family(s, x->to), .gate_held = gate_held};
    enum err e = OK;

    pthread_mutex_lock(&writer_of(s)->transfers.copying);
    x->copy.source = set_family(s, x->from);
    if (!x->guarded && (e = sorted_files_guard(&files, x->slot, x->copy.to_id)) == OK && (e = sorted_files_ingest(&files)) == OK)
        x->guarded = true;
    if (e == OK && !rows_copy_is_done(&x->copy))
        e = rows_copy_piece(&x->copy, &files);
    *done = rows_copy_is_done(&x->copy);
    pthread_mutex_unlock(&writer_of(s)->transfers.copying);
    sorted_files_discard(&files);
    return e;
}

/* Rule (2). The slot is locked. */
void transfer_switch(struct set *s, struct transfer *x)
{
    struct obj *o = x->target;
    struct family *family = set_family(s, x->to);
    struct obj_big big = obj_big_get(o);
    struct batch *batch = batch_new();
    struct buf row = {0}, value = {0}, record = {0};
    struct record r;

    if (o->state & STATE_FLYING) /* the deletion of an earlier key of this name must not land after the record */
        wait_landed(s);
    rows_resolve_blind(s, x->to, o, batch, &row);
    check(record_decode(buf_slice(&x->record), &r) == OK);
    buf_append(&value, &x->copy.to_id, sizeof x->copy.to_id);
    buf_append(&value, r.value.data + sizeof x->copy.to_id, r.value.size - sizeof x->copy.to_id);
    r.value = buf_slice(&value);
    r.last_change = x->before;
    record_encode(&record, &r);
    row_key(&row, o->slot, o->hash, obj_key(o));
    batch_put(batch, family, buf_slice(&row), buf_slice(&record));
    row_garbage(&row, o->slot, x->copy.to_id);
    batch_delete(batch, family, buf_slice(&row));
    writer_check(store_write(s->store, batch));
    batch_free(batch);
    buf_free(&row);
    buf_free(&value);
    buf_free(&record);
    big.id = x->copy.to_id;
    obj_big_set(o, &big);
    x->switched = true;
    transfer_set_target(s, x, NULL);
}

/*
 * The value cannot be read, and the MOVE cannot be taken back. The key becomes incomplete without an effect, so that replicas keep their
 * good copy. The slot is locked.
 */
static enum err give_up(struct set *s, struct transfer *x)
{
    struct obj *o = x->target;
    struct slot *slot = &x->to->slots[x->slot];

    incomplete_log(o->db, obj_key(o), x->position, err_text());
    TRY(store_set_incomplete(s->store, true));
    transfer_set_target(s, x, NULL);
    watches_note(&s->watches, o);
    obj_drop_elements(s, o);
    o->type = OBJ_STRING;
    o->form = OBJ_PLAIN;
    o->marks = OBJ_MARK_INCOMPLETE;
    o->value_size = 0;
    obj_count_set(o, 0);
    obj_dirty(s, slot, o);
    slot_changed(x->to, x->slot);
    weight_unknown(s, slot);
    return OK;
}

enum err transfer_advance(struct set *s, struct transfer *x, enum transfer_locking locking)
{
    bool locked = locking == TRANSFER_HAS_SLOT, done = false, damaged;
    enum err e;

    if (!locked)
        TRY(parcels_deliver_all(s));
    e = transfer_copy_piece(s, x, false, &done);
    damaged = e == ERR_CORRUPT && store_take_failed_read();
    if (!damaged && (e != OK || !done))
        return e;
    if (!locked && !slot_lock_or_give_way(s, x->slot, locking == TRANSFER_GIVES_WAY))
        return OK;
    parcels_deliver(s, x->slot);
    e = OK;
    if (x->target != NULL && damaged)
        e = give_up(s, x);
    else if (x->target != NULL)
        transfer_switch(s, x);
    if (!locked)
        lock_table_unlock(&s->locks, x->slot);
    return e;
}
