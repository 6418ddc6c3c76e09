/*
 * change.c - what a transaction changes: objects made, deleted, emptied, given an expiry, and the counts that go with it.
 *
 * Each change is noted (struct touched) for the effect that will explain it.
 */
#include "engine/set/txn/rows/rows_priv.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/hash.h"
#include "engine/key/row.h"
#include "engine/set/slot/garbage.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/commit.h"
#include "engine/set/txn/rename_priv.h"
#include "engine/set/writer/transfer.h"

#include <stdlib.h>

enum { DROP_LATER_COUNT = 1000 };

struct touched *touch(struct txn *t, struct obj *o)
{
    struct touched *entry;

    for (size_t i = t->changes.touched_count; i-- > t->changes.unbound;)
        if (t->changes.touched[i].o == o && t->changes.touched[i].effect == EFFECT_NONE) {
            entry = &t->changes.touched[i];
            goto found;
        }
    t->changes.touched_bytes.size = t->changes.touched_count * sizeof *t->changes.touched;
    (void)buf_reserve(&t->changes.touched_bytes, sizeof *t->changes.touched);
    t->changes.touched = (struct touched *)(void *)t->changes.touched_bytes.data;
    entry = &t->changes.touched[t->changes.touched_count++];
    *entry = (struct touched){.o = o, .space = set_space(t->set, o->db), .effect = EFFECT_NONE, .slot = o->slot, .db = o->db};
found:
    t->changed = t->command_changed = true;
    return entry;
}

static void count(struct txn *t, struct touched *entry, int keys, int expires)
{
    entry->keys = (int8_t)(entry->keys + keys);
    entry->expires = (int8_t)(entry->expires + expires);
    if (t->options.replay) /* there the log's own deltas count: set_replay_count */
        return;
    if (keys != 0 || expires != 0)
        txn_count(t, entry->space, entry->slot, keys, expires);
}

void txn_changed(struct txn *t, struct obj *o)
{
    (void)touch(t, o);
}

static void make_empty(struct obj *o, enum obj_type type)
{
    o->type = (uint8_t)type;
    o->form = obj_rows(type) == OBJ_ROWS_CHUNKS ? OBJ_PLAIN : OBJ_PACKED;
    o->marks = 0;
    obj_count_set(o, 0);
    o->value_size = 0;
}

struct obj *txn_create(struct txn *t, struct slice key, enum obj_type type)
{
    slot_t number = txn_slot(t, key);
    uint32_t hash = txn_hash(t, key);
    struct slot *slot;
    struct obj *o;

    if (t->space == NULL)
        t->space = set_space_make(t->set, t->db);
    slot = &t->space->slots[number];
    o = table_find(&slot->table, hash, key);
    if (o != NULL) {
        check(o->state & STATE_TOMB);
        o->state &= ~STATE_TOMB;
        table_revive(&slot->table, o);
    } else {
        o = obj_new(hash, key, t->size_hint);
        o->slot = number;
        o->db = (uint16_t)t->db;
        o->state = t->options.replay ? 0 : STATE_SURE; /* lookup_key has just asked the store */
        slot_add(t->set, t->space, number, o);
    }
    t->size_hint = 0;
    slot->live++;
    o->state |= STATE_REFERENCED;
    make_empty(o, type);
    o->usage = usage_of((uint32_t)(t->options.now_ms / 1000), USAGE_NEW);
    count(t, touch(t, o), 1, 0);
    watches_note(&t->set->watches, o);
    if (LISTENED(t))
        events_new(t);
    return o;
}

/*
 * Freeing many elements takes longer than the slot's other clients should wait. What flies is the writer's, who must know now. A
 * transaction that holds much does not put it off either, or a script that reuses a temporary key would keep every value of it.
 */
static void drop_later(struct txn *t, struct elements *e)
{
    if (e == NULL || e->flying || e->count < DROP_LATER_COUNT || t->memory.held_bytes > TXN_WORK_BYTES_MIN) {
        bounds_let_go(t, e != NULL ? e->change_bytes : 0);
        elements_drop(e);
        return;
    }
    ALLOC_GROW(t->changes.dropped, t->changes.dropped_count, t->changes.dropped_capacity, 4);
    t->changes.dropped[t->changes.dropped_count++] = e;
}

void txn_garbage_add(struct txn *t, const struct garbage *g)
{
    ALLOC_GROW(t->changes.garbage, t->changes.garbage_count, t->changes.garbage_capacity, 4);
    t->changes.garbage[t->changes.garbage_count++] = *g;
}

static void drop_elements(struct txn *t, struct touched *entry)
{
    struct obj *o = entry->o;
    struct transfer *transfer;
    struct garbage garbage;

    if (o->form != OBJ_BIG)
        return;
    if (!(o->state & STATE_SURE) || (obj_elements(o) != NULL && obj_elements(o)->count >= DROP_LATER_COUNT))
        atomic_fetch_add_explicit(&txns_of(t->set)->freed_later, 1, memory_order_relaxed);
    drop_later(t, obj_take_elements(t->set, o));
    if ((transfer = transfer_of(t->set, o)) != NULL) { /* its release removes the rows */
        transfer_set_target(t->set, transfer, NULL);
        return;
    }
    if (!obj_has_rows(o))
        return;
    garbage = (struct garbage){entry->space->uid, o->slot, obj_big_get(o).id};
    if (entry->renamed) {
        buf_append(&t->changes.replaced, &garbage, sizeof garbage);
        return;
    }
    entry->through = true;
    row_garbage(&t->row, garbage.slot, garbage.id);
    batch_put(t->batch, set_family(t->set, entry->space), buf_slice(&t->row), (struct slice){0});
    txn_garbage_add(t, &garbage);
}

/* The object's part of a deletion. It has no elements any more. */
static void obj_make_tomb(struct slot *slot, struct obj *o)
{
    slot->live--;
    o->state |= STATE_TOMB;
    o->form = OBJ_PLAIN;
    o->expire_ms = 0;
    obj_count_set(o, 0);
    o->value_size = 0;
}

void txn_delete(struct txn *t, struct obj *o)
{
    struct touched *entry = touch(t, o);
    const bool is_early = o->expire_ms != 0 && o->expire_ms > txn_now(t);
    const bool is_among_expiries = o->expire_ms != 0 && !is_early && txn_has_only_expiries(t);

    check(!(o->state & STATE_TOMB));
    if (o->expire_ms == 0 || is_early) /* SWAPDB may have brought a key that its watcher never saw */
        watches_note(&t->set->watches, o);
    drop_elements(t, entry);
    count(t, entry, -1, o->expire_ms != 0 ? -1 : 0);
    obj_make_tomb(&entry->space->slots[o->slot], o);
    TXN_EFFECT(t, o, SLICE_LITERAL("DEL"), obj_key(o));
    t->effects.deletes_early |= is_early;
    if (is_among_expiries)
        t->effects.expiries_end = t->effects.count;
}

void txn_reset_value(struct txn *t, struct obj *o, enum obj_type type)
{
    drop_elements(t, touch(t, o));
    make_empty(o, type);
}

void txn_reset(struct txn *t, struct obj *o, enum obj_type type)
{
    txn_reset_value(t, o, type);
    if (o->expire_ms != 0)
        txn_expire(t, o, 0);
}

void txn_expire(struct txn *t, struct obj *o, msec_t expire_ms)
{
    struct touched *entry = touch(t, o);
    struct slot *slot = &entry->space->slots[o->slot];

    count(t, entry, 0, (expire_ms != 0) - (o->expire_ms != 0));
    entry->timed = expire_ms != 0;
    o->expire_ms = expire_ms;
    if (expire_ms != 0)
        slot_expires(entry->space, &slot->next_expire_ms, expire_ms);
}

void txn_field_expires(struct txn *t, struct obj *o, msec_t ms)
{
    struct space *space = set_space(t->set, o->db);
    struct obj_big big = obj_big_get(o);

    if (big.spare == 0 || ms < (msec_t)big.spare) {
        big.spare = (uint64_t)ms;
        obj_big_set(o, &big);
    }
    if (space != NULL)
        slot_expires(space, &space->slots[o->slot].next_expire_ms, ms);
}

struct txn_aside txn_aside_begin(const struct txn *t)
{
    return (struct txn_aside){t->effects.of_command, t->command_changed};
}

void txn_aside_end(struct txn *t, struct txn_aside before)
{
    t->effects.of_command = before.effects;
    t->command_changed = before.changed;
}

/* ---- Loading, replay ---- */

enum err set_load_create(struct txn *t, struct slice key, enum obj_type type, struct obj **out)
{
    const struct obj *o = NULL;

    check(t->options.replay);
    if (t->space != NULL)
        o = table_find(&t->space->slots[txn_slot(t, key)].table, hash_name(key), key);
    if (o != NULL && !(o->state & STATE_TOMB))
        return ERR_EXISTS;
    *out = txn_create(t, key, type);
    return OK;
}

enum err set_replay_overwrite(struct txn *t, struct slice key, lsn_t lsn, bool *needed)
{
    slot_t number = txn_slot(t, key);
    uint32_t hash = txn_hash(t, key);
    struct obj *o;

    check(t->options.replay);
    if (t->space == NULL)
        t->space = set_space_make(t->set, t->db);
    if (rename_follows(t->set, t->space, number, lsn)) /* the log may not be able to rebuild what the store has */
        return set_replay_needed(t, key, lsn, needed);
    o = table_find(&t->space->slots[number].table, hash, key);
    if (o == NULL) {
        o = obj_new(hash, key, 0);
        o->slot = number;
        o->db = (uint16_t)t->db;
        o->state = STATE_TOMB | STATE_BLIND;
        slot_add(t->set, t->space, number, o);
        (void)touch(t, o); /* also if the effect is DEL and finds nothing to do: the store's row must go */
    }
    *needed = o->last_change < lsn;
    return OK;
}
