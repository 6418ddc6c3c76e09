/*
 * hint_pruner.c - counts the hints of a slot and, if they are too many, compares them with the slot's records.
 *
 * (1) A hint is deleted only with its slot locked, and only if the key does not expire at that time now. A change that is only in memory is
 *     in the log, which is synced before the deletion can become durable.
 * (2) One walk over a slot's records is much cheaper than a look-up for each hint. Its result holds until a hint is added to the slot.
 * (3) The only hint of a hash with expiring fields may name another time than its record (rule 7 of expiry.c), so it is replaced.
 */
#include "engine/set/writer/hint_pruner.h"

#include "base/array.h"
#include "base/clock.h"
#include "base/log.h"
#include "engine/key/record.h"
#include "engine/set/cache/hints.h"
#include "engine/set/slot/counts.h"
#include "engine/set/writer/writer_priv.h"
#include "engine/store/damage.h"

#include <stdlib.h>

enum {
    ROUND_MS = 1000,
    STEP_US = 10000,
    PAUSE_US = 100, /* lets a thread that waits for a lock take it */
    HINTS_PER_KEY = 2,
    HINTS_SPARE = 16, /* of a slot: fewer are not worth its seeks */
    HINTS_SPARE_BUSY = 512,
    BUSY_BYTES_PER_MS = 1000,  /* of the log */
    WALKED_KEYS_MAX = 1 << 17, /* a larger slot has its records looked up one by one */
    WALK_US_MAX = 100000,
    LOCKED_HINTS_MAX = 256, /* under one hold of the slot's lock */
    LOCKED_READS_MAX = 32,
    LOCKED_BYTES_MAX = 256 << 10,
    ANY_TIME = -1,
};

struct visit {
    struct set *set;
    struct hint_pruner *pruner;
    struct slot *slot;
    slot_t number;
    int64_t until_us;
    uint64_t hints_max;
    bool walks;
    struct cursor *hints;
    struct buf sums; /* uint64_t, ascending: of each stored key and its time, if `walks` */
    struct buf row;
    struct batch *batch;
    unsigned reads;
};

/* ---- The records ---- */

static uint64_t sum_of(struct slice key, msec_t due_ms)
{
    return hash_sum(key) + (uint64_t)due_ms;
}

static bool has_sum(const struct visit *v, uint64_t sum)
{
    return v->sums.size > 0 && bsearch(&sum, v->sums.data, v->sums.size / sizeof sum, sizeof sum, array_compare_u64) != NULL;
}

/* Clears v->walks if the records are too many or too large. */
static enum err records_walk(struct visit *v)
{
    struct cursor *c = NULL;
    int64_t until_us = clock_us(CLOCK_MONOTONIC) + WALK_US_MAX;
    enum err e = OK;

    TRY(slot_rows_open(v->set, v->pruner->space, v->number, ROW_KEY, STORE_DISK_ONCE, &c));
    for (cursor_first(c); cursor_valid(c) && clock_us(CLOCK_MONOTONIC) < until_us; cursor_next(c)) {
        struct record record;
        struct row row;
        msec_t due_ms;

        if ((e = row_parse(cursor_key(c), &row)) != OK || (e = record_decode(cursor_value(c), &record)) != OK)
            break;
        if ((due_ms = obj_record_due_ms(&record)) != 0)
            buf_append(&v->sums, &(uint64_t){sum_of(row.name, record.type == OBJ_HASH_TIMED ? ANY_TIME : due_ms)}, sizeof(uint64_t));
    }
    v->walks = !cursor_valid(c);
    v->pruner->is_large = !v->walks;
    if (e == OK && v->walks)
        e = cursor_end(c);
    cursor_close(c);
    if (v->sums.size > 0)
        qsort(v->sums.data, v->sums.size / sizeof(uint64_t), sizeof(uint64_t), array_compare_u64);
    return e;
}

/* ---- One hint, with the slot locked ---- */

struct need {
    msec_t ms; /* of the hint that the key needs; 0: none that is of interest */
    bool has_fields;
};

static enum err need_read(struct visit *v, struct slice key, struct need *out)
{
    struct store_value value = {0};
    struct record record;
    enum err e;

    v->reads++;
    row_key(&v->row, v->number, hash_name(key), key);
    e = store_get(v->set->store, set_family(v->set, v->pruner->space), STORE_DISK_ONCE, buf_slice(&v->row), &value);
    if (e == OK && (e = record_decode(value.bytes, &record)) == OK)
        *out = (struct need){obj_record_due_ms(&record), record.type == OBJ_HASH_TIMED};
    store_value_free(&value);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err need_find(struct visit *v, const struct row *hint, struct need *out)
{
    const struct obj *o = table_find(&v->slot->table, hash_name(hint->name), hint->name);

    if (o != NULL && (o->state & STATE_TOMB) == 0)
        *out = (struct need){obj_due_ms(o), o->type == OBJ_HASH_TIMED};
    if (o != NULL || v->slot->live == v->slot->keys)
        return OK;
    if (has_sum(v, sum_of(hint->name, hint->expire_ms)))
        out->ms = hint->expire_ms;
    else if (!v->walks || !v->slot->hints_unchanged || has_sum(v, sum_of(hint->name, ANY_TIME)))
        return need_read(v, hint->name, out);
    return OK;
}

static enum err hint_prune(struct visit *v)
{
    struct space *space = v->pruner->space;
    struct need need = {0};
    struct row hint;

    TRY(row_parse(cursor_key(v->hints), &hint));
    TRY(need_find(v, &hint, &need));
    if (need.ms == hint.expire_ms) {
        v->pruner->counted++;
        return OK;
    }
    batch_delete(v->batch, set_family(v->set, space), cursor_key(v->hints));
    atomic_fetch_add_explicit(&drain_of(v->set)->hints_pruned, 1, memory_order_relaxed);
    reclaim_note(space, v->number, -(int64_t)cursor_key(v->hints).size);
    if (need.has_fields && need.ms != 0) {
        row_expiry(&v->row, v->number, need.ms, hint.name);
        batch_put(v->batch, set_family(v->set, space), buf_slice(&v->row), (struct slice){0});
        slot_expires(space, &v->slot->cold_expire_ms, need.ms);
        hints_added(space, v->number, need.ms);
    }
    return OK;
}

/* ---- One slot. ERR_BUSY: somebody holds its lock ---- */

static enum err prune_some(struct visit *v)
{
    struct set *s = v->set;
    enum err e = OK;

    if (!slot_lock_soon(s, v->number))
        return ERR_BUSY;
    v->reads = 0;
    for (int i = 0; e == OK && cursor_valid(v->hints) && i < LOCKED_HINTS_MAX; i++, cursor_next(v->hints)) {
        if (v->reads == LOCKED_READS_MAX || batch_bytes(v->batch) > LOCKED_BYTES_MAX)
            break;
        e = hint_prune(v);
    }
    if (batch_count(v->batch) > 0) {
        writer_check(store_write(s->store, v->batch));
        writer_count_unflushed(s, v->batch);
        atomic_store(&drain_of(s)->batch_unflushed, true);
    }
    lock_table_unlock(&s->locks, v->number);
    batch_clear(v->batch);
    if (writer_must_flush(s))
        writer_check(writer_flush(s));
    return e;
}

static bool has_time(const struct visit *v)
{
    return clock_us(CLOCK_MONOTONIC) < v->until_us && !v->set->stopping;
}

static enum err prune(struct visit *v)
{
    int64_t began_us = clock_us(CLOCK_MONOTONIC);
    enum err e;

    if (v->walks)
        TRY(records_walk(v));
    v->until_us += 3 * (clock_us(CLOCK_MONOTONIC) - began_us); /* the next step would have to walk again */
    while (((e = prune_some(v)) == OK || e == ERR_BUSY) && cursor_valid(v->hints) && has_time(v))
        clock_nap_us(PAUSE_US);
    return e == ERR_BUSY ? OK : e;
}

/* Rewriting a key with the same time adds no row, so the slot's own count may be far too high. */
static void count(struct visit *v, struct slice first)
{
    struct hint_pruner *p = v->pruner;

    while (cursor_valid(v->hints) && p->counted <= v->hints_max) {
        cursor_next(v->hints);
        if (++p->counted % LOCKED_HINTS_MAX == 0 && !has_time(v))
            break;
    }
    if (p->counted > v->hints_max) {
        p->deletes = true;
        p->counted = 0;
        cursor_seek(v->hints, first);
    }
}

static uint64_t hints_allowed(const struct hint_pruner *p, uint64_t keys)
{
    if (p->request != 0 || (keys == 0 && !p->is_busy))
        return 0;
    return HINTS_PER_KEY * keys + (p->is_busy ? HINTS_SPARE_BUSY : HINTS_SPARE);
}

/* Leaves the lowest possible hint in v->row. ERR_NOT_FOUND: the slot needs no visit. */
static enum err visit_begin(struct visit *v)
{
    struct hint_pruner *p = v->pruner;
    struct slot *slot = v->slot;
    bool is_first = p->next.size == 0, is_due;

    if (!slot_lock_soon(v->set, v->number))
        return ERR_BUSY;
    v->hints_max = hints_allowed(p, slot->keys);
    v->walks = slot->live != slot->keys && slot->keys <= WALKED_KEYS_MAX && !p->is_large;
    is_due = !is_first || p->request != 0 || slot->hint_count > v->hints_max;
    if (is_due && v->walks)
        slot->hints_unchanged = true;
    if (is_due && is_first && slot->hint_count > 0)
        slot->hint_count = 0;
    else if (!is_due && slot->hint_count == 0)
        slot_bits_clear(&p->space->hinted, v->number);
    if (is_due)
        row_expiry(&v->row, v->number, slot->hint_ms, (struct slice){0});
    lock_table_unlock(&v->set->locks, v->number);
    return is_due ? OK : ERR_NOT_FOUND;
}

/* ERR_BUSY also if the time is over. The next step then goes on with this visit. */
static enum err visit(struct visit *v)
{
    struct hint_pruner *p = v->pruner;

    TRY(visit_begin(v));
    TRY(slot_rows_open(v->set, p->space, v->number, ROW_EXPIRY, STORE_DISK_ONCE, &v->hints));
    cursor_seek(v->hints, buf_slice(p->next.size > 0 ? &p->next : &v->row));
    if (!p->deletes)
        count(v, buf_slice(&v->row));
    if (p->deletes && cursor_valid(v->hints))
        TRY(prune(v));
    if (!cursor_valid(v->hints))
        return cursor_end(v->hints);
    buf_clear(&p->next);
    buf_append_slice(&p->next, cursor_key(v->hints));
    return ERR_BUSY;
}

/* `counted` goes into the slot's count, which has only the hints that were added during the visit. */
static void visit_end(struct hint_pruner *p, uint64_t counted)
{
    if (counted > 0)
        hints_count(p->space, (slot_t)p->slot, counted);
    p->slot++;
    p->deletes = p->is_large = false;
    p->counted = 0;
    buf_reset(&p->next);
}

/* ---- Rounds ---- */

/* False: the round is over. */
static bool slot_pick(struct set *s, struct hint_pruner *p)
{
    for (unsigned db = 0;; p->slot = db < SET_DATABASES_MAX ? 0 : SLOTS) {
        if (p->space != NULL && p->request == 0 && p->next.size == 0)
            p->slot = slot_bits_next(&p->space->hinted, p->slot);
        if (p->space != NULL && p->slot < SLOTS)
            return true;
        if ((p->space = set_space_next(s, &p->turn, &db)) == NULL)
            return false;
    }
}

void hint_pruner_step(struct set *s, struct hint_pruner *p)
{
    struct visit v = {.set = s, .pruner = p, .batch = batch_new()};

    pass_lock(s);
    v.until_us = clock_us(CLOCK_MONOTONIC) + STEP_US;
    if (p->space != NULL && !set_space_is_visible(s, p->space)) {
        visit_end(p, 0);
        p->space = NULL;
    }
    for (int64_t until_us = v.until_us; has_time(&v) && (p->in_round = !store_is_damaged(s->store) && slot_pick(s, p));) {
        enum err e;

        v.number = (slot_t)p->slot;
        v.slot = &p->space->slots[p->slot];
        e = visit(&v);
        cursor_close(v.hints);
        v.hints = NULL;
        v.until_us = until_us;
        buf_clear(&v.sums);
        if (e == ERR_BUSY && (p->next.size > 0 || p->request != 0))
            break;
        p->wants_round |= e == ERR_BUSY;
        if (e != OK && e != ERR_BUSY && e != ERR_NOT_FOUND) {
            log_event(LOG_WARNING, "expiry_hints_not_pruned slot=%u error=\"%s\"", p->slot, err_text());
            p->has_failed = true;
        }
        visit_end(p, p->counted);
    }
    pass_unlock(s);
    if (!p->in_round && p->request != 0) {
        atomic_store(&drain_of(s)->hint_prune_failed, p->has_failed || store_is_damaged(s->store));
        atomic_compare_exchange_strong(&drain_of(s)->hint_prune_request, &p->request, 0);
    }
    batch_free(v.batch);
    buf_free(&v.sums);
    buf_free(&v.row);
    clock_nap_us(PAUSE_US);
}

/* Once a second: a round is wanted after any write, and when the node stops being busy. */
static bool look_at_writes(struct set *s, struct hint_pruner *p)
{
    msec_t passed_ms = clock_steady_ms() - p->looked_ms;
    uint64_t writes = set_log_tail(s) + atomic_load(&drain_of(s)->drains);

    if (passed_ms < ROUND_MS)
        return false;
    p->wants_round |= writes != p->writes || p->is_busy;
    p->is_busy = (writes - p->writes) / (uint64_t)passed_ms > BUSY_BYTES_PER_MS;
    p->writes = writes;
    p->looked_ms += passed_ms;
    return true;
}

bool hint_pruner_is_due(struct set *s, struct hint_pruner *p)
{
    unsigned request = atomic_load(&drain_of(s)->hint_prune_request);
    bool has_looked = look_at_writes(s, p);

    if (p->in_round) {
        p->request = p->request == request ? request : 0; /* it may have been given up */
    } else if (request != 0 || (has_looked && p->wants_round)) {
        hint_pruner_fini(p);
        *p = (struct hint_pruner){
            .looked_ms = p->looked_ms, .writes = p->writes, .is_busy = p->is_busy, .in_round = true, .request = request};
    }
    return p->in_round;
}

void hint_pruner_fini(struct hint_pruner *p)
{
    buf_free(&p->next);
}

void hint_pruner_request(struct set *s)
{
    static atomic_uint requests;

    atomic_store(&drain_of(s)->hint_prune_request, atomic_fetch_add(&requests, 1) + 1);
    set_wake_writer(s);
}

bool hint_pruner_is_requested(struct set *s)
{
    return atomic_load(&drain_of(s)->hint_prune_request) != 0;
}

enum err hint_pruner_result(struct set *s)
{
    return atomic_load(&drain_of(s)->hint_prune_failed) ? err_set(ERR_IO, "a part of the expiry index could not be read") : OK;
}

void hint_pruner_cancel(struct set *s)
{
    atomic_store(&drain_of(s)->hint_prune_request, 0);
}
