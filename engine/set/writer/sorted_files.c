/*
 * sorted_files.c - writes and ingests sorted files, and copies the rows of an id with them.
 *
 * The files are named like those of the writer, so a start removes the ones that a crash has left.
 */
#include "engine/set/writer/sorted_files.h"

#include "base/clock.h"
#include "engine/set/writer/writer.h"

#include <stdio.h>
#include <unistd.h>

enum {
    BEHIND_PERCENT = 300, /* from here on compaction would slow all writers down (pressure.c) */
    BEHIND_NAP_MS = 20,
    BEHIND_NAPS_MAX = 100,
    GATE_TRIES = 1000, /* a millisecond each */
};

static const enum row_kind kinds[] = {ROW_ELEMENT, ROW_SCORE, ROW_RANKS};

/* ---- Files ---- */

enum err sorted_files_finish(struct sorted_files *f)
{
    uint64_t bytes;
    enum err e = f->open != NULL ? sst_finish(f->open, &bytes) : OK;

    sst_free(f->open);
    f->open = NULL;
    f->bytes = 0;
    return e;
}

enum err sorted_files_add(struct sorted_files *f, struct slice key, struct slice value, bool tomb)
{
    static atomic_uint serial;
    struct store *store = f->set->store;

    if (f->open == NULL) {
        check(f->count < SORTED_FILES_MAX);
        (void)snprintf(f->paths[f->count], SORTED_FILES_PATH_BYTES, "%s/drain-early-%u.sst", store_path(store),
                       atomic_fetch_add(&serial, 1));
        (void)unlink(f->paths[f->count]);
        TRY(sst_open_lasting(store, f->paths[f->count++], &f->open));
    }
    f->bytes += key.size + value.size;
    return tomb ? sst_delete(f->open, key) : sst_put(f->open, key, value);
}

void sorted_files_discard(struct sorted_files *f)
{
    sst_free(f->open);
    f->open = NULL;
    f->bytes = 0;
    while (f->count > 0)
        (void)unlink(f->paths[--f->count]);
}

/* A range deletion in the memtable may cover the files. The wait is bounded: an owner of the gate may be waiting for one of our slots. */
static enum err memtable_flush(struct sorted_files *f)
{
    struct set *s = f->set;
    enum err e;

    for (int tries = 0; f->gate_held || pthread_rwlock_trywrlock(&writer_of(s)->gate) != 0; tries++) {
        if (f->gate_held || tries == GATE_TRIES)
            return err_set(ERR_AGAIN, "the memtable overlaps the rows and cannot be flushed now");
        clock_nap_ms(1);
    }
    e = set_log_sync(s);
    if (e == OK)
        e = store_flush_family(s->store, f->family);
    pthread_rwlock_unlock(&writer_of(s)->gate);
    return e;
}

enum err sorted_files_ingest(struct sorted_files *f)
{
    struct store *store = f->set->store;
    const char *paths[SORTED_FILES_MAX];
    enum err e;

    TRY(sorted_files_finish(f));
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

enum err sorted_files_guard(struct sorted_files *f, slot_t slot, uint64_t id)
{
    struct buf row = {0};
    enum err e;

    row_garbage(&row, slot, id);
    e = sorted_files_add(f, buf_slice(&row), (struct slice){0}, false);
    buf_free(&row);
    return e == OK ? sorted_files_finish(f) : e;
}

/* ---- Copies ---- */

bool rows_copy_is_done(const struct rows_copy *copy)
{
    return copy->kind == sizeof kinds / sizeof *kinds;
}

/* Adds rows from the cursor's position on, and leaves the cursor on the last of them, or at its end. */
static enum err add_rows(const struct rows_copy *copy, struct sorted_files *f, struct cursor *c)
{
    struct buf row = {0};
    size_t prefix;
    enum err e = OK;

    row_id_start(&row, copy->slot, kinds[copy->kind], copy->to_id);
    prefix = row.size;
    for (; cursor_valid(c); cursor_next(c)) {
        row.size = prefix;
        buf_append(&row, cursor_key(c).data + prefix, cursor_key(c).size - prefix);
        e = sorted_files_add(f, buf_slice(&row), cursor_value(c), false);
        if (e != OK || f->bytes >= SORTED_FILES_PIECE_BYTES)
            break;
    }
    buf_free(&row);
    return e != OK || cursor_valid(c) ? e : cursor_end(c);
}

enum err rows_copy_piece(struct rows_copy *copy, struct sorted_files *f)
{
    struct buf prefix = {0};
    struct cursor *c = NULL;
    enum err e;

    row_id_start(&prefix, copy->slot, kinds[copy->kind], copy->from_id);
    e = cursor_open_prefix(f->set->store, copy->source, STORE_SCAN, buf_slice(&prefix), &c);
    if (e == OK) {
        cursor_seek(c, buf_slice(copy->last.size > 0 ? &copy->last : &prefix));
        if (copy->last.size > 0 && cursor_valid(c))
            cursor_next(c);
        e = add_rows(copy, f, c);
    }
    if (e == OK && (e = sorted_files_ingest(f)) == OK) {
        buf_clear(&copy->last);
        if (cursor_valid(c))
            buf_append_slice(&copy->last, cursor_key(c));
        else
            copy->kind++;
    }
    cursor_close(c);
    buf_free(&prefix);
    return e;
}
