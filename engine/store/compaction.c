/*
 * compaction.c - moves files down level by level, so that deletions meet the rows that they delete.
 *
 * (1) A step takes all of level 0, or a few neighbouring files of a deeper level, into the next level that has files. So it needs little
 *     free disk space, and the work can be watched and stopped.
 * (2) The position is a row, not a file, because RocksDB's own compactions go on meanwhile and replace files.
 * (3) A file that overlaps too much of the next level, as a file of deletions does, is first cut into pieces where it is.
 * (4) In the last level a deletion has nothing left to delete. Only the files that still have deletions are rewritten there.
 */
#include "engine/store/compaction.h"

#include "base/alloc.h"
#include "base/check.h"
#include "engine/store/rocksdb/compaction_rocksdb.h"
#include "engine/store/store_priv.h"

#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

enum { STEP_BYTES = 128 << 20, SPARE_BYTES = 16 << 20 };

struct file {
    char *name;
    struct buf first, last;
    uint64_t bytes;
    int level;
};

struct files {
    struct file *list;
    size_t count, capacity;
};

/* ---- The files of a family ---- */

static void files_add(void *context, const struct compaction_rocksdb_file *from)
{
    struct files *all = context;
    struct file *f;

    ALLOC_GROW(all->list, all->count, all->capacity, 64);
    f = &all->list[all->count++];
    *f = (struct file){.name = strdup(from->name), .bytes = from->bytes, .level = from->level};
    check(f->name != NULL);
    buf_append(&f->first, from->first, from->first_size);
    buf_append(&f->last, from->last, from->last_size);
}

static void files_free(struct files *all)
{
    for (size_t i = 0; i < all->count; i++) {
        free(all->list[i].name);
        buf_free(&all->list[i].first);
        buf_free(&all->list[i].last);
    }
    free(all->list);
}

/* The next level after this one that has files; 0 if there is none. */
static int level_below(const struct files *all, int level)
{
    for (size_t i = 0; i < all->count; i++)
        if (all->list[i].level > level)
            return all->list[i].level;
    return 0;
}

/* The rows of the node itself come after all slots, and count as the last one. */
static unsigned slot_of(const struct buf *row)
{
    unsigned slot = row->size >= 2 ? (unsigned)row->data[0] << 8 | row->data[1] : 0;

    return slot < SLOTS ? slot : SLOTS - 1;
}

static bool is_wanted(const struct compaction *c, const struct file *f)
{
    unsigned first = slot_of(&f->first), last = slot_of(&f->last);

    for (unsigned range = first / COMPACTION_RANGE_SLOTS; range <= last / COMPACTION_RANGE_SLOTS; range++)
        if (c->wanted[range])
            return true;
    return first < c->end_slot && last >= c->first_slot;
}

static bool is_ahead(const struct compaction *c, const struct file *f)
{
    return slice_compare(buf_slice(&f->last), buf_slice(&c->after)) > 0;
}

/* ---- A step ---- */

struct step {
    size_t first, end; /* in the list of files */
    int level;         /* that they go to */
    struct buf cuts;   /* struct compaction_rocksdb_row */
};

static uint64_t step_bytes(const struct compaction *c)
{
    return c->step_bytes != 0 ? c->step_bytes : STEP_BYTES;
}

static bool overlaps(const struct file *f, struct slice first, struct slice last)
{
    return slice_compare(buf_slice(&f->first), last) <= 0 && slice_compare(buf_slice(&f->last), first) >= 0;
}

/* The step's files, and those that they overlap in the level that they go to. */
static uint64_t input_bytes(const struct files *all, const struct step *step)
{
    struct slice first = buf_slice(&all->list[step->first].first), last = buf_slice(&all->list[step->first].last);
    uint64_t bytes = 0;

    for (size_t i = step->first; i < all->count && all->list[i].level <= step->level; i++) {
        const struct file *f = &all->list[i];

        if (i < step->end && slice_compare(buf_slice(&f->first), first) < 0)
            first = buf_slice(&f->first);
        if (i < step->end && slice_compare(buf_slice(&f->last), last) > 0)
            last = buf_slice(&f->last);
        bytes += overlaps(f, first, last) ? f->bytes : 0;
    }
    return bytes;
}

/* The rows at which the step's one file must be cut so that no piece overlaps much more than a step should read. */
static void find_cuts(const struct compaction *c, const struct files *all, struct step *step)
{
    const struct file *upper = &all->list[step->first];
    uint64_t bytes = 0;

    for (const struct file *f = upper + 1; f < all->list + all->count; f++) {
        if (f->level != step->level || !overlaps(f, buf_slice(&upper->first), buf_slice(&upper->last)))
            continue;
        if (bytes >= step_bytes(c)) {
            buf_append(&step->cuts, &(struct compaction_rocksdb_row){(const char *)f->first.data, f->first.size},
                       sizeof(struct compaction_rocksdb_row));
            bytes = 0;
        }
        bytes += f->bytes;
    }
}

static bool is_next(const struct compaction *c, const struct files *all, size_t i)
{
    return i < all->count && all->list[i].level == c->level &&
           (c->level == 0 || (is_ahead(c, &all->list[i]) && is_wanted(c, &all->list[i])));
}

/* first == end: the level is done. */
static struct step choose(const struct compaction *c, const struct files *all)
{
    int below = level_below(all, c->level);
    struct step step = {.level = c->level == 0 ? 1 : below != 0 ? below : c->level};

    while (step.first < all->count && !is_next(c, all, step.first))
        step.first++;
    step.end = step.first + is_next(c, all, step.first);
    if (step.first == step.end || step.level == c->level)
        return step;
    if (c->level > 0 && slice_compare(buf_slice(&all->list[step.first].last), buf_slice(&c->cut)) > 0)
        find_cuts(c, all, &step);
    if (step.cuts.size > 0)
        step.level = c->level;
    while (
        step.cuts.size == 0 && is_next(c, all, step.end) &&
        (c->level == 0 || input_bytes(all, &(struct step){.first = step.first, .end = step.end + 1, .level = step.level}) <= step_bytes(c)))
        step.end++;
    return step;
}

enum err compaction_check_room(struct store *s, uint64_t bytes)
{
    struct statvfs disk;

    if (statvfs(s->path, &disk) == 0 && (uint64_t)disk.f_bavail * disk.f_frsize < bytes + SPARE_BYTES)
        return err_set(ERR_NO_SPACE, "the next step may need %llu MB of free disk space", (unsigned long long)(bytes + SPARE_BYTES) >> 20);
    return OK;
}

static enum err run(struct store *s, struct family *f, const struct files *all, const struct step *step, int64_t *freed_bytes)
{
    const struct file *first = &all->list[step->first];
    struct compaction_rocksdb_job job = {.count = step->end - step->first,
                                         .level = step->level,
                                         .cuts = (const void *)step->cuts.data,
                                         .cut_count = step->cuts.size / sizeof *job.cuts};
    const char **names;
    char *error;

    if (first->level == step->level && job.cut_count == 0) {
        uint64_t deletions = 0;

        error = compaction_rocksdb_deletions(s->db, f->handle, first->name, (const char *)first->first.data, first->first.size, &deletions);
        if (error != NULL || deletions == 0)
            return store_error(error, "compact");
    }
    TRY(compaction_check_room(s, input_bytes(all, step)));
    job.names = names = xcalloc(job.count, sizeof *names);
    for (size_t i = 0; i < job.count; i++)
        names[i] = first[i].name;
    error = compaction_rocksdb_run(s->db, f->handle, &job, freed_bytes);
    free(names);
    if (error != NULL && texts_has_cause(error, CAUSE_INVALID)) { /* one of the files was replaced since they were listed */
        rocksdb_free(error);
        return ERR_AGAIN;
    }
    return store_error(error, "compact");
}

static enum err step_in(struct store *s, struct family *f, struct compaction *c, const struct files *all)
{
    struct step step = choose(c, all);
    struct buf *passed = step.cuts.size > 0 ? &c->cut : &c->after;
    enum err e = step.first < step.end ? run(s, f, all, &step, &c->freed_bytes) : OK;

    buf_free(&step.cuts);
    TRY(e);
    if (step.first < step.end && c->level > 0) {
        buf_clear(passed);
        buf_append_slice(passed, buf_slice(&all->list[step.end - 1].last));
    } else {
        compaction_fini(c);
        c->done = ++c->level == STORE_LEVELS;
    }
    return OK;
}

enum err compaction_step(struct store *s, struct compaction *c)
{
    struct family *f = family_use(s, c->uid);
    struct files all = {0};
    enum err e;

    c->freed_bytes = 0;
    c->done |= f == NULL;
    if (f == NULL)
        return OK;
    compaction_rocksdb_list(s->db, f->handle, files_add, &all);
    e = step_in(s, f, c, &all);
    if (e != OK && store_family(s, c->uid) != f) { /* the database was flushed meanwhile */
        c->done = true;
        e = OK;
    }
    family_unuse(f);
    files_free(&all);
    if (c->done)
        metadata_balance(s);
    return e;
}

void compaction_fini(struct compaction *c)
{
    buf_free(&c->after);
    buf_free(&c->cut);
}

/* ---- Figures ---- */

uint64_t compaction_bytes_left(struct store *s, const struct compaction *c)
{
    struct family *f = c->done ? NULL : family_use(s, c->uid);
    struct files all = {0};
    uint64_t bytes = 0;
    int below;

    if (f == NULL)
        return 0;
    compaction_rocksdb_list(s->db, f->handle, files_add, &all);
    family_unuse(f);
    below = level_below(&all, c->level);
    for (size_t i = 0; i < all.count; i++) {
        const struct file *file = &all.list[i];

        if (file->level < c->level || (file->level > 0 && !is_wanted(c, file)))
            continue;
        if ((file->level != c->level && file->level != below) || is_ahead(c, file))
            bytes += file->bytes;
    }
    files_free(&all);
    return bytes;
}

struct compaction_rows compaction_count_rows(struct store *s, unsigned uid)
{
    struct family *f = family_use(s, uid);
    struct texts_totals totals;
    char *text;

    if (f == NULL)
        return (struct compaction_rows){0};
    text = rocksdb_property_value_cf(s->db, f->handle, "rocksdb.aggregated-table-properties");
    family_unuse(f);
    totals = texts_totals(text);
    rocksdb_free(text);
    return (struct compaction_rows){.rows = totals.entries - totals.deletions, .deletions = totals.deletions};
}
