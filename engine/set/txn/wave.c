/*
 * wave.c - many commands of a primary's stream under one set of locks, executed by several threads.
 *
 *   owner                                        lanes, each a thread with its own transaction
 *   txn_begin(w)         locks all slots, ascending
 *   txn_wave_begin(w)    active_since, the gate
 *                                                txn_lane_begin, txn_lane_load; of each command: txn_lane_slot, run,
 *                                                txn_command_end, txn_lane_frame
 *   txn_wave_append      frame by frame with its events, in the stream's order, when every lane has executed its commands
 *                                                txn_lane_land: positions, dirty marks, rows
 *   txn_wave_end, txn_end                        txn_lane_end, at any time
 *
 * (1) A slot belongs to one lane. Its commands see each other's changes as those of one EXEC do, before any frame is appended.
 * (2) The owner holds every lock from before the first change to after the last stamp: to whoever locks slots (commands, views,
 *     checkpoints, the writer, the change of role) a wave is one change of all its slots, between two frames of the stream.
 * (3) active_since is the owner's, from before the first frame until all have landed: the floor stays below the wave.
 * (4) The gate is the owner's too: a lane that took it by itself while another one holds it would wait for the writer that waits
 *     for the other one, which waits for the wave. No memtable becomes a file while rows wait for their frames.
 * (5) A lane's commands wait for the store and for what is in the air, never for another lane or for a lock of a slot.
 */
#include "engine/set/txn/txn_priv.h"

#include "base/alloc.h"
#include "base/check.h"
#include "engine/set/txn/bounds.h"

#include <stdlib.h>

#define NOT_APPENDED UINT64_MAX

/* ---- The owner ---- */

size_t txn_wave_commands_max(const struct txn *w)
{
    return 2 * txn_work_bytes(w) / OBJ_STRING_PLAIN_MAX;
}

void txn_wave_begin(struct txn *w)
{
    struct set *s = w->set;

    check(w->options.follow && w->options.may_wait && !w->locks.gate_held);
    atomic_store(&w->account.active_since, set_log_tail(s) + 1);
    gate_read(w);
}

lsn_t txn_wave_append(struct txn *w, struct txn *lane, size_t i)
{
    const struct journal *journal = w->set->journal;
    struct lane_frame *f = &lane->lane.frames[i];
    struct slice text = f->local ? slice_of(lane->effects.translated.data + f->text_at, f->text_size) : f->stream;
    const struct events_part part = {f->events, f->events_end, f->touched, f->touched_end};
    bool releases = events_any(lane, &part);

    check(w->locks.gate_held && lane->locks.lent && i < lane->lane.frame_count && f->base == NOT_APPENDED);
    if (releases)
        events_lock(w->set);
    f->base = journal->append(journal->context, lane->effects.list + f->effects, f->effect_count, text, NULL);
    w->memory.frame_bytes += text.size + (i == 0 ? lane->memory.claimed_bytes : 0); /* how long txn_end may wait for the writer */
    if (releases)
        events_release(lane, &part, true);
    return f->base + f->stream.size;
}

void txn_wave_end(struct txn *w)
{
    gate_done(w);
    atomic_store_explicit(&w->account.active_since, 0, memory_order_release);
    w->changed = true; /* txn_end gives the writer time */
}

/* ---- A lane ---- */

void txn_lane_begin(struct txn *t, const struct txn_options *options)
{
    check(t->locks.slot_count == 0 && !t->locks.gate_held && options->follow && options->may_wait);
    ALLOC_GROW(t->locks.slots, 0, t->locks.slot_capacity, 1);
    txn_start(t, options);
    t->locks.lent = t->locks.gate_held = true;
}

bool txn_lane_lacks(const struct txn *t, slot_t slot, uint32_t hash, struct slice key)
{
    const struct slot *its = t->space != NULL ? &t->space->slots[slot] : NULL;

    return its != NULL && its->live != its->keys && table_find(&its->table, hash, key) == NULL;
}

size_t txn_lane_load(struct txn *t, slot_t slot, struct slice key)
{
    struct txn_preloaded done = {0};
    struct obj *o;

    check(t->locks.lent && t->lane.frame_count == 0 && t->space != NULL);
    if (preload_key(t, slot, key, STORE_DISK_ONCE, &o, &done) != OK)
        err_clear();
    return done.bytes;
}

void txn_lane_slot(struct txn *t, slot_t slot)
{
    check(t->locks.lent && !t->command_changed);
    t->locks.slots[0] = slot;
    t->locks.slot_count = 1;
}

void txn_lane_frame(struct txn *t, struct slice stream, unsigned db)
{
    struct lane_frame *f;
    struct slice text;

    check(t->locks.lent && t->changes.unbound == t->changes.touched_count && !t->command_changed);
    ALLOC_GROW(t->lane.frames, t->lane.frame_count, t->lane.frame_capacity, 64);
    txn_follow(t, stream, db);
    f = &t->lane.frames[t->lane.frame_count++];
    *f = (struct lane_frame){
        .effects = t->lane.frame_effects, .stream = stream, .text_at = t->effects.translated.size, .base = NOT_APPENDED};
    f->local = txn_frame(t, &text);
    if (t->changes.unshown.space != NULL)
        txn_counts_settle(t);
    f->text_size = text.size;
    f->effect_count = t->effects.count - f->effects;
    f->touched = t->lane.frame_touched;
    f->touched_end = t->changes.touched_count;
    f->events = t->lane.frame_count > 1 ? f[-1].events_end : 0;
    f->events_end = t->events.count;
    t->lane.frame_effects = t->effects.count;
    t->lane.frame_touched = t->changes.touched_count;
}

bool txn_lane_is_full(const struct txn *t, size_t lanes)
{
    return t->memory.loaded_bytes + t->memory.changed_bytes + t->effects.translated.size > txn_work_bytes(t) / lanes;
}

void txn_lane_land(struct txn *t)
{
    struct stamp where = {0};

    check(t->locks.lent);
    for (size_t i = 0; i < t->lane.frame_count; i++) {
        const struct lane_frame *f = &t->lane.frames[i];

        check(f->base != NOT_APPENDED);
        where.touched_end = f->touched_end;
        where.effect = f->effects;
        where.base = f->base;
        where.all_at = f->local ? f->base + f->stream.size : 0;
        txn_stamp(t, &where);
        where.touched = f->touched_end;
    }
    if (txn_lands_rows(t))
        txn_settle(t);
    txn_account(t);
    t->changes.touched_count = t->changes.unbound = t->effects.count = t->memory.passing.size = 0;
    t->locks.slot_count = 0;
    t->locks.lent = t->locks.gate_held = false;
}

void txn_lane_end(struct txn *t)
{
    check(!t->locks.lent && t->locks.slot_count == 0);
    txn_leave(t);
    for (size_t i = 1; i < t->lane.frame_count; i++) /* one round after each command, as when they come one by one */
        txn_evict(t);
    t->lane.frame_count = 0;
}
