/*
 * transfer.c - the list of transfers: loaded at the start, advanced by the writer, and released once the log no longer needs them.
 *
 * Only a thread that holds `pass` removes a transfer from the list.
 */
#include "engine/set/writer/transfer.h"

#include "base/alloc.h"
#include "engine/key/record.h"
#include "engine/set/slot/garbage.h"
#include "engine/set/slot/ids.h"
#include "engine/set/writer/writer_priv.h"

#include <stdlib.h>

/* ---- The list ---- */

struct transfer *transfer_add(struct set *s, struct space *from, struct slice key, struct slice record, lsn_t position, struct txn *owner)
{
    struct transfer *x = xcalloc(1, sizeof *x), **end;
    struct record r;

    check(record_decode(record, &r) == OK);
    *x = (struct transfer){.from = from, .slot = hash_slot(key), .position = position, .owner = owner, .captured = owner == NULL};
    x->copy.slot = x->slot;
    if (r.form == OBJ_BIG) {
        memcpy(&x->copy.from_id, r.value.data, sizeof x->copy.from_id);
        x->copy.to_id = ids_next(s->ids);
    }
    buf_append_slice(&x->key, key);
    buf_append_slice(&x->record, record);
    pthread_mutex_lock(&writer_of(s)->transfers.lock);
    for (end = &writer_of(s)->transfers.first; *end != NULL; end = &(*end)->next)
        continue;
    *end = x;
    atomic_fetch_add(&writer_of(s)->transfers.count, 1);
    pthread_mutex_unlock(&writer_of(s)->transfers.lock);
    return x;
}

typedef bool transfer_test(const struct transfer *x, const void *context);

/* The first transfer that passes the test; NULL if there is none. With `take`, it leaves the list. */
static struct transfer *first_that(struct set *s, bool take, transfer_test *test, const void *context)
{
    struct transfer **at, *x;

    pthread_mutex_lock(&writer_of(s)->transfers.lock);
    for (at = &writer_of(s)->transfers.first; *at != NULL && !test(*at, context); at = &(*at)->next)
        continue;
    x = *at;
    if (x != NULL && take) {
        *at = x->next;
        atomic_fetch_sub(&writer_of(s)->transfers.count, 1);
    }
    pthread_mutex_unlock(&writer_of(s)->transfers.lock);
    return x;
}

static void transfer_free(struct transfer *x)
{
    buf_free(&x->key);
    buf_free(&x->record);
    buf_free(&x->copy.last);
    free(x);
}

static bool is_from(const struct transfer *x, const void *space)
{
    return space == NULL || x->from == space;
}

void transfers_forget(struct set *s, const struct space *from)
{
    for (struct transfer *x; (x = first_that(s, true, is_from, from)) != NULL;)
        transfer_free(x);
}

void transfer_set_target(struct set *s, struct transfer *x, struct obj *target)
{
    pthread_mutex_lock(&writer_of(s)->transfers.lock);
    x->target = target;
    if (target != NULL)
        x->to = set_space(s, target->db);
    atomic_fetch_add(&writer_of(s)->transfers.targets, target != NULL ? 1U : -1U);
    pthread_mutex_unlock(&writer_of(s)->transfers.lock);
}

void transfer_set_owner(struct set *s, struct transfer *x, struct txn *owner)
{
    pthread_mutex_lock(&writer_of(s)->transfers.lock);
    x->owner = owner;
    pthread_mutex_unlock(&writer_of(s)->transfers.lock);
}

static bool has_target(const struct transfer *x, const void *o)
{
    return x->target == o;
}

struct transfer *transfer_find(struct set *s, const struct obj *o)
{
    return first_that(s, false, has_target, o);
}

static bool is_copied_to(const struct transfer *x, const void *id)
{
    return x->copy.to_id == *(const uint64_t *)id && !x->switched;
}

bool transfers_use_id(struct set *s, uint64_t id)
{
    return first_that(s, false, is_copied_to, &id) != NULL;
}

struct transfer *transfer_before(struct set *s, struct slice key, lsn_t position)
{
    struct transfer *latest = NULL;

    pthread_mutex_lock(&writer_of(s)->transfers.lock);
    for (struct transfer *x = writer_of(s)->transfers.first; x != NULL; x = x->next)
        if (x->position <= position && (latest == NULL || x->position > latest->position) && slice_equal(buf_slice(&x->key), key))
            latest = x;
    pthread_mutex_unlock(&writer_of(s)->transfers.lock);
    return latest;
}

/* ---- The start ---- */

static enum err load_row(struct set *s, struct space *space, struct slice row, struct slice record)
{
    struct slice key;
    lsn_t position;
    struct record r;

    TRY(row_parse_transfer(row, &position, &key));
    TRY(record_decode(record, &r));
    if (r.form == OBJ_BIG && r.value.size < sizeof(struct obj_big))
        return err_set(ERR_CORRUPT, "the record of a moved key has no collection ID");
    (void)transfer_add(s, space, key, record, position, NULL);
    return OK;
}

enum err transfers_load(struct set *s)
{
    struct buf prefix = {0};
    struct space *space;
    enum err e = OK;

    if (store_format(s->store) < STORE_FORMAT_TRANSFERS)
        return OK;
    row_transfer_start(&prefix);
    for (unsigned turn = 0, db; e == OK && (space = set_space_next(s, &turn, &db)) != NULL;) {
        struct cursor *c = NULL;

        if ((e = cursor_open_prefix(s->store, set_family(s, space), STORE_DISK, buf_slice(&prefix), &c)) != OK)
            break;
        for (cursor_first(c); e == OK && cursor_valid(c); cursor_next(c))
            e = load_row(s, space, cursor_key(c), cursor_value(c));
        if (e == OK)
            e = cursor_end(c);
        cursor_close(c);
    }
    buf_free(&prefix);
    return e;
}

/* ---- The release ---- */

static enum err release(struct set *s, const struct transfer *x)
{
    struct family *family = set_family(s, x->from);
    struct batch *batch = batch_new();
    struct buf row = {0};
    enum err e;

    row_transfer(&row, x->position, buf_slice(&x->key));
    batch_delete(batch, family, buf_slice(&row));
    row_garbage(&row, x->slot, x->copy.from_id);
    if (x->copy.from_id != 0)
        batch_put(batch, family, buf_slice(&row), (struct slice){0});
    e = store_write(s->store, batch);
    batch_free(batch);
    buf_free(&row);
    TRY(e);
    if (x->copy.from_id != 0)
        garbage_add(s->garbage, &(struct garbage){x->from->uid, x->slot, x->copy.from_id});
    if (x->guarded && !x->switched)
        garbage_add(s->garbage, &(struct garbage){x->to->uid, x->slot, x->copy.to_id});
    return OK;
}

static bool is_passed(const struct transfer *x, const void *floor)
{
    return x->owner == NULL && x->target == NULL && x->position < *(const lsn_t *)floor;
}

/* A durable pass has just moved the recovery position: releases the transfers that lie before it. */
static enum err release_passed(struct set *s)
{
    lsn_t floor = atomic_load(&s->databases.floor);
    struct transfer *x;
    enum err e = OK;

    while (e == OK && (x = first_that(s, true, is_passed, &floor)) != NULL) {
        e = release(s, x);
        transfer_free(x);
    }
    return e;
}

/* ---- Advancing ---- */

static bool needs_copy(const struct transfer *x, const void *context)
{
    (void)context;
    return x->owner == NULL && x->target != NULL;
}

/* A replay position may lie between the effects of one MOVE, so the writer releases nothing during replay. */
bool transfers_are_due(struct set *s)
{
    const lsn_t any = UINT64_MAX;
    unsigned hold = atomic_load(&writer_of(s)->transfers.hold);

    if (!transfers_exist(s) || hold == MOVE_HOLD_COPY)
        return false;
    if (first_that(s, false, needs_copy, NULL) != NULL)
        return true;
    return hold != MOVE_HOLD_RELEASE && atomic_load(&s->replaying) == 0 && first_that(s, false, is_passed, &any) != NULL;
}

enum err transfers_step(struct set *s)
{
    struct transfer *x;
    enum err e = OK;

    pass_lock(s);
    if ((x = first_that(s, false, needs_copy, NULL)) != NULL)
        e = transfer_advance(s, x, TRANSFER_GIVES_WAY);
    else if (atomic_load(&s->replaying) == 0 && transfers_exist(s) && (e = writer_pass_in_rounds(s)) == OK)
        e = release_passed(s);
    pass_unlock(s);
    return e;
}

/* Clients may go on moving keys meanwhile. The loop ends all the same, because txn_moves_in_place bounds the list. */
static enum err complete(struct set *s, bool locked)
{
    if (!transfers_exist(s))
        return OK;
    if (locked)
        parcels_deliver_locked(s);
    for (struct transfer *x; (x = first_that(s, false, needs_copy, NULL)) != NULL;)
        TRY(transfer_advance(s, x, locked ? TRANSFER_HAS_SLOT : TRANSFER_WAITS));
    TRY(writer_pass_held(s, true, locked));
    return release_passed(s);
}

void transfers_complete(struct set *s, bool locked)
{
    if (atomic_load(&s->replaying) == 0)
        writer_check(complete(s, locked));
}

enum err transfers_complete_in_replay(struct set *s)
{
    return complete(s, true);
}

unsigned set_moves_pending(struct set *s)
{
    return atomic_load(&writer_of(s)->transfers.count);
}

void set_moves_hold(struct set *s, enum move_hold hold)
{
    atomic_store(&writer_of(s)->transfers.hold, hold);
    set_wake_writer(s);
}
