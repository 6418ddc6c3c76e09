/*
 * rows.c - the elements of BIG objects: in memory and written behind.
 *
 * (1) Elements, and the chunks of long strings, change in memory (elements.h) and drain with their object's record. Elements
 *     of the store are read when memory cannot tell.
 * (2) A walk is over rows of the store: what memory has beyond them lands first, together with the record, so that the
 *     store has of each key all effects up to its last change and none behind.
 * (3) What lands here is in a memtable only: the gate keeps that from becoming a file before the frame that explains it
 *     is in the journal.
 */
#include "engine/set/txn/rows/rows_priv.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/hash.h"
#include "engine/key/row.h"
#include "engine/set/cache/hints.h"
#include "engine/set/slot/ids.h"
#include "engine/set/txn/move.h"
#include "engine/set/txn/work_budget.h"
#include "engine/set/writer/rank_tree.h"
#include "engine/set/writer/transfer.h"

#include <math.h>
#include <stdlib.h>

enum {
    SHORT_MEMBER_BYTES = 32,
};

void gate_read(struct txn *t)
{
    if (!t->locks.gate_held)
        pthread_rwlock_rdlock(&writer_of(t->set)->gate);
    t->locks.gate_held = true;
}

void gate_done(struct txn *t)
{
    if (t->locks.gate_held)
        pthread_rwlock_unlock(&writer_of(t->set)->gate);
    t->locks.gate_held = false;
}

void rows_write(struct txn *t)
{
    writer_check(store_write(t->set->store, t->batch));
    writer_count_unflushed(t->set, t->batch);
    batch_reset_small(t->batch);
}

void rows_land(struct txn *t)
{
    if (batch_count(t->batch) == 0)
        return;
    gate_read(t);
    rows_write(t);
}

struct family *family_of(struct txn *t, const struct obj *o)
{
    const struct transfer *transfer = transfer_of(t->set, o);

    return set_family(t->set, transfer != NULL ? transfer->from : set_space(t->set, o->db));
}

enum store_tier tier_of(const struct txn *t)
{
    return txn_may_wait(t) ? STORE_DISK : STORE_CACHED;
}

static enum err get(struct txn *t, struct obj *o, struct slice *value)
{
    enum store_tier tier;
    enum err e;

    TRY(lookup_tier(t, false, &tier));
    store_value_free(&t->value);
    permit_watch_lookup(t, true);
    e = store_get(t->set->store, family_of(t, o), tier, buf_slice(&t->row), &t->value);
    permit_watch_lookup(t, false);
    TRY(lookup_ended(t, tier, e));
    *value = t->value.bytes;
    return OK;
}

/* ---- Elements in memory ---- */

struct elements *elements_of(struct obj *o)
{
    check(o->form == OBJ_BIG);
    if (obj_elements(o) == NULL)
        obj_elements_set(o, elements_new(o->type, false));
    return obj_elements(o);
}

void *txn_notes(const struct obj *o)
{
    return obj_elements(o) != NULL ? obj_elements(o)->notes : NULL;
}

void *txn_notes_make(struct txn *t, struct obj *o, size_t bytes)
{
    struct elements *e = elements_of(o);

    if (e->notes == NULL) {
        e->notes = xcalloc(1, bytes);
        e->bytes += bytes;
        obj_charge(&t->account, o);
    }
    return e->notes;
}

/*
 * After this the elements of o may have left the memory, and o may have another id. The walks of a stream go on across its changes
 * and could not follow that, so streams say themselves when it may happen (txn_write_early).
 */
static void element_changed(struct txn *t, struct obj *o, size_t bytes)
{
    struct elements *e = obj_elements(o);

    t->memory.changed_count++;
    t->memory.changed_bytes += sizeof(struct element) + bytes;
    if (bytes > t->memory.longest_changed)
        t->memory.longest_changed = bytes;
    if (e->change_bytes > e->change_bytes_seen)
        t->memory.held_bytes += e->change_bytes - e->change_bytes_seen;
    else
        bounds_let_go(t, e->change_bytes_seen - e->change_bytes);
    e->change_bytes_seen = e->change_bytes;
    if (__builtin_expect(t->memory.changed_bytes > PERMIT_FROM_BYTES, 0))
        permit_await(t, t->memory.changed_bytes);
    if (__builtin_expect(t->memory.changed_bytes >= t->memory.early_at_bytes, 0) && !e->ordered)
        early_look(t, o);
}

/* Memory tells, or the store, of which memory then knows; t->row is the element's row, once `row` has made it. */
static enum err element_find(struct txn *t, struct obj *o, uint32_t hash, struct slice name, struct slice *value)
{
    struct elements *e = elements_of(o);
    struct element *el = elements_find(e, hash, name);

    if (el != NULL) {
        el->referenced = 1;
        *value = element_value(el);
        return el->tomb ? ERR_NOT_FOUND : OK;
    }
    if (e->complete || (e->ordered && ordered_joined(e, ordered_find(e, name))))
        return ERR_NOT_FOUND;
    if (e->ordered)
        row_ordered(&t->row, o->slot, obj_big_get(o).id, name);
    else if (obj_rows_are_numbered(o->type))
        row_index(&t->row, o->slot, obj_big_get(o).id, elements_index_of(name));
    else
        row_element(&t->row, o->slot, obj_big_get(o).id, hash, name);
    TRY(get(t, o, value));
    if (!bounds_may_keep(t, sizeof(struct element) + name.size + value->size))
        return OK;
    if (e->ordered) {
        (void)ordered_remember(e, name, *value);
        obj_charge(&t->account, o);
    } else if (o->type != OBJ_LIST) {
        (void)elements_remember(e, hash, name, *value);
        obj_charge(&t->account, o);
    }
    return OK;
}

static void element_batch(struct txn *t, struct family *f, const struct obj *o, uint64_t id, const struct element *el,
                          enum element_row which)
{
    struct slice value;
    bool tomb;

    element_row(el, which, o->type, o->slot, id, &t->row, &value, &tomb);
    if (tomb)
        batch_delete(t->batch, f, buf_slice(&t->row));
    else
        batch_put(t->batch, f, buf_slice(&t->row), value);
}

static void ranks_batch(struct txn *t, struct family *f, const struct obj *o)
{
    const struct rank_tree tree = {t->set->store, f, o->slot, obj_big_get(o).id, STORE_DISK};
    struct buf rows = {0};

    rank_tree_follow(&tree, obj_elements(o), obj_count(o), &rows);
    rank_rows_batch(buf_slice(&rows), f, t->batch);
    t->memory.held_bytes += rows.size; /* the memtable keeps each version of a node until the transaction ends */
    buf_free(&rows);
}

void rows_batch_changes(struct txn *t, struct family *f, struct obj *o)
{
    struct elements *e = obj_elements(o);
    uint64_t id = obj_big_get(o).id;

    if (o->type == OBJ_ZSET)
        ranks_batch(t, f, o);
    for (size_t i = 0; i < e->change_count; i++) {
        const struct element *el = e->changes[i];
        double score;

        element_batch(t, f, o, id, el, ELEMENT_ITSELF);
        for (enum element_row which = ELEMENT_OLD_SCORE; e->scored && which <= ELEMENT_SCORE; which++)
            if (element_score(el, which, &score))
                element_batch(t, f, o, id, el, which);
    }
    elements_landed(e);
}

/* Record and changed rows of o go to the batch. For the target of a transfer, that is the state before the MOVE: there is no key. */
void write_through(struct txn *t, struct space *space, struct obj *o)
{
    struct set *s = t->set;
    struct slot *slot = &space->slots[o->slot];
    struct family *f = set_family(s, space);
    bool is_target = transfer_of(s, o) != NULL;

    parcels_deliver(s, o->slot);
    if (o->state & STATE_FLYING) {
        wait_landed(s);
        o->state &= ~(STATE_FLYING | STATE_AGAIN);
    }
    rows_resolve_blind(s, space, o, t->batch, &t->row);
    row_key(&t->row, o->slot, o->hash, obj_key(o));
    if (o->state & STATE_TOMB || is_target) {
        batch_delete(t->batch, f, buf_slice(&t->row));
    } else {
        buf_clear(&t->record);
        record_of(o, &t->record);
        batch_put(t->batch, f, buf_slice(&t->row), buf_slice(&t->record));
        if (obj_due_ms(o) != 0) {
            row_expiry(&t->row, o->slot, obj_due_ms(o), obj_key(o));
            hints_added(space, o->slot, obj_due_ms(o));
            batch_put(t->batch, f, buf_slice(&t->row), (struct slice){0});
        }
        if (obj_elements(o) != NULL)
            rows_batch_changes(t, f, o);
    }
    o->state &= ~STATE_SURE;
    if (o->state & STATE_HELD || is_target) {
        obj_dirty(s, slot, o); /* it is drained once more, which does no harm */
        slot_changed(space, o->slot);
    } else {
        obj_clean(s, slot, o);
    }
}

/* ---- Becoming BIG ---- */

enum err txn_raise_format(struct txn *t, unsigned format)
{
    if (store_format(t->set->store) >= format)
        return OK;
    TRY(work_charge_unbounded(t));
    return store_format_raise(t->set->store, format);
}

enum err txn_format(struct txn *t, enum obj_type type)
{
    if (type == OBJ_JSON || type == OBJ_BLOOM || type == OBJ_CUCKOO)
        return txn_raise_format(t, STORE_FORMAT_MODULES);
    if (type == OBJ_HASH_TIMED)
        return txn_raise_format(t, STORE_FORMAT_FIELD_ORDER);
    return txn_raise_format(t, obj_rows(type) == OBJ_ROWS_ORDERED ? STORE_FORMAT_ORDERED : 1);
}

enum err txn_format_counted(struct txn *t)
{
    return txn_raise_format(t, STORE_FORMAT_COUNTED);
}

enum err txn_format_json_pages(struct txn *t)
{
    return txn_raise_format(t, STORE_FORMAT_JSON_PAGES);
}

enum err txn_make_big(struct txn *t, struct obj *o)
{
    struct obj_big big = {.id = ids_next(t->set->ids), .first = OBJ_BIG_FIRST};

    check(o->form != OBJ_BIG);
    if (obj_rows(o->type) == OBJ_ROWS_ORDERED || o->type == OBJ_HASH_TIMED)
        TRY(txn_format(t, (enum obj_type)o->type));
    o->form = OBJ_BIG;
    o->value_size = 0;
    obj_big_set(o, &big);
    obj_elements_set(o, elements_new(o->type, true));
    obj_elements(o)->rows = ROWS_NONE;
    if (o->type == OBJ_HASH_TIMED) /* it will be asked what is due: sorting a million fields then would keep its clients waiting */
        (void)elements_order(obj_elements(o));
    (void)touch(t, o);
    return OK;
}

/* ---- Named elements ---- */

static uint32_t hash_of(const struct obj *o, struct slice name)
{
    return obj_rows(o->type) == OBJ_ROWS_ORDERED ? ordered_hash(name) : hash_name(name);
}

void txn_note_unweighed(struct txn *t, struct obj *o, int64_t growth)
{
    if (growth != 0 && set_space(t->set, o->db) != NULL)
        reclaim_note_key(set_space(t->set, o->db), o, growth);
}

enum err txn_element_get(struct txn *t, struct obj *o, struct slice name, struct slice *value)
{
    return element_find(t, o, hash_of(o, name), name, value);
}

void txn_element_put(struct txn *t, struct obj *o, struct slice name, struct slice value)
{
    (void)touch(t, o);
    elements_put(elements_of(o), hash_of(o, name), name, value, NULL);
    element_changed(t, o, name.size + value.size);
}

void txn_element_delete(struct txn *t, struct obj *o, struct slice name)
{
    (void)touch(t, o);
    elements_remove(elements_of(o), hash_of(o, name), name, NULL);
    element_changed(t, o, name.size);
}

void txn_ordered_drop(struct txn *t, struct obj *o, struct slice from, struct slice to)
{
    struct touched *entry = touch(t, o);
    uint64_t id = obj_big_get(o).id;

    check(transfer_of(t->set, o) == NULL);
    ordered_drop(elements_of(o), from, to);
    if (o->state & STATE_SURE) /* the store has no row of it */
        return;
    parcels_deliver(t->set, o->slot);
    if (obj_elements(o)->flying) /* rule (2): the deletion must not be there before an older record */
        wait_landed(t->set);
    entry->through = true;
    row_ordered(&t->row, o->slot, id, from);
    row_ordered(&t->row2, o->slot, id, to);
    batch_delete_range(t->batch, family_of(t, o), buf_slice(&t->row), buf_slice(&t->row2));
    rows_land(t);
    store_note_dense(t->set->store, family_of(t, o), buf_slice(&t->row), buf_slice(&t->row2));
}

/* ---- Members of sorted sets ---- */

/* A member is in two rows, and weighs the same whatever its length. */
static int64_t unweighed_bytes(struct slice member)
{
    return member.size > SHORT_MEMBER_BYTES ? 2 * (int64_t)(member.size - SHORT_MEMBER_BYTES) : 0;
}

void txn_member_put(struct txn *t, struct obj *o, struct slice member, double score, const double *old)
{
    (void)touch(t, o);
    txn_note_unweighed(t, o, old == NULL ? unweighed_bytes(member) : 0);
    elements_put(elements_of(o), hash_name(member), member, slice_of(&score, sizeof score), old);
    windows_follow(t, o, member, old, &score);
    element_changed(t, o, member.size);
}

void txn_member_delete(struct txn *t, struct obj *o, struct slice member, double old)
{
    (void)touch(t, o);
    txn_note_unweighed(t, o, -unweighed_bytes(member));
    elements_remove(elements_of(o), hash_name(member), member, &old);
    windows_follow(t, o, member, &old, NULL);
    element_changed(t, o, member.size);
}

/* ---- Fields that expire ---- */

enum err txn_make_timed(struct txn *t, struct obj *o, struct slice tag)
{
    struct obj_big big = obj_big_get(o);

    check(o->type == OBJ_HASH && tag.size == sizeof(uint64_t));
    TRY(txn_raise_format(t, STORE_FORMAT_COUNTED));
    big.spare = 0;
    obj_big_set(o, &big);
    obj_value_splice(o, sizeof big, o->value_size - sizeof big, tag);
    o->type = OBJ_HASH_TIMED;
    elements_of(o)->scored = true;
    (void)touch(t, o);
    return OK;
}

/* *old becomes NULL if the field had no row by time. */
static struct elements *fields_of(struct txn *t, struct obj *o, const double **old)
{
    struct elements *e = elements_of(o);

    (void)touch(t, o);
    e->sparse = obj_is_sparse(o);
    if (e->sparse && *old != NULL && isinf(**old))
        *old = NULL;
    return e;
}

void txn_field_put(struct txn *t, struct obj *o, struct slice field, struct slice value, const double *old)
{
    struct elements *e = fields_of(t, o, &old);
    double time;

    memcpy(&time, value.data, sizeof time);
    elements_put(e, hash_name(field), field, value, old);
    windows_follow(t, o, field, old, e->sparse && isinf(time) ? NULL : &time);
    element_changed(t, o, field.size + value.size);
}

void txn_field_delete(struct txn *t, struct obj *o, struct slice field, double time)
{
    const double *old = &time;
    struct elements *e = fields_of(t, o, &old);

    elements_remove(e, hash_name(field), field, old);
    windows_follow(t, o, field, old, NULL);
    element_changed(t, o, field.size);
}

/* ---- Indexed elements ---- */

enum err txn_index_get(struct txn *t, struct obj *o, uint64_t index, struct slice *value)
{
    uint8_t name[8];
    uint32_t hash = elements_index(index, name);

    return element_find(t, o, hash, slice_of(name, sizeof name), value);
}

/* Whether the changed chunks of an existing value fit into the memory for objects. They are then no burden of the transaction. */
static bool chunks_fit(struct txn *t, struct obj *o)
{
    uint64_t most = writer_chunk_bytes_max(t->set);

    if (obj_elements(o)->rows != ROWS_NAMED || (o->type == OBJ_STRING ? obj_count(o) : obj_big_get(o).spare) > most)
        return false;
    obj_charge(&t->account, o);
    return atomic_load_explicit(&cache_of(t->set)->dirty_bytes, memory_order_relaxed) <= (int64_t)most && !bounds_is_crowded(t);
}

void txn_index_put(struct txn *t, struct obj *o, uint64_t index, struct slice value)
{
    uint8_t name[8];
    uint32_t hash = elements_index(index, name);
    struct elements *e = elements_of(o);
    size_t before = elements_dirty_memory(e), growth;

    (void)touch(t, o);
    elements_put(e, hash, slice_of(name, sizeof name), value, NULL);
    if (o->type == OBJ_LIST) {
        element_changed(t, o, sizeof name + value.size);
        return;
    }
    growth = elements_dirty_memory(e) > before ? elements_dirty_memory(e) - before : 0; /* many edits of one chunk are no large change */
    if (growth > 0 && chunks_fit(t, o)) {
        writer_note_chunk(t->set, growth);
        e->change_bytes_seen = e->change_bytes;
        growth = 0;
    }
    element_changed(t, o, growth);
}

void txn_index_delete(struct txn *t, struct obj *o, uint64_t index)
{
    uint8_t name[8];
    uint32_t hash = elements_index(index, name);

    (void)touch(t, o);
    elements_remove(elements_of(o), hash, slice_of(name, sizeof name), NULL);
    element_changed(t, o, sizeof name);
}

/* ---- Down to the store ---- */

struct touched *touched_last(struct txn *t, const struct obj *o)
{
    for (size_t i = t->changes.touched_count; i-- > 0;)
        if (t->changes.touched[i].o == o)
            return &t->changes.touched[i];
    return NULL;
}

/*
 * Before a walk over the store: what memory has beyond it lands there, with the record, now or at the commit. A thread
 * that must not wait leaves that to another if it would take long.
 */
enum err rows_down(struct txn *t, struct obj *o)
{
    struct elements *e = obj_elements(o);
    struct touched *entry;
    bool gate_held;

    rows_land(t);
    if (e == NULL || (!e->flying && e->change_count == 0))
        return OK;
    TRY(work_charge(t, WORK_ROW, e->flying ? WORK_UNBOUNDED : e->change_count));
    TRY(work_charge(t, WORK_STORED, e->change_bytes));
    parcels_deliver(t->set, o->slot);
    if (e->flying)
        wait_landed(t->set);
    if (e->change_count == 0)
        return OK;
    TRY(txn_own_rows(t, o));
    entry = touched_last(t, o);
    if (entry != NULL) {
        o->state &= ~STATE_SURE;
        entry->through = true;
        rows_batch_changes(t, family_of(t, o), o);
        rows_land(t);
        return OK;
    }
    gate_held = t->locks.gate_held; /* for rows of this transaction, including those that have landed just above */
    write_through(t, set_space(t->set, o->db), o);
    rows_land(t);
    if (!gate_held)
        gate_done(t);
    obj_charge(&t->account, o);
    return OK;
}
