/*
 * salvage.c - walks a damaged file, and makes a hole (holes.h) of each data block at which the walk fails.
 */
#include "engine/store/salvage.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "engine/store/rocksdb/block_keys.h"
#include "engine/store/rocksdb/damage_rocksdb.h"
#include "engine/store/rocksdb/holes.h"
#include "engine/store/store_priv.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { REWRITE_PAUSE_MS = 50, REWRITE_WAIT_MS = 600000 };

struct walk {
    struct salvage *salvage;
    unsigned uid;
    struct buf row;           /* the last one that was read */
    struct salvage_gap *open; /* its last row is not known yet */
};

static struct damage_numbers damaged_files(struct store *s)
{
    struct damage_numbers files;

    pthread_mutex_lock(&s->damage.lock);
    files = s->damage.files;
    pthread_mutex_unlock(&s->damage.lock);
    return files;
}

static void on_row(void *context, const char *key, size_t size)
{
    struct walk *w = context;

    if (w->open != NULL && slice_compare(slice_of(key, size), buf_slice(&w->open->first)) > 0) {
        buf_append(&w->open->last, key, size);
        w->open = NULL;
    }
    buf_clear(&w->row);
    buf_append(&w->row, key, size);
}

static void on_key(void *context, struct slice key)
{
    uint32_t size = (uint32_t)key.size;

    buf_append(context, &size, sizeof size);
    buf_append_slice(context, key);
}

static void read_keys(const char *path, uint64_t offset, size_t size, struct buf *keys)
{
    int fd = size <= BLOCK_KEYS_BYTES_MAX ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    struct buf block = {0};

    if (fd < 0)
        return;
    if (pread(fd, buf_reserve(&block, size), size, (off_t)offset) == (ssize_t)size)
        block_keys(slice_of(block.data, size), on_key, keys);
    buf_free(&block);
    close(fd);
}

/* Walks on from the last row. True: it stopped at a data block, which is a hole now. */
static bool walk_on(struct store *s, struct walk *w, const char *path)
{
    struct buf from = {0};
    uint64_t offset = 0, data_bytes = 0;
    size_t size = 0;
    char *error;
    bool is_hole;

    buf_append_slice(&from, buf_slice(&w->row));
    error = damage_rocksdb_walk(s->options, path, (const char *)from.data, from.size, &data_bytes, on_row, w);
    is_hole = error != NULL && texts_damaged_block(error, &offset, &size) && offset + size <= data_bytes && holes_add(path, offset, size);
    free(error);
    buf_free(&from);
    if (!is_hole)
        return false;
    if (w->open == NULL) {
        w->open = xmalloc(sizeof *w->open);
        *w->open = (struct salvage_gap){.next = w->salvage->gaps, .uid = w->uid};
        buf_append_slice(&w->open->first, buf_slice(&w->row));
        w->salvage->gaps = w->open;
    }
    read_keys(path, offset, size, &w->open->keys);
    w->salvage->blocks++;
    return true;
}

static void survey_file(struct store *s, uint64_t number, struct salvage *v)
{
    struct damage_place place = {0};
    struct walk w = {.salvage = v};
    char path[STORE_PATH_BYTES];

    damage_path(s, number, path);
    if (damage_locate(s, number, &place) && place.has_uid) {
        w.uid = place.uid;
        buf_append_slice(&w.row, buf_slice(&place.smallest));
        while (walk_on(s, &w, path))
            continue;
        if (w.open != NULL)
            buf_append_slice(&w.open->last, buf_slice(&place.largest));
    }
    buf_free(&w.row);
    damage_place_free(&place);
}

void salvage_begin(struct store *s, struct salvage *out)
{
    const struct damage_numbers files = damaged_files(s);
    bool before = holes_show(true);

    *out = (struct salvage){0};
    for (size_t i = 0; i < files.count; i++)
        survey_file(s, files.at[i], out);
    (void)holes_show(before);
    if (out->blocks > 0)
        store_cache_clear(s);
}

void salvage_end(struct salvage *v)
{
    while (v->gaps != NULL) {
        struct salvage_gap *gap = v->gaps;

        v->gaps = gap->next;
        buf_free(&gap->first);
        buf_free(&gap->last);
        buf_free(&gap->keys);
        free(gap);
    }
    holes_remove_all();
}

bool salvage_gap_has_prefix(const struct salvage_gap *gap, struct slice prefix)
{
    struct slice first = slice_of(gap->first.data, gap->first.size < prefix.size ? gap->first.size : prefix.size);

    return slice_compare(first, prefix) <= 0 && slice_compare(prefix, buf_slice(&gap->last)) <= 0;
}

bool salvage_skip_damage(bool on)
{
    return holes_show(on);
}

void salvage_accept(void)
{
    holes_accept_all();
}

/* ERR_AGAIN: RocksDB is compacting the file itself. */
static enum err rewrite(struct store *s, uint64_t number)
{
    struct damage_place place = {0};
    struct family *f;
    char path[STORE_PATH_BYTES];
    enum err e;

    if (!damage_locate(s, number, &place))
        return OK;
    damage_path(s, number, path);
    f = place.has_uid ? family_use(s, place.uid) : NULL;
    e = store_error(damage_rocksdb_rewrite(s->db, f != NULL ? f->handle : s->meta, path, place.level > 0 ? place.level : 1), path);
    if (f != NULL)
        family_unuse(f);
    damage_place_free(&place);
    if (e != OK && !damage_locate(s, number, &place)) /* RocksDB was quicker */
        e = OK;
    damage_place_free(&place);
    return e;
}

enum err salvage_rewrite(struct store *s)
{
    const struct damage_numbers files = damaged_files(s);
    msec_t until_ms = clock_steady_ms() + REWRITE_WAIT_MS;

    for (size_t i = 0; i < files.count; i++) {
        enum err e;

        while ((e = rewrite(s, files.at[i])) == ERR_AGAIN && clock_steady_ms() < until_ms)
            clock_nap_ms(REWRITE_PAUSE_MS);
        if (e != OK)
            return e == ERR_AGAIN ? err_set(ERR_IO, "a compaction keeps the damaged file busy") : e;
    }
    return store_damage_refresh(s);
}
