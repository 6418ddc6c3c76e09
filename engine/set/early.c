/*
 * early.c - writes the elements of an object to the store before their transaction commits, when they are too many for the memory.
 *
 * Rows that no record refers to are invisible, so they may become durable at any time, ahead of the log. See docs/internals/memory.md.
 *
 * (1) Rows are written early only under an id that no record in the store names. An object that was made BIG in this transaction has such
 *     an id. Any other first gets a new id and a copy of its rows; the old id becomes garbage with the commit.
 * (2) A garbage row for the id is durable before or with its first rows, so the next start removes them if the process dies. The batch that
 *     writes the object's record removes that row again.
 * (3) The rows go in as sorted files. That needs neither the gate nor a flush, so it works whatever the transaction has done before.
 * (4) Nothing here fails. If the store does not take the files, the elements stay in memory, as those of a smaller change do.
 */
#include "base/clock.h"
#include "base/log.h"
#include "engine/set/bounds.h"
#include "engine/set/flight.h"
#include "engine/set/rename_priv.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    LOOK_BYTES = 256 << 10,     /* of changed elements between two looks at whether to write them */
    PIECE_BYTES_MAX = 64 << 20, /* of the pieces after the first, and of the files of a copy */
    STRING_BYTES_MIN = 8 << 20, /* a shorter string goes through the memtable */
    COPY_FACTOR = 2,            /* a copy of all rows is made only for so many times txn_work_bytes */
    FILES_MAX = 4,              /* of one ingest: elements, scores, rank counts, the garbage row */
    PATH_BYTES = 4096,
    BEHIND_PERCENT = 300, /* from here on compaction would slow all writers down (pressure.c) */
    BEHIND_NAP_MS = 20,
    BEHIND_NAPS_MAX = 100,
    GATE_TRIES = 1000, /* a millisecond each */
};

/* ---- Sorted files ---- */

struct files {
    struct txn *txn;
    struct family *family;
    char paths[FILES_MAX][PATH_BYTES];
    size_t count;
    struct sst *open; /* the last one, until it is finished */
    size_t bytes;     /* in the open one */
};

static enum err file_finish(struct files *f)
{
    uint64_t bytes;
    enum err e = f->open != NULL ? sst_finish(f->open, &bytes) : OK;

    sst_free(f->open);
    f->open = NULL;
    f->bytes = 0;
    return e;
}

/* The names are those of the writer's files, which a start removes. */
static enum err file_add(struct files *f, struct slice key, struct slice value, bool tomb)
{
    static atomic_uint serial;
    struct store *store = f->txn->set->store;

    if (f->open == NULL) {
        check(f->count < FILES_MAX);
        (void)snprintf(f->paths[f->count], PATH_BYTES, "%s/drain-early-%u.sst", store_path(store), atomic_fetch_add(&serial, 1));
        (void)unlink(f->paths[f->count]);
        TRY(sst_open_lasting(store, f->paths[f->count++], &f->open));
    }
    f->bytes += key.size + value.size;
    return tomb ? sst_delete(f->open, key) : sst_put(f->open, key, value);
}

static void files_discard(struct files *f)
{
    sst_free(f->open);
    f->open = NULL;
    while (f->count > 0)
        (void)unlink(f->paths[--f->count]);
}

/* A range deletion in the memtable may cover the files. The wait is bounded: an owner of the gate may be waiting for one of our slots. */
static enum err memtable_flush(struct files *f)
{
    struct set *s = f->txn->set;
    enum err e;

    for (int tries = 0; f->txn->gate_held || pthread_rwlock_trywrlock(&s->gate) != 0; tries++) {
        if (f->txn->gate_held || tries == GATE_TRIES)
            return err_set(ERR_AGAIN, "the memtable overlaps the rows and cannot be flushed now");
        clock_nap_ms(1);
    }
    e = s->journal->sync(s->journal->context, s->journal->tail(s->journal->context));
    if (e == OK)
        e = store_flush_family(s->store, f->family);
    pthread_rwlock_unlock(&s->gate);
    return e;
}

/* All files or none. */
static enum err files_ingest(struct files *f)
{
    struct store *store = f->txn->set->store;
    const char *paths[FILES_MAX];
    enum err e;

    TRY(file_finish(f));
    if (f->count == 0)
        return OK;
    for (int naps = 0; naps < BEHIND_NAPS_MAX && store_behind(store) >= BEHIND_PERCENT; naps++)
        clock_nap_ms(BEHIND_NAP_MS);
    for (size_t i = 0; i < f->count; i++)
        paths[i] = f->paths[i];
    e = store_ingest_all(store, f->family, paths, f->count);
    if (e == ERR_AGAIN && (e = memtable_flush(f)) == OK)
        e = store_ingest_all(store, f->family, paths, f->count);
    if (e == OK)
        f->count = 0;
    return e;
}

/* ---- An id of its own ---- */

/* Rule (2), first half. */
static enum err guard_add(struct files *f, slot_t slot, uint64_t id)
{
    row_garbage(&f->txn->row, slot, id);
    TRY(file_add(f, buf_slice(&f->txn->row), (struct slice){0}, false));
    return file_finish(f);
}

/* Rule (2), second half. */
static void guard_remove_at_commit(struct files *f, struct obj *o)
{
    struct txn *t = f->txn;

    touched_last(t, o)->through = true;
    o->state &= ~STATE_SURE;
    if (obj_elements(o) != NULL)
        obj_elements(o)->rows = ROWS_EARLY;
    row_garbage(&t->row, o->slot, obj_big_get(o).id);
    batch_delete(t->batch, f->family, buf_slice(&t->row));
}

static enum err copy_kind(struct files *f, const struct obj *o, enum row_kind kind, uint64_t id)
{
    struct txn *t = f->txn;
    struct cursor *c = NULL;
    size_t prefix;
    enum err e = OK;

    row_id_start(&t->row, o->slot, kind, obj_big_get(o).id);
    TRY(cursor_open_prefix(t->set->store, f->family, STORE_SCAN, buf_slice(&t->row), &c));
    row_id_start(&t->row, o->slot, kind, id);
    prefix = t->row.size;
    for (cursor_first(c); e == OK && cursor_valid(c); cursor_next(c)) {
        t->row.size = prefix;
        buf_append(&t->row, cursor_key(c).data + prefix, cursor_key(c).size - prefix);
        e = file_add(f, buf_slice(&t->row), cursor_value(c), false);
        if (e == OK && f->bytes >= PIECE_BYTES_MAX)
            e = files_ingest(f);
    }
    if (e == OK)
        e = cursor_end(c);
    cursor_close(c);
    return e == OK ? files_ingest(f) : e;
}

/* Rule (1). Walks that are open go on over the old rows, which are the same. */
static enum err move_to_new_id(struct files *f, struct obj *o)
{
    static const enum row_kind kinds[] = {ROW_ELEMENT, ROW_SCORE, ROW_RANKS};
    struct txn *t = f->txn;
    struct obj_big big = obj_big_get(o);
    struct garbage garbage = {set_space(t->set, o->db)->uid, o->slot, set_new_id(t->set)};
    uint64_t id = garbage.id;
    enum err e;

    TRY(guard_add(f, o->slot, id));
    e = files_ingest(f);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds && e == OK; i++)
        e = copy_kind(f, o, kinds[i], id);
    if (e != OK) {
        set_garbage_add(t->set, &garbage);
        return e;
    }
    garbage.id = big.id;
    row_garbage(&t->row, garbage.slot, garbage.id);
    batch_put(t->batch, f->family, buf_slice(&t->row), (struct slice){0});
    txn_garbage_add(t, &garbage);
    big.id = id;
    obj_big_set(o, &big);
    guard_remove_at_commit(f, o);
    return OK;
}

/* ---- The elements ---- */

/* What the writer has taken must be in the store before the rows are copied, and be settled before more is taken. */
static void await_flight(struct txn *t, const struct obj *o)
{
    parcels_deliver(t->set, o->slot);
    if (!obj_elements(o)->flying)
        return;
    wait_landed(t->set);
    flight_settle_elements(t->set, t->set->flight, o->slot);
}

/* One file for each kind of row: a file across kinds would overlap the slot's records in the memtable. */
static enum err flight_to_files(struct flight *flight, struct files *f)
{
    uint8_t kind = 0;

    for (size_t i = 0; i < flight->row_count; i++) {
        struct slice key, value;
        bool tomb;

        flight_row_get(flight, i, &key, &value, &tomb);
        if (key.data[sizeof(slot_t)] != kind)
            TRY(file_finish(f));
        kind = key.data[sizeof(slot_t)];
        TRY(file_add(f, key, value, tomb));
    }
    return files_ingest(f);
}

static enum err write_changes(struct files *f, struct obj *o)
{
    struct txn *t = f->txn;
    struct elements *elements = obj_elements(o);
    const struct elements untaken = *elements;
    struct flight *flight = flight_new();
    enum err e;

    flight->space = set_space(t->set, o->db);
    flight_add_object(flight, o, o->slot);
    flight_finish(t->set, flight, 0);
    if ((e = flight_to_files(flight, f)) == OK) {
        flight_settle_elements(t->set, flight, o->slot);
        (void)elements_trim(elements, true, SIZE_MAX, 0);
        obj_charge(t, o);
    } else {
        free(flight->elements[0].tombs);
        *elements = untaken;
    }
    flight_free(flight);
    return e;
}

static enum err write_early(struct files *f, struct obj *o)
{
    const struct elements *elements = obj_elements(o);
    bool is_new = elements->rows == ROWS_NONE;

    await_flight(f->txn, o);
    if (elements->flying)
        return err_set(ERR_AGAIN, "earlier changes have not been written");
    if (elements->rows == ROWS_NAMED)
        TRY(move_to_new_id(f, o));
    if (is_new)
        TRY(guard_add(f, o->slot, obj_big_get(o).id));
    TRY(write_changes(f, o));
    if (is_new)
        guard_remove_at_commit(f, o);
    return OK;
}

static bool is_due(const struct txn *t, const struct elements *elements)
{
    size_t bytes = txn_work_bytes(t);

    if (elements->rows == ROWS_EARLY && bytes > PIECE_BYTES_MAX)
        bytes = PIECE_BYTES_MAX;
    if (elements->rows == ROWS_NAMED)
        bytes *= COPY_FACTOR;
    return t->changed_bytes >= bytes && elements->change_bytes >= bytes; /* the others may be changes of earlier transactions */
}

static void note_result(struct files *f, enum err e)
{
    if (e == OK) {
        atomic_fetch_add_explicit(&f->txn->set->early_writes, 1, memory_order_relaxed);
        return;
    }
    files_discard(f);
    log_event(LOG_WARNING, "early_write_failed error=%s text=\"%s\"", err_name(e), err_text());
    err_clear();
}

void early_look(struct txn *t, struct obj *o)
{
    struct files f = {.txn = t};
    enum err e;

    t->early_at_bytes = t->changed_bytes + LOOK_BYTES;
    if (t->slot_count == 0 || !is_due(t, obj_elements(o))) /* a loose object has no place in the store */
        return;
    f.family = family_of(t, o);
    e = write_early(&f, o);
    note_result(&f, e);
    if (e != OK) /* the next attempt is made with twice as much */
        t->early_at_bytes = t->changed_bytes + obj_elements(o)->change_bytes;
}

void txn_write_early(struct txn *t, struct obj *o)
{
    if (t->changed_bytes >= t->early_at_bytes && obj_elements(o) != NULL && touched_last(t, o) != NULL)
        early_look(t, o);
}

/* ---- Long strings ---- */

/* A chunk that is missing reads as zeros. */
static enum err write_chunks(struct files *f, const struct obj *o, struct slice value)
{
    for (size_t at = 0; at < value.size; at += OBJ_CHUNK_BYTES) {
        struct slice chunk = slice_of(value.data + at, value.size - at < OBJ_CHUNK_BYTES ? value.size - at : OBJ_CHUNK_BYTES);

        if (chunk.data[0] == 0 && memcmp(chunk.data, chunk.data + 1, chunk.size - 1) == 0)
            continue;
        row_index(&f->txn->row, o->slot, obj_big_get(o).id, at / OBJ_CHUNK_BYTES);
        TRY(file_add(f, buf_slice(&f->txn->row), chunk, false));
        if (f->bytes >= PIECE_BYTES_MAX)
            TRY(files_ingest(f));
    }
    return files_ingest(f);
}

bool txn_string_is_large(const struct txn *t, uint64_t bytes)
{
    return bytes >= STRING_BYTES_MIN && (bytes >= txn_work_bytes(t) || bytes >= PIECE_BYTES_MAX);
}

/* After a failure the garbage row may be there as well, and the caller writes the same chunks under the same id. */
bool txn_string_write_early(struct txn *t, struct obj *o, struct slice value)
{
    struct files f = {.txn = t, .family = family_of(t, o)};
    enum err e = guard_add(&f, o->slot, obj_big_get(o).id);

    if (e == OK)
        e = write_chunks(&f, o, value);
    guard_remove_at_commit(&f, o);
    note_result(&f, e);
    return e == OK;
}
