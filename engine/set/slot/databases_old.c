/*
 * databases_old.c - reads the row "databases" of earlier versions, and tells databases from what a full sync left on the stage.
 *
 *   databases   position of the last SWAPDB u64, then the family's number u16 of 2 N databases: the first N were served, the others
 *               were the stage. Databases that are not in it have their own number. Without the row that holds for all.
 *
 * N is that of the row's last change, not of the last start, so a place in the order does not tell a database from the stage. What a
 * full sync writes does: a family of files is born at 1, keys of an RDB file were all changed at 1, and neither happens to a served
 * database unless a full sync became it, which writes the row. A family that needs more than the log has is of the stage, too.
 * In doubt it is a database.
 */
#include "engine/set/slot/databases_old.h"

#include "base/alloc.h"
#include "base/log.h"
#include "engine/key/record.h"
#include "engine/key/row.h"
#include "engine/set/slot/keyspace.h"
#include "engine/store/store.h"

#include <stdlib.h>

enum { STAGE_LSN = 1 };

/* *served: how many databases of the row were served; 1 without a row, as database 0 always is. */
static enum err row_load(struct store *store, uint16_t *uids, unsigned *served, lsn_t *swapped_at)
{
    struct store_value v = {0};
    enum err e = store_meta_get(store, SLICE_LITERAL("databases"), &v);
    size_t count = 0;

    if (e == OK && v.bytes.size >= sizeof *swapped_at && v.bytes.size % 2 == 0) {
        count = (v.bytes.size - sizeof *swapped_at) / 2;
        if (count > SET_DATABASES_MAX)
            count = SET_DATABASES_MAX;
        memcpy(swapped_at, v.bytes.data, sizeof *swapped_at);
        memcpy(uids, v.bytes.data + sizeof *swapped_at, count * sizeof *uids);
    }
    store_value_free(&v);
    *served = count > 2 ? (unsigned)count / 2 : 1;
    for (size_t db = count; db < SET_DATABASES_MAX; db++)
        uids[db] = (uint16_t)db;
    return e == ERR_NOT_FOUND ? OK : e;
}

/* A row that was cut short by a start with fewer databases may name the families of databases behind it: those get others. */
static void make_unique(uint16_t *uids)
{
    bool *taken = xcalloc(SET_DATABASES_MAX, sizeof *taken), *doubtful = xcalloc(SET_DATABASES_MAX, sizeof *doubtful);
    unsigned free_uid = 0;

    for (unsigned db = 0; db < SET_DATABASES_MAX; db++) {
        doubtful[db] = uids[db] >= SET_DATABASES_MAX || taken[uids[db]];
        if (!doubtful[db])
            taken[uids[db]] = true;
    }
    for (unsigned db = 0; db < SET_DATABASES_MAX; db++) {
        if (!doubtful[db])
            continue;
        while (taken[free_uid])
            free_uid++;
        uids[db] = (uint16_t)free_uid++;
    }
    free(taken);
    free(doubtful);
}

/* The last change of any key; 0: there is none. */
static enum err any_change(struct store *store, struct family *f, lsn_t *change)
{
    struct buf lower = {0}, upper = {0}, at = {0};
    struct cursor *c = NULL;
    struct record record;
    struct row row;
    enum err e;

    *change = 0;
    row_slot(&lower, 0);
    row_slot(&upper, SLOTS);
    if ((e = cursor_open(store, f, STORE_DISK, buf_slice(&lower), buf_slice(&upper), &c)) != OK)
        goto done;
    cursor_first(c);
    while (e == OK && *change == 0 && cursor_valid(c) && (e = row_parse(cursor_key(c), &row)) == OK) {
        if (row.kind == ROW_KEY) {
            if ((e = record_decode(cursor_value(c), &record)) == OK)
                *change = record.last_change;
            break;
        }
        if (row.kind < ROW_KEY)
            row_kind_start(&at, row.slot, ROW_KEY);
        else
            row_slot(&at, row.slot + 1u);
        cursor_seek(c, buf_slice(&at));
    }
    if (e == OK && !cursor_valid(c))
        e = cursor_end(c);
done:
    cursor_close(c);
    buf_free(&lower);
    buf_free(&upper);
    buf_free(&at);
    return e;
}

/* The first position that it needs of the log. */
static enum err floor_of(struct store *store, struct family *f, lsn_t *floor)
{
    struct store_value v = {0};
    struct buf key = {0};
    enum err e;

    *floor = store_family_born(f) + 1;
    row_node(&key, "floor", 0);
    e = store_get(store, f, STORE_DISK, buf_slice(&key), &v);
    if (e == OK && v.bytes.size == sizeof *floor)
        memcpy(floor, v.bytes.data, sizeof *floor);
    store_value_free(&v);
    buf_free(&key);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err is_of_stage(struct store *store, struct family *f, bool served, lsn_t log_first, bool *stage)
{
    lsn_t change = 0, floor = 0;

    TRY(floor_of(store, f, &floor));
    TRY(any_change(store, f, &change));
    if (served)
        *stage = floor < log_first && change == 0;
    else
        *stage = floor < log_first || store_family_born(f) == STAGE_LSN || change == STAGE_LSN;
    return OK;
}

enum err databases_old_load(struct store *store, lsn_t log_first, uint16_t *uids, lsn_t *swapped_at)
{
    unsigned served;

    TRY(row_load(store, uids, &served, swapped_at));
    make_unique(uids);
    for (unsigned db = 1; db < SET_DATABASES_MAX; db++) {
        struct family *f = store_family(store, uids[db]);
        bool stage = false;

        if (f == NULL)
            continue;
        TRY(is_of_stage(store, f, db < served, log_first, &stage));
        if (!stage)
            continue;
        log_event(LOG_NOTICE, "store: deleting the data that an unfinished full sync left for database %u", db);
        TRY(store_family_remove(store, uids[db]));
    }
    return OK;
}
