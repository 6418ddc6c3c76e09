/*
 * databases.c - which databases there are, and which family of the store each of them has.
 *
 * Rows of the store's meta family:
 *   order      position of the last SWAPDB in it u64, number of histories u64, the family's number u16 of every database
 *   floor      number of histories u64, position u64: no database needs what lies before it in the log of that history
 *   databases  the order as earlier versions kept it: read once (databases_old.c)
 *
 * (1) Every database that has a family is opened and replayed, also behind those that commands may name. So a start with fewer
 *     databases loses nothing; it ends if one of the others holds keys.
 * (2) The stage has family numbers that no database has (set_uid): what lies there at a start is of an unfinished copy.
 * (3) A database that nobody writes to costs nothing: it has no rows of its own for each new floor, and memory only for slots in use.
 */
#include "engine/set/slot/shared.h"
#include "engine/set/slot/databases_old.h"

#include "base/alloc.h"
#include "engine/key/row.h"
#include "engine/set/slot/counts.h"

#include <stdlib.h>
#include <sys/mman.h>

#define ORDER_ROW SLICE_LITERAL("order")
#define FLOOR_ROW SLICE_LITERAL("floor")

enum { ORDER_HEAD_BYTES = 16, ORDER_BYTES = ORDER_HEAD_BYTES + SET_DATABASES_MAX * 2, SLOTS_BYTES = SLOTS * sizeof(struct slot) };

/* ---- Spaces ---- */

static struct space *space_new(unsigned uid)
{
    struct space *space = xcalloc(1, sizeof *space);

    space->slots = mmap(NULL, SLOTS_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    check(space->slots != MAP_FAILED);
    atomic_init(&space->uid, uid);
    return space;
}

bool set_space_is_visible(struct set *s, const struct space *space)
{
    const struct space *next;

    for (unsigned turn = 0, db; (next = set_space_next(s, &turn, &db)) != NULL;)
        if (next == space)
            return db < SET_DATABASES_MAX;
    return false;
}

/* Each key may have touched another page of its database's table. */
uint64_t set_further_databases_bytes(struct set *s)
{
    enum { PAGE_BYTES = 4096 };
    uint64_t sum = 0, largest = 0;
    struct space *space;

    for (unsigned turn = 0, db; (space = set_space_next(s, &turn, &db)) != NULL;) {
        int64_t keys = (int64_t)atomic_load(&space->keys);
        uint64_t bytes = keys <= 0 ? 0 : keys < SLOTS_BYTES / PAGE_BYTES ? (uint64_t)keys * PAGE_BYTES : SLOTS_BYTES;

        sum += bytes;
        largest = bytes > largest ? bytes : largest;
    }
    return sum - largest;
}

void space_empty(struct space *space)
{
    /* The pages are gone, and read as zero. */
    check(madvise(space->slots, SLOTS_BYTES, MADV_DONTNEED) == 0);
    for (unsigned i = 0; i < SLOTS / 64; i++) {
        atomic_store(&space->changed.words[i], 0);
        atomic_store(&space->populated.words[i], 0);
        atomic_store(&space->loaded.words[i], 0);
        atomic_store(&space->indexed.words[i], 0);
    }
    for (unsigned i = 0; i < COMPACTION_RANGES; i++) {
        atomic_store(&space->shrunk[i], 0);
        atomic_store(&space->owed[i], false);
    }
    atomic_store(&space->replayed_deletions, 0);
    atomic_store(&space->keys, 0);
    atomic_store(&space->expires, 0);
    atomic_store(&space->hidden_keys, 0);
    atomic_store(&space->hidden_expires, 0);
    atomic_store(&space->expire_ms, 0);
}

static void space_free(struct space *space)
{
    if (space == NULL)
        return;
    for (unsigned i = 0; (i = slot_bits_next(&space->loaded, i)) < SLOTS; i++) {
        struct slot *slot = &space->slots[i];

        for (uint32_t k = 0; k < slot->table.capacity; k++)
            if (slot->table.cells[k] != 0)
                obj_free(table_at(&slot->table, k));
        table_free(&slot->table);
        free(slot->hints);
    }
    munmap(space->slots, SLOTS_BYTES);
    free(space);
}

void space_renumber(struct space *space, unsigned db)
{
    for (unsigned i = 0; (i = slot_bits_next(&space->loaded, i)) < SLOTS; i++) {
        const struct table *t = &space->slots[i].table;

        for (uint32_t k = 0; k < t->capacity; k++)
            if (t->cells[k] != 0)
                table_at(t, k)->db = (uint16_t)db;
    }
}

void reclaim_note(struct space *space, slot_t number, int64_t growth)
{
    atomic_uint_fast64_t *shrunk = &space->shrunk[number / COMPACTION_RANGE_SLOTS];
    uint_fast64_t before = atomic_load_explicit(shrunk, memory_order_relaxed);

    if (growth < 0)
        atomic_fetch_add_explicit(shrunk, (uint64_t)-growth, memory_order_relaxed);
    while (growth > 0 && before > 0 &&
           !atomic_compare_exchange_weak(shrunk, &before, before > (uint64_t)growth ? before - (uint64_t)growth : 0))
        continue;
}

void reclaim_note_key(struct space *space, const struct obj *o, int64_t growth)
{
    slot_t slot = o->slot;

    if (o->form == OBJ_BIG && (o->state & STATE_TOMB) == 0)
        row_id_resolve(&slot, &(uint64_t){obj_big_get(o).id});
    reclaim_note(space, slot, growth);
}

void set_space_put(struct set *s, unsigned db, struct space *space)
{
    atomic_store_explicit(&s->databases.spaces[db], space, memory_order_release);
    if (space == NULL || s->databases.listed[db])
        return;
    s->databases.listed[db] = true;
    s->databases.made[atomic_load(&s->databases.made_count)] = (uint16_t)db;
    atomic_fetch_add(&s->databases.made_count, 1);
}

static void family_make(struct set *s, unsigned db)
{
    struct family *old = NULL;
    lsn_t born = 0; /* what is on the stage comes from another history */

    /*
     * Everything about this database comes later than now. The log must be durable up to here before the family is: what a crash
     * takes from the log's end is written again at the same positions, and replay would skip it.
     */
    if (db < SET_DATABASES_MAX && atomic_load(&s->replaying) == 0) {
        born = set_log_tail(s);
        check(s->journal->sync(s->journal->context, born) == OK);
    } else if (db < SET_DATABASES_MAX && s->databases.replay_floors[db] > 0) {
        born = s->databases.replay_floors[db] - 1; /* a start after a crash in this replay begins at the same position */
    }
    writer_check(store_family_create(s->store, set_uid(s, db), born, &old));
    check(old == NULL);
}

struct space *set_space_make(struct set *s, unsigned db)
{
    struct space *space = set_space(s, db);

    if (space != NULL)
        return space;
    pthread_mutex_lock(&s->databases.lock);
    space = set_space(s, db);
    if (space == NULL) {
        unsigned uid = set_uid(s, db);

        if (store_family(s->store, uid) == NULL)
            family_make(s, db);
        space = space_new(uid);
        space->counts_at = store_family_born(store_family(s->store, uid));
        space->floor = space->counts_at + 1;
        set_space_put(s, db, space);
    }
    pthread_mutex_unlock(&s->databases.lock);
    return space;
}

/* ---- The order ---- */

void databases_order_row(const struct set *s, lsn_t swapped_at, uint64_t histories, bool flip, struct buf *row)
{
    buf_clear(row);
    buf_append(row, &swapped_at, sizeof swapped_at);
    buf_append(row, &histories, sizeof histories);
    for (unsigned db = 0; db < SET_DATABASES_MAX; db++) {
        uint16_t uid = (uint16_t)set_uid(s, flip ? db + SET_DATABASES_MAX : db);

        buf_append(row, &uid, sizeof uid);
    }
}

enum err set_order_save(struct set *s)
{
    struct buf row = {0};
    enum err e;

    databases_order_row(s, s->databases.swapped_at, s->databases.histories, false, &row);
    e = store_meta_put(s->store, ORDER_ROW, buf_slice(&row));
    buf_free(&row);
    return e;
}

static enum err order_load(struct set *s, lsn_t log_first)
{
    struct store_value v = {0};
    enum err e = store_meta_get(s->store, ORDER_ROW, &v);

    if (e == OK && v.bytes.size == ORDER_BYTES) {
        memcpy(&s->databases.swapped_at, v.bytes.data, sizeof s->databases.swapped_at);
        memcpy(&s->databases.histories, v.bytes.data + sizeof s->databases.swapped_at, sizeof s->databases.histories);
        memcpy(s->databases.uids, v.bytes.data + ORDER_HEAD_BYTES, SET_DATABASES_MAX * sizeof *s->databases.uids);
    } else if (e == OK) {
        e = err_set(ERR_CORRUPT, "the row of the databases' order has %zu bytes", v.bytes.size);
    }
    store_value_free(&v);
    if (e != ERR_NOT_FOUND)
        return e;
    TRY(databases_old_load(s->store, log_first, s->databases.uids, &s->databases.swapped_at));
    return set_order_save(s);
}

/* ---- Floors ---- */

lsn_t set_floor(struct set *s)
{
    return atomic_load(&s->databases.floor);
}

lsn_t set_replay_floor(struct set *s, unsigned db)
{
    return s->databases.replay_floors[db];
}

void set_replay_position(struct set *s, lsn_t lsn)
{
    atomic_store(&s->replaying, lsn);
}

enum err set_floor_save(struct set *s, lsn_t floor)
{
    const uint64_t words[2] = {s->databases.histories, floor};

    return store_meta_put(s->store, FLOOR_ROW, slice_of(words, sizeof words));
}

/* 0: there is none, or it is of a history that is over. */
static enum err floor_common(struct set *s, lsn_t *floor)
{
    struct store_value v = {0};
    enum err e = store_meta_get(s->store, FLOOR_ROW, &v);
    uint64_t words[2] = {0};

    if (e == OK && v.bytes.size == sizeof words)
        memcpy(words, v.bytes.data, sizeof words);
    store_value_free(&v);
    *floor = words[0] == s->databases.histories ? words[1] : 0;
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err floor_load(struct set *s, unsigned db, lsn_t common)
{
    struct family *f = set_family(s, set_space(s, db));
    struct store_value v = {0};
    struct buf key = {0};
    lsn_t floor = store_family_born(f) + 1;
    enum err e;

    row_node(&key, "floor", 0);
    e = store_get(s->store, f, STORE_PERSISTED, buf_slice(&key), &v);
    if (e == OK && v.bytes.size == sizeof floor)
        memcpy(&floor, v.bytes.data, sizeof floor);
    else if (e == OK)
        e = err_set(ERR_CORRUPT, "database %u: the floor row has %zu bytes", db, v.bytes.size);
    store_value_free(&v);
    buf_free(&key);
    if (floor < common)
        floor = common;
    s->databases.replay_floors[db] = floor;
    set_space(s, db)->floor = floor;
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- Open ---- */

void databases_close(struct set *s)
{
    for (unsigned db = 0; db < DATABASES_ALL; db++)
        space_free(set_space(s, db));
    free((void *)s->databases.spaces);
    free(s->databases.made);
    free(s->databases.listed);
    free(s->databases.uids);
    free(s->databases.replay_floors);
}

void databases_init(struct databases *d)
{
    d->spaces = xcalloc(DATABASES_ALL, sizeof *d->spaces);
    d->made = xcalloc(DATABASES_ALL, sizeof *d->made);
    d->listed = xcalloc(DATABASES_ALL, sizeof *d->listed);
    d->uids = xcalloc(SET_DATABASES_MAX, sizeof *d->uids);
    d->replay_floors = xcalloc(SET_DATABASES_MAX, sizeof *d->replay_floors);
    pthread_mutex_init(&d->lock, NULL);
}

enum err databases_load(struct set *s, lsn_t log_first)
{
    lsn_t least = UINT64_MAX, common = 0;

    TRY(order_load(s, log_first));
    TRY(floor_common(s, &common));
    if (store_family(s->store, s->databases.uids[0]) == NULL) {
        struct family *old = NULL;

        TRY(store_family_create(s->store, s->databases.uids[0], 0, &old));
    }
    for (unsigned db = 0; db < SET_DATABASES_MAX; db++) {
        if (store_family(s->store, s->databases.uids[db]) == NULL)
            continue;
        (void)set_space_make(s, db);
        TRY(counts_load(s, db));
        TRY(floor_load(s, db, common));
        if (s->databases.replay_floors[db] < least)
            least = s->databases.replay_floors[db];
    }
    /* The log may know databases that the store lacks: a restored folder has the store of a backup and the log that was archived later. */
    for (unsigned db = 0; db < SET_DATABASES_MAX; db++)
        if (set_space(s, db) == NULL)
            s->databases.replay_floors[db] = least;
    atomic_store(&s->databases.floor, least);
    return OK;
}

enum err databases_check(struct set *s)
{
    for (unsigned db = SET_DATABASES_MAX; db-- > s->visible;) {
        uint64_t keys = set_keys(s, db);

        if (keys > 0)
            return err_set(ERR_INVALID,
                           "database %u holds %llu keys, but \"databases\" is %u: start with databases %u or more (nothing was changed)",
                           db, (unsigned long long)keys, s->visible, db + 1);
    }
    return OK;
}
