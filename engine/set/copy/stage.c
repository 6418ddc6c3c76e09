/*
 * stage.c - the databases behind the visible ones, and how they take their place.
 *
 * The row "stage" of the store's meta rows: id (40 bytes), position u64, then the new row "order" (databases.c) as it is;
 * empty when nothing is pending. Of a store that has no row "order" yet, an earlier version has written it: what follows is the new row
 * "databases" (databases_old.c).
 */
#include "engine/set/copy/stage.h"

#include <stdlib.h>

#include "base/log.h"
#include "engine/set/slot/counts.h"
#include "engine/set/slot/garbage.h"
#include "engine/set/txn/internal.h"
#include "engine/store/damage.h"

#define STAGE_ROW SLICE_LITERAL("stage")
#define ORDER_ROW SLICE_LITERAL("order")
#define OLD_ORDER_ROW SLICE_LITERAL("databases")

enum { STAGE_HEAD_BYTES = STAGE_ID_BYTES + 8 };

unsigned set_stage_first(const struct set *s)
{
    (void)s;
    return SET_DATABASES_MAX;
}

/* ---- Emptying ---- */

/* All slots are locked. A new generation that is born before everything: what comes there is of another history. */
static enum err clear_space(struct set *s, unsigned db)
{
    struct space *space = set_space(s, db);
    struct family *old = NULL;
    unsigned uid = set_uid(s, db);

    if (space == NULL && store_family(s->store, uid) == NULL)
        return OK;
    if (space != NULL)
        set_forget_all(s, space, 0);
    garbage_forget(s->garbage, uid); /* the family that comes may have other uses for these ids */
    TRY(store_family_remove(s->store, uid));
    if (space == NULL)
        return OK; /* set_space_make creates the family */
    TRY(store_family_create(s->store, uid, 0, &old));
    atomic_store(&space->uid, uid); /* another than before, if there was a SWAPDB */
    space->floor = 1;
    return OK;
}

enum err set_stage_clear(struct set *s)
{
    enum err e = OK;

    set_stop_world(s);
    for (unsigned db = SET_DATABASES_MAX; db < DATABASES_ALL && e == OK; db++)
        e = clear_space(s, db);
    set_go_on(s);
    return e;
}

/* ---- The step ---- */

/* Count rows as of the copy's position, and the floor behind it. */
static enum err space_seal(struct set *s, struct space *space, lsn_t lsn)
{
    struct family *f = set_family(s, space);
    struct batch *batch = batch_new();
    struct buf key = {0}, value = {0};
    enum err e;

    space->floor = lsn + 1;
    e = drain_space(s, space, lsn + 1, true);
    for (unsigned i = 0; i < SLOTS && e == OK; i++) {
        struct slot *slot = &space->slots[i];

        slot->counts_since = 0;
        slot->counts_at = lsn;
        counts_row(&key, (slot_t)i);
        counts_encode(&value, slot, lsn);
        batch_put(batch, f, buf_slice(&key), buf_slice(&value));
    }
    if (e == OK)
        e = store_write(s->store, batch);
    batch_free(batch);
    buf_free(&key);
    buf_free(&value);
    return e;
}

static enum err decide(struct set *s, const char *id, lsn_t lsn)
{
    struct buf row = {0}, order = {0};
    enum err e;

    buf_append(&row, id, STAGE_ID_BYTES);
    buf_append(&row, &lsn, sizeof lsn);
    databases_order_row(s, lsn, s->databases.histories + 1, true, &order); /* nothing before lsn is replayed: the last SWAPDB is there */
    buf_append_slice(&row, buf_slice(&order));
    e = store_meta_put(s->store, STAGE_ROW, buf_slice(&row));
    buf_free(&row);
    buf_free(&order);
    return e;
}

static void spaces_swap(struct set *s)
{
    for (unsigned db = 0; db < SET_DATABASES_MAX; db++) {
        struct space *old = set_space(s, db), *new = set_space(s, SET_DATABASES_MAX + db);

        if (new != NULL)
            space_renumber(new, db);
        if (old != NULL)
            space_renumber(old, SET_DATABASES_MAX + db);
        set_space_put(s, db, new);
        set_space_put(s, SET_DATABASES_MAX + db, old);
    }
}

/* All slots are locked. */
static enum err persist(struct set *s, lsn_t lsn)
{
    (void)set_space_make(s, SET_DATABASES_MAX); /* database 0 always has a family */
    for (unsigned db = SET_DATABASES_MAX; db < DATABASES_ALL; db++)
        if (set_space(s, db) != NULL)
            TRY(space_seal(s, set_space(s, db), lsn));
    TRY(writer_flush(s));
    return store_fatal_error(s->store);
}

enum err set_stage_save(struct set *s, lsn_t lsn)
{
    enum err e;

    TRY(set_drain(s));
    set_stop_world(s);
    e = persist(s, lsn);
    set_go_on(s);
    return e;
}

/* All slots are locked. */
static enum err commit(struct set *s, const char *id, lsn_t lsn, set_stage_reset *reset, void *context)
{
    TRY(persist(s, lsn));
    /* From here on only forwards: the next start would do the same. A row whose write has failed may still reach the disk. */
    writer_check(decide(s, id, lsn));
    writer_check(reset(context));
    s->databases.swapped_at = lsn;
    s->databases.histories++;
    for (unsigned db = 0; db < SET_DATABASES_MAX; db++)
        s->databases.uids[db] ^= SET_DATABASES_MAX;
    writer_check(set_order_save(s));
    writer_check(store_meta_put(s->store, STAGE_ROW, (struct slice){0}));
    spaces_swap(s);
    for (unsigned turn = 0, db; set_space_next(s, &turn, &db) != NULL;)
        atomic_store(&set_space(s, db)->shrunk_is_loaded, false);
    atomic_store(&cache_of(s)->maxdata.weighs, false); /* the evictor begins anew */
    atomic_store(&s->databases.garbage_wanted, true); /* the reaper looks for what is deleted in the new databases */
    atomic_store(&s->databases.floor, lsn + 1);
    return OK;
}

enum err set_stage_commit(struct set *s, const char *id, lsn_t lsn, set_stage_reset *reset, void *context)
{
    enum err e = set_drain(s); /* most of it, while commands go on */

    if (e != OK)
        return e;
    set_stop_world(s);
    e = commit(s, id, lsn, reset, context);
    set_go_on(s);
    if (e == OK)
        e = set_stage_clear(s);
    return e;
}

/* ---- At a start ---- */

enum err set_stage_recall(struct set *s)
{
    if (store_family(s->store, set_uid(s, SET_DATABASES_MAX)) == NULL)
        return err_set(ERR_NOT_FOUND, "the saved full sync is gone");
    for (unsigned db = SET_DATABASES_MAX; db < DATABASES_ALL; db++) {
        if (set_space(s, db) != NULL || store_family(s->store, set_uid(s, db)) == NULL)
            continue;
        (void)set_space_make(s, db);
        TRY(counts_load(s, db));
    }
    return OK;
}

enum err set_stage_pending(struct store *store, bool *pending, char id[STAGE_ID_BYTES + 1], lsn_t *lsn)
{
    struct store_value v = {0};
    enum err e = store_meta_get(store, STAGE_ROW, &v);

    *pending = false;
    if (e == ERR_NOT_FOUND)
        return OK;
    if (e == OK && v.bytes.size > STAGE_HEAD_BYTES) {
        memcpy(id, v.bytes.data, STAGE_ID_BYTES);
        id[STAGE_ID_BYTES] = '\0';
        memcpy(lsn, v.bytes.data + STAGE_ID_BYTES, sizeof *lsn);
        *pending = true;
    } else if (e == OK && v.bytes.size > 0) {
        e = err_set(ERR_CORRUPT, "the row of the stage has %zu bytes", v.bytes.size);
    }
    store_value_free(&v);
    return e;
}

enum err set_stage_complete(struct store *store)
{
    struct store_value v = {0}, order = {0};
    enum err e = store_meta_get(store, ORDER_ROW, &order);
    bool old = e == ERR_NOT_FOUND;

    store_value_free(&order);
    if (e == OK || old)
        e = store_meta_get(store, STAGE_ROW, &v);
    if (e == OK)
        e = store_meta_put(store, old ? OLD_ORDER_ROW : ORDER_ROW,
                           slice_of(v.bytes.data + STAGE_HEAD_BYTES, v.bytes.size - STAGE_HEAD_BYTES));
    store_value_free(&v);
    TRY(e);
    log_event(LOG_NOTICE, "stage_completed");
    return store_meta_put(store, STAGE_ROW, (struct slice){0});
}
