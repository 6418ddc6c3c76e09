/*
 * rename.c - RENAME in constant time: the new record names the id of the old one, and the rows stay where they are.
 *
 * The log gets DEL of the old target, RENAME, and DEL of the source. The last changes nothing; it carries the counts of the source's slot.
 * Replay cannot rebuild the target from these effects, so (docs/internals/log-and-recovery.md R13):
 *
 * (1) The records of all keys that a transaction renames reach the store in one step, with their changed elements. The store never has two
 *     records with one id, and never loses both. Few changes are written through; many are usually left to a parcel.
 * (2) The same step notes the position in a row "renamed" of the target's slot. Up to there, replay reads a record before it overwrites it.
 * (3) Rows that the store already has keep their slot, which the id then names (row_id_moved). A row "crossed" says that the database has
 *     such keys, for those who would otherwise treat a slot as one range of rows.
 */
#include "engine/set/txn/rename.h"

#include "engine/set/slot/garbage.h"
#include "engine/set/txn/move.h"
#include "engine/set/txn/rename_priv.h"
#include "engine/set/txn/rows/rows_priv.h"
#include "engine/set/txn/work_budget.h"
#include "engine/set/writer/flight.h"
#include "engine/set/writer/settle.h"
#include "engine/set/writer/transfer.h"

enum { THROUGH_BYTES_MAX = 256 << 10 }; /* of changed elements that a commit writes itself */
enum { PARCEL_KEYS_MAX = 4096 };        /* a parcel is searched once for each of its slots */

/* ---- The command ---- */

bool txn_renames_in_place(const struct txn *t, const struct obj *source)
{
    return source->form == OBJ_BIG || t->options.replay;
}

/* Changes in flight are settled under the lock of the slot that they were taken from, so that must happen before they leave it. */
enum err rename_prepare(struct txn *t, struct obj *o)
{
    const struct elements *e = obj_elements(o);

    TRY(txn_own_rows(t, o));
    if (e == NULL || !e->flying)
        return OK;
    TRY(work_charge_unbounded(t));
    parcels_deliver(t->set, o->slot);
    if (e->flying)
        settle_elements_now(t->set, o->slot);
    check(!e->flying);
    return OK;
}

struct touched *rename_touch(struct txn *t, struct obj *o)
{
    struct touched *entry = touch(t, o);

    entry->renamed = t->changes.renames = true;
    o->state &= ~STATE_SURE;
    return entry;
}

static void move_value(struct obj *from, struct obj *to)
{
    bool has_rows = obj_has_rows(from);

    to->form = from->form;
    to->marks = from->marks;
    to->usage = from->usage;
    obj_value_set(to, obj_value(from));
    obj_count_set(to, obj_count(from));
    obj_elements_set(to, obj_elements(from));
    obj_elements_set(from, NULL);
    from->form = OBJ_PLAIN;
    if (to->form == OBJ_BIG && has_rows) {
        struct obj_big big = obj_big_get(to);

        big.id = row_id_moved(big.id, from->slot, to->slot);
        obj_big_set(to, &big);
    }
}

void rename_take_expiries(struct txn *t, struct obj *target, msec_t expire_ms)
{
    if (expire_ms != 0)
        txn_expire(t, target, expire_ms);
    if (target->type == OBJ_HASH_TIMED && obj_big_get(target).spare != 0)
        txn_field_expires(t, target, (msec_t)obj_big_get(target).spare);
}

enum err txn_rename(struct txn *t, struct obj *source, struct slice to, struct obj *old)
{
    struct obj *target;

    TRY(txn_raise_format(t, STORE_FORMAT_COUNTED));
    TRY(rename_prepare(t, source));
    if (old != NULL) {
        touch(t, old)->renamed = true; /* its rows become garbage in the step of rule (1) */
        txn_delete(t, old);
    }
    target = txn_create(t, to, (enum obj_type)source->type);
    move_value(source, target);
    (void)rename_touch(t, target);
    rename_take_expiries(t, target, source->expire_ms);
    TXN_EFFECT(t, target, SLICE_LITERAL("RENAME"), obj_key(source), obj_key(target));
    (void)rename_touch(t, source);
    txn_delete(t, source);
    return OK;
}

/* ---- Rows of the node ---- */

/* The position in a row; 0 if there is no row. One that cannot be read counts as the latest possible. */
static lsn_t position_read(struct set *s, struct space *space, const char *name, uint32_t number)
{
    struct store_value value = {0};
    struct buf key = {0};
    lsn_t lsn = INT64_MAX;
    enum err e;

    if (store_format(s->store) < STORE_FORMAT_COUNTED)
        return 0;
    row_node(&key, name, number);
    e = store_get(s->store, set_family(s, space), STORE_DISK, buf_slice(&key), &value);
    if (e == OK && value.bytes.size == sizeof lsn)
        memcpy(&lsn, value.bytes.data, sizeof lsn);
    store_value_free(&value);
    buf_free(&key);
    return e == ERR_NOT_FOUND ? 0 : lsn;
}

bool rename_follows(struct set *s, struct space *space, slot_t number, lsn_t lsn)
{
    struct slot *slot = &space->slots[number];

    if (slot->renamed_before == 0)
        slot->renamed_before = position_read(s, space, "renamed", number) + 1;
    return lsn < slot->renamed_before;
}

bool txn_rename_is_stored(struct txn *t, struct slice target)
{
    slot_t slot = txn_slot(t, target);

    return t->space != NULL && rename_follows(t->set, t->space, slot, t->replay_lsn) && t->space->slots[slot].renamed_before <= INT64_MAX;
}

bool rename_crossed_slots(struct set *s, struct space *space)
{
    return position_read(s, space, "crossed", 0) != 0;
}

/* ---- The commit ---- */

/* Where the rows of rule (1) go: into a parcel's flight, or into the transaction's batch if that is NULL. */
struct step {
    struct txn *t;
    struct flight *flight;
    lsn_t lsn;            /* of the last effect about a renamed key */
    struct buf entries;   /* pointers to one struct touched for each renamed key */
    size_t count;
};

static struct touched *step_entry(const struct step *step, size_t i)
{
    return ((struct touched **)step->entries.data)[i];
}

static void step_put(struct step *step, struct family *family, struct slice key, struct slice value)
{
    if (step->flight != NULL)
        flight_add_copy(step->flight, key, value, false);
    else
        batch_put(step->t->batch, family, key, value);
}

static void step_collect(struct step *step)
{
    for (size_t i = 0; i < step->t->changes.touched_count; i++) {
        struct touched *entry = &step->t->changes.touched[i];

        if (!entry->renamed)
            continue;
        buf_append(&step->entries, &entry, sizeof(struct touched *));
        if (entry->o->last_change > step->lsn)
            step->lsn = entry->o->last_change;
    }
    step->count = touched_distinct(&step->entries);
}

/* A parcel is written later than the transaction's other rows, so there must be none. It holds rows of one database. */
static bool wants_parcel(const struct step *step)
{
    const struct txn *t = step->t;
    size_t bytes = 0;

    if (step->count == 0 || step->count > PARCEL_KEYS_MAX || t->options.replay || t->locks.lent || t->locks.stops_writer ||
        txn_lands_own_rows(t))
        return false;
    for (size_t i = 0; i < step->count; i++) {
        const struct touched *entry = step_entry(step, i);
        const struct elements *e = obj_elements(entry->o);

        if (entry->space != step_entry(step, 0)->space || entry->db >= SET_DATABASES_MAX || entry->o->state & STATE_BLIND ||
            (e != NULL && e->flying) || transfer_of(t->set, entry->o) != NULL)
            return false;
        bytes += e != NULL ? e->change_bytes : 0;
    }
    return bytes + move_changed_bytes(t) > THROUGH_BYTES_MAX;
}

/* Rules (2) and (3). Each row is written once. */
static void put_notes(struct step *step)
{
    struct txn *t = step->t;
    const struct space *crossed = NULL;

    for (size_t i = 0; i < step->count; i++) {
        const struct touched *entry = step_entry(step, i);
        struct family *family = set_family(t->set, entry->space);
        bool noted = t->options.replay && rename_follows(t->set, entry->space, entry->slot, step->lsn);

        noted |= i > 0 && step_entry(step, i - 1)->space == entry->space && step_entry(step, i - 1)->slot == entry->slot;
        row_node(&t->row, "renamed", entry->slot);
        if (!noted)
            step_put(step, family, buf_slice(&t->row), slice_of(&step->lsn, sizeof step->lsn));
        if (entry->space != crossed && entry->o->form == OBJ_BIG && row_id_is_moved(obj_big_get(entry->o).id)) {
            crossed = entry->space;
            row_node(&t->row, "crossed", 0);
            step_put(step, family, buf_slice(&t->row), slice_of(&step->lsn, sizeof step->lsn));
        }
    }
}

static void put_garbage(struct step *step)
{
    struct txn *t = step->t;
    const struct garbage *all = (const struct garbage *)t->changes.replaced.data;

    for (size_t i = 0; i < t->changes.replaced.size / sizeof *all; i++) {
        row_garbage(&t->row, all[i].slot, all[i].id);
        step_put(step, store_family(t->set->store, all[i].uid), buf_slice(&t->row), (struct slice){0});
        if (step->flight == NULL)
            txn_garbage_add(t, &all[i]);
    }
}

/* The objects stay dirty, so the writer writes their records once more, after the parcel. */
static void post(struct step *step)
{
    struct txn *t = step->t;
    struct flight *f = step->flight;
    struct buf slots = {0};

    f->space = step_entry(step, 0)->space;
    f->last = step->lsn;
    f->unordered = true;
    for (size_t i = 0; i < step->count; i++) {
        struct obj *o = step_entry(step, i)->o;

        if (o->state & STATE_FLYING) /* an older record must not land after this one */
            wait_landed(t->set);
        flight_add_record(f, o);
        flight_add_object(f, o, o->slot);
        buf_append(&slots, &o->slot, sizeof o->slot);
    }
    parcel_post(t->set, f, &slots, &t->changes.replaced);
}

void rename_commit(struct txn *t)
{
    struct step step = {.t = t};

    step_collect(&step);
    if (wants_parcel(&step))
        step.flight = flight_new();
    put_notes(&step);
    put_garbage(&step);
    move_put_rows(t, step.flight);
    if (step.flight != NULL)
        post(&step);
    for (size_t i = 0; i < step.count && step.flight == NULL; i++)
        step_entry(&step, i)->through = true;
    buf_free(&step.entries);
    buf_free(&t->changes.replaced);
    t->changes.renames = false;
}
