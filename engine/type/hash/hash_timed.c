/*
 * hash_timed.c - fields with times: rows as those of a sorted set whose scores are the times.
 */
#include "engine/type/hash/hash_timed.h"

#include <math.h>
#include <string.h>
#include <sys/random.h>

#include "base/check.h"
#include "engine/set/txn/commit.h"
#include "engine/set/txn/work_budget.h"
#include "engine/type/common/effect_run.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/common/insertion_order.h"
#include "engine/type/common/packed.h"
#include "engine/type/hash/hash.h"

enum { REWRITTEN_MAX = 512, REWRITTEN_BYTES_MAX = 256 << 10 }; /* the fields of a hash that is rewritten when the first one gets a time */

static double time_of(msec_t expire_ms)
{
    return expire_ms != 0 ? (double)expire_ms : INFINITY;
}

/* Also one whose time has come. */
static enum err look_up(struct txn *t, struct obj *o, struct slice field, struct hash_field *out)
{
    struct slice row;

    TRY(txn_element_get(t, o, field, &row));
    return hash_field_split(obj_value(o), row, out) ? OK : err_set(ERR_CORRUPT, "a field has no time");
}

enum err hash_field_get(struct txn *t, struct obj *o, struct slice field, struct hash_field *out)
{
    if (!hash_is_timed(o)) {
        out->expire_ms = 0;
        return hash_get(t, o, field, &out->value);
    }
    TRY(look_up(t, o, field, out));
    return hash_field_gone(t, out) ? ERR_NOT_FOUND : OK;
}

static void remove(struct txn *t, struct obj *o, struct slice field, const struct hash_field *f)
{
    element_weigh(o, 0, field.size + f->value.size);
    insertion_order_remove(o, field);
    txn_field_delete(t, o, field, time_of(f->expire_ms));
    obj_count_subtract(o, 1);
    txn_changed(t, o);
}

static void put(struct txn *t, struct obj *o, struct slice field, const struct hash_field *new, const double *old)
{
    double time = time_of(new->expire_ms);
    struct buf row = {0};

    buf_append(&row, &time, sizeof time);
    buf_append_slice(&row, obj_timed_tag(obj_value(o)));
    buf_append_slice(&row, new->value);
    txn_field_put(t, o, field, buf_slice(&row), old);
    buf_free(&row);
    if (new->expire_ms != 0)
        txn_field_expires(t, o, new->expire_ms);
}

enum err hash_field_put(struct txn *t, struct obj *o, struct slice field, const struct hash_field *value, bool *created)
{
    struct hash_field old = {0};
    double time;
    enum err e = look_up(t, o, field, &old);

    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *created = e == ERR_NOT_FOUND;
    time = time_of(old.expire_ms);
    element_weigh(o, value->value.size + (*created ? field.size : 0), *created ? 0 : old.value.size);
    put(t, o, field, value, *created ? NULL : &time);
    obj_count_add(o, *created);
    if (obj_count(o) > HASH_LISTPACK_ENTRIES_MAX || field.size > HASH_LISTPACK_VALUE_MAX || value->value.size > HASH_LISTPACK_VALUE_MAX)
        o->marks |= OBJ_MARK_LARGE;
    if (*created)
        insertion_order_append(o, field);
    else if (value->expire_ms != old.expire_ms)
        insertion_order_move_last(o, field);
    txn_changed(t, o);
    return OK;
}

enum err hash_field_delete(struct txn *t, struct obj *o, struct slice field, bool *removed)
{
    struct hash_field old;
    enum err e = look_up(t, o, field, &old);

    *removed = e == OK;
    if (e != OK)
        return e == ERR_NOT_FOUND ? OK : e;
    remove(t, o, field, &old);
    return OK;
}

/* ---- Times ---- */

enum err hash_may_expire(struct txn *t, const struct obj *o)
{
    TRY(txn_format(t, OBJ_HASH_TIMED));
    return !hash_is_timed(o) && o->form == OBJ_BIG ? work_charge_unbounded(t) : OK;
}

/* All fields become rows with times. */
static enum err rewrite(struct txn *t, struct obj *o)
{
    msec_t expire_ms = o->expire_ms;
    uint64_t count = obj_count(o);
    uint8_t marks = o->marks;
    struct element_walk w;
    struct buf run = {0};
    struct packed p;
    enum err e;

    TRY(element_walk_begin(t, o, &w));
    while ((e = element_walk_next(&w)) == OK) {
        packed_write(&run, w.name);
        packed_write(&run, w.value);
    }
    element_walk_end(&w);
    if (e == ERR_NOT_FOUND) {
        txn_reset(t, o, OBJ_HASH_TIMED);
        o->marks = marks;
        e = txn_make_big(t, o);
    }
    if (e == OK)
        insertion_order_begin(o);
    p = packed_begin(buf_slice(&run));
    while (e == OK && packed_next(&p)) {
        struct slice name = p.entry;

        check(packed_next(&p));
        put(t, o, name, &(struct hash_field){.value = p.entry}, NULL);
        insertion_order_append(o, name);
        element_weigh(o, name.size + p.entry.size, 0);
    }
    buf_free(&run);
    TRY(e);
    obj_count_set(o, count);
    if (expire_ms != 0)
        txn_expire(t, o, expire_ms);
    return OK;
}

enum err hash_make_timed(struct txn *t, struct obj *o)
{
    uint64_t tag;

    if (hash_is_timed(o))
        return OK;
    if (o->form != OBJ_BIG || (obj_count(o) <= REWRITTEN_MAX && obj_big_get(o).first <= OBJ_BIG_FIRST + REWRITTEN_BYTES_MAX))
        return rewrite(t, o);
    check(getrandom(&tag, sizeof tag, 0) == sizeof tag); /* the transaction's generator is predictable in replay */
    return txn_make_timed(t, o, slice_of(&tag, sizeof tag));
}

enum err hash_field_expire(struct txn *t, struct obj *o, struct slice field, msec_t expire_ms)
{
    struct hash_field f;
    struct buf value = {0};
    double old;

    TRY(hash_make_timed(t, o));
    TRY(look_up(t, o, field, &f));
    old = time_of(f.expire_ms);
    buf_append_slice(&value, f.value);
    put(t, o, field, &(struct hash_field){buf_slice(&value), expire_ms}, &old);
    if (expire_ms != 0 || f.expire_ms != 0)
        insertion_order_move_last(o, field);
    buf_free(&value);
    txn_changed(t, o);
    return OK;
}

/* ---- Expired fields ---- */

/* Removes the fields of a packed run and logs that. The key goes with its last field. */
static enum err remove_expired(struct txn *t, struct obj *o, struct slice names)
{
    struct packed p = packed_begin(names);
    const bool follows_expiries = txn_has_only_expiries(t);
    struct effect_run run;
    enum err e = OK;

    effect_run_begin(&run, t, o, "HDEL");
    while (e == OK && packed_next(&p)) {
        bool removed;

        e = hash_field_delete(t, o, p.entry, &removed);
        if (removed)
            effect_run_add(&run, p.entry);
    }
    effect_run_end(&run);
    if (e == OK && obj_count(o) == 0)
        txn_delete(t, o);
    if (follows_expiries)
        txn_note_expired_fields(t);
    txn_event(t, obj_key(o), EVENT_HASH, "hexpired");
    return e;
}

enum err hash_fields_settle(struct txn *t, struct obj *o, const struct hash_names *names)
{
    struct buf expired = {0};
    enum err e = OK;

    if (txn_is_replay(t))
        return OK;
    for (size_t i = 0; i < names->count && (e == OK || e == ERR_NOT_FOUND); i++) {
        struct slice name = names->words[i * names->step];
        struct hash_field f;

        e = look_up(t, o, name, &f);
        if (e == OK && hash_field_gone(t, &f))
            packed_write(&expired, name);
    }
    if (e == ERR_NOT_FOUND)
        e = OK;
    if (e == OK && expired.size > 0) {
        const struct txn_aside before = txn_aside_begin(t);

        e = remove_expired(t, o, buf_slice(&expired));
        txn_aside_end(t, before);
        if (e == OK && obj_count(o) == 0)
            e = ERR_NOT_FOUND;
    }
    buf_free(&expired);
    return e;
}

/* The first fields by time into `names`; *next: the time of the one behind them, 0: none has any. */
static enum err find_due(struct txn *t, struct obj *o, size_t most, struct buf *names, msec_t *next)
{
    struct txn_cursor c;
    size_t count = 0;
    enum err e;

    *next = 0;
    TRY(txn_scores_keep_end(t, o, -INFINITY, (struct slice){0}, false, 0));
    TRY(txn_scores(t, o, -INFINITY, (struct slice){0}, false, &c));
    while ((e = txn_cursor_next(&c)) == OK) {
        if (isinf(c.score))
            break;
        if (c.score > (double)txn_now(t) || count == most) {
            *next = (msec_t)c.score;
            break;
        }
        packed_write(names, c.name);
        count++;
    }
    txn_cursor_close(&c);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err hash_expire_due(struct txn *t, struct obj *o, size_t most, msec_t *next)
{
    struct buf names = {0};
    enum err e = find_due(t, o, most, &names, next);

    if (e == OK && names.size > 0)
        e = remove_expired(t, o, buf_slice(&names));
    buf_free(&names);
    return e;
}
