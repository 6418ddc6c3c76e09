/*
 * load.c - objects come from records and leave memory; what they weigh is accounted here.
 *
 * bytes and objects of the set are the sums over all tables, up to what transactions have not yet passed on.
 */
#include "engine/set/cache/cache.h"

#include "base/check.h"
#include "base/placement.h"
#include "engine/key/record.h"
#include "engine/key/row.h"
#include "engine/set/cache/hints.h"
#include "engine/set/cache/key_index.h"
#include "engine/set/cache/weight.h"
#include "engine/set/slot/ids.h"

#include <stdlib.h>

enum { DELTA_BYTES_MAX = 64 << 10 };

enum err load_decode(struct slice record, slot_t slot, uint32_t hash, struct slice key, struct obj **out)
{
    struct record r;
    struct obj *o;

    TRY(record_decode(record, &r));
    o = obj_new(hash, key, r.form == OBJ_BIG ? 0 : r.value.size);
    o->type = r.type;
    o->form = r.form;
    o->marks = r.marks;
    obj_count_set(o, r.count);
    o->expire_ms = r.expire_ms;
    o->last_change = r.last_change;
    o->slot = slot;
    obj_value_set(o, r.value);
    *out = o;
    return OK;
}

enum err load_record(struct set *s, struct space *space, slot_t slot, uint32_t hash, struct slice key, enum store_tier tier,
                     struct buf *scratch, struct obj **out)
{
    struct store_value value = {0};
    enum err e;

    row_key(scratch, slot, hash, key);
    TRY(store_get(s->store, set_family(s, space), tier, buf_slice(scratch), &value));
    e = load_decode(value.bytes, slot, hash, key, out);
    store_value_free(&value);
    return e;
}

uint64_t blind_resolve(struct set *s, struct space *space, struct obj *o, struct buf *scratch)
{
    struct obj *stored = NULL;
    uint64_t id = 0;

    o->state &= ~STATE_BLIND;
    if (ids_are_unused(s->ids))
        return 0;
    if (load_record(s, space, o->slot, o->hash, obj_key(o), STORE_DISK_ONCE, scratch, &stored) != OK)
        return 0; /* absent, as nearly always; what cannot be read cannot be reaped either */
    if (stored->form == OBJ_BIG)
        id = obj_big_get(stored).id;
    obj_free(stored);
    return id;
}

void delta_pass_on(struct account *a, bool now)
{
    if (now || a->bytes_delta > DELTA_BYTES_MAX || a->bytes_delta < -DELTA_BYTES_MAX) {
        atomic_fetch_add_explicit(&cache_of(a->set)->bytes, a->bytes_delta, memory_order_relaxed);
        atomic_fetch_add_explicit(&cache_of(a->set)->objects, a->objects_delta, memory_order_relaxed);
        a->grown_bytes += a->bytes_delta > 0 ? (size_t)a->bytes_delta : 0;
        a->bytes_delta = a->objects_delta = 0;
    }
}

/* The dirty bytes of elements are those that changed, whatever the object's state. */
static void elements_charge(struct account *a, struct elements *e)
{
    int64_t more = (int64_t)(elements_memory(e) - e->charged), dirty = (int64_t)(elements_dirty_memory(e) - e->charged_dirty);

    e->charged = elements_memory(e);
    e->charged_dirty = elements_dirty_memory(e);
    if (dirty != 0)
        atomic_fetch_add_explicit(&cache_of(a->set)->dirty_bytes, dirty, memory_order_relaxed);
    a->bytes_delta += more;
    delta_pass_on(a, false);
}

struct elements *obj_take_elements(struct set *s, struct obj *o)
{
    struct elements *e = obj_elements(o);

    if (e == NULL)
        return NULL;
    obj_elements_set(o, NULL);
    atomic_fetch_sub_explicit(&cache_of(s)->bytes, (int64_t)e->charged, memory_order_relaxed);
    atomic_fetch_sub_explicit(&cache_of(s)->dirty_bytes, (int64_t)e->charged_dirty, memory_order_relaxed);
    e->charged = e->charged_dirty = 0;
    return e;
}

void obj_drop_elements(struct set *s, struct obj *o)
{
    elements_drop(obj_take_elements(s, o));
}

void obj_charge(struct account *a, struct obj *o)
{
    int64_t more = (int64_t)obj_memory(o) - (int64_t)obj_charged(o);

    if (obj_elements(o) != NULL)
        elements_charge(a, obj_elements(o));
    if (more == 0)
        return;
    if (obj_charged(o) == 0)
        a->objects_delta++;
    obj_mark_charged(o);
    a->bytes_delta += more;
    if (o->state & STATE_DIRTY)
        atomic_fetch_add_explicit(&cache_of(a->set)->dirty_bytes, more, memory_order_relaxed);
    delta_pass_on(a, false);
}

void obj_forget(struct set *s, struct slot *slot, struct obj *o)
{
    check(!(o->state & (STATE_DIRTY | STATE_HELD)));
    if (!(o->state & STATE_TOMB))
        slot->live--;
    else if (slot->index != NULL)
        key_index_deleted(slot);
    if (!(o->state & STATE_TOMB) && o->hash < slot->cold_hash_min)
        slot->cold_hash_min = o->hash;
    table_remove(&slot->table, o);
    obj_drop_elements(s, o);
    if (obj_charged(o) != 0) {
        atomic_fetch_sub_explicit(&cache_of(s)->bytes, obj_charged(o), memory_order_relaxed);
        atomic_fetch_sub_explicit(&cache_of(s)->objects, 1, memory_order_relaxed);
    }
    obj_free_by(o, atomic_load_explicit(&cache_of(s)->sweep.by_region, memory_order_relaxed) ? placement_free : free);
}

void set_forget_slot(struct set *s, struct slot *slot)
{
    for (uint32_t k = 0; k < slot->table.capacity; k++) {
        struct obj *o = table_at(&slot->table, k);

        if (o == NULL)
            continue;
        if (o->state & STATE_DIRTY)
            atomic_fetch_sub(&cache_of(s)->dirty_bytes, obj_charged(o));
        obj_drop_elements(s, o);
        if (obj_charged(o) != 0) {
            atomic_fetch_sub(&cache_of(s)->bytes, obj_charged(o));
            atomic_fetch_sub(&cache_of(s)->objects, 1);
        }
        obj_free(o);
    }
    table_free(&slot->table);
    slot->live = slot->cold_hash_min = 0;
    slot->next_expire_ms = slot->cold_expire_ms = 0;
    key_index_drop(s, slot);
    slot->cold_s = 0;
    hints_forget(s, slot);
    weight_forget(s, slot);
}

void set_forget_all(struct set *s, struct space *space, lsn_t at)
{
    for (unsigned i = 0; (i = slot_bits_next(&space->loaded, i)) < SLOTS; i++)
        set_forget_slot(s, &space->slots[i]);
    for (unsigned i = 0; (i = slot_bits_next(&space->indexed, i)) < SLOTS; i++)
        key_index_drop(s, &space->slots[i]);
    for (unsigned i = 0; i < SLOTS && atomic_load(&cache_of(s)->data_bytes) != 0; i++)
        weight_forget(s, &space->slots[i]);
    space_empty(space);
    space->counts_at = at;
}
