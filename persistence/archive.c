/*
 * archive.c - segments first, then the text that counts them.
 */
#include "persistence/archive.h"

#include "base/alloc.h"
#include "base/hash.h"
#include "persistence/atomic_file.h"
#include "persistence/seal.h"
#include "persistence/segment_dir.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { FORMAT = 1, TEXT_BYTES_MAX = 1024, SUM_LINE_BYTES = 21 };
#define SUFFIX ".run"

static void run_name(const struct archive_run *r, const char *suffix, char out[ARCHIVE_NAME_BYTES + 8])
{
    snprintf(out, ARCHIVE_NAME_BYTES + 8, "%s-%020" PRIu64 "%s", r->replid, r->begun, suffix);
}

void archive_path(const struct archive_run *r, const char *dir, char out[VFS_PATH_MAX])
{
    char name[ARCHIVE_NAME_BYTES + 8];

    run_name(r, "", name);
    vfs_path(out, dir, name);
}

/* ---- The text ---- */

void archive_format(const struct archive_run *r, struct buf *out)
{
    size_t from = out->size;

    buf_append_format(out, "cairn-archive %d\nbegun %" PRIu64 " %lld\nreached %" PRIu64 " %lld\n", FORMAT, r->begun,
                      (long long)r->begun_ms, r->reached, (long long)r->reached_ms);
    buf_append_format(out, "sum %016" PRIx64 "\n", hash_sum(slice_of(out->data + from, out->size - from)));
}

enum err archive_parse(struct slice text, const char *name, struct archive_run *out)
{
    char copy[TEXT_BYTES_MAX + 1], wanted[ARCHIVE_NAME_BYTES + 8], sum[SUM_LINE_BYTES + 1];
    struct archive_run r = {.begun = 0};
    long long begun_ms, reached_ms;
    unsigned format;
    int end = 0;

    if (text.size <= SUM_LINE_BYTES || text.size > TEXT_BYTES_MAX || strlen(name) != ARCHIVE_NAME_BYTES + strlen(SUFFIX))
        return err_set(ERR_CORRUPT, "%.100s is not a metadata file of the log archive", name);
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    snprintf(sum, sizeof sum, "sum %016" PRIx64 "\n", hash_sum(slice_of(text.data, text.size - SUM_LINE_BYTES)));
    if (strcmp(copy + text.size - SUM_LINE_BYTES, sum) != 0)
        return err_set(ERR_CORRUPT, "%s was altered or truncated: its checksum is wrong", name);
    if (sscanf(copy, "cairn-archive %u\n", &format) == 1 && format > FORMAT)
        return err_later_format(name, format, FORMAT);
    if (sscanf(copy, "cairn-archive 1 begun %" SCNu64 " %lld reached %" SCNu64 " %lld sum %n", &r.begun, &begun_ms, &r.reached,
               &reached_ms, &end) != 4 ||
        end == 0 || r.reached < r.begun)
        return err_set(ERR_CORRUPT, "%s is malformed", name);
    memcpy(r.replid, name, HISTORY_ID_BYTES);
    r.begun_ms = begun_ms;
    r.reached_ms = reached_ms;
    run_name(&r, SUFFIX, wanted);
    if (!history_id_valid(r.replid) || strcmp(name, wanted) != 0)
        return err_set(ERR_CORRUPT, "%s was renamed", name);
    *out = r;
    return OK;
}

static enum err save_as(struct vfs *vfs, const char *dir, const char *name, const struct archive_run *r)
{
    struct buf text = {0};
    enum err e;

    archive_format(r, &text);
    e = atomic_file_write(vfs, dir, name, buf_slice(&text));
    buf_free(&text);
    return e;
}

enum err archive_save(struct vfs *vfs, const char *dir, const struct archive_run *r)
{
    char name[ARCHIVE_NAME_BYTES + 8];

    run_name(r, SUFFIX, name);
    return save_as(vfs, dir, name, r);
}

static enum err record_save(struct vfs *vfs, const char *dir, const struct archive_run *r, const char *file)
{
    char path[VFS_PATH_MAX];

    archive_path(r, dir, path);
    return save_as(vfs, path, file, r);
}

/* *out is zeroed if there is no such record. */
static enum err record_load(struct vfs *vfs, const char *dir, const struct archive_run *r, const char *file, struct archive_run *out)
{
    char path[VFS_PATH_MAX], name[ARCHIVE_NAME_BYTES + 8];
    struct archive_run saved = {.reached = 0};
    struct buf text = {0};
    enum err e;

    archive_path(r, dir, path);
    run_name(r, SUFFIX, name);
    e = atomic_file_read(vfs, path, file, TEXT_BYTES_MAX, &text);
    if (e == OK && archive_parse(buf_slice(&text), name, &saved) != OK)
        e = err_set(ERR_CORRUPT, "the file was altered or truncated, and may be deleted");
    buf_free(&text);
    *out = e == OK ? saved : (struct archive_run){.reached = 0};
    return e == OK || e == ERR_NOT_FOUND ? OK : err_context(e, "%s/%s", path, file);
}

static enum err record_is_current(struct vfs *vfs, const char *dir, const struct archive_run *r, const char *file, bool *out)
{
    struct archive_run saved;
    const enum err e = record_load(vfs, dir, r, file, &saved);

    *out = saved.replid[0] != '\0' && saved.reached == r->reached && saved.reached_ms == r->reached_ms;
    return e;
}

enum err archive_save_stop(struct vfs *vfs, const char *dir, const struct archive_run *r)
{
    return record_save(vfs, dir, r, ARCHIVE_STOPPED_FILE);
}

enum err archive_has_stopped(struct vfs *vfs, const char *dir, const struct archive_run *r, bool *out)
{
    return record_is_current(vfs, dir, r, ARCHIVE_STOPPED_FILE, out);
}

enum err archive_save_replacement(struct vfs *vfs, const char *dir, const struct archive_run *r)
{
    return record_save(vfs, dir, r, ARCHIVE_REPLACED_FILE);
}

enum err archive_is_replaced(struct vfs *vfs, const char *dir, const struct archive_run *r, bool *out)
{
    return record_is_current(vfs, dir, r, ARCHIVE_REPLACED_FILE, out);
}

enum err archive_save_unarchived(struct vfs *vfs, const char *dir, const struct archive_run *r)
{
    return record_save(vfs, dir, r, ARCHIVE_UNARCHIVED_FILE);
}

enum err archive_is_unarchived(struct vfs *vfs, const char *dir, const struct archive_run *r, bool *out)
{
    return record_is_current(vfs, dir, r, ARCHIVE_UNARCHIVED_FILE, out);
}

enum err archive_save_wait(struct vfs *vfs, const char *dir, const struct archive_run *r, msec_t time_ms)
{
    struct archive_run later = *r;

    later.reached_ms = time_ms;
    return record_save(vfs, dir, &later, ARCHIVE_UNARCHIVED_FILE);
}

enum err archive_load_wait(struct vfs *vfs, const char *dir, const struct archive_run *r, msec_t *out)
{
    struct archive_run saved;

    TRY(record_load(vfs, dir, r, ARCHIVE_UNARCHIVED_FILE, &saved));
    *out = saved.reached_ms;
    return OK;
}

/* ---- All runs ---- */

struct names {
    char (*names)[ARCHIVE_NAME_BYTES + 8];
    size_t count;
};

static void name_take(void *context, const char *name)
{
    struct names *n = context;

    if (strlen(name) != ARCHIVE_NAME_BYTES + strlen(SUFFIX) || strcmp(name + ARCHIVE_NAME_BYTES, SUFFIX) != 0 ||
        n->count == ARCHIVE_RUNS_MAX)
        return;
    ALLOC_GROW_BY_COUNT(n->names, n->count);
    snprintf(n->names[n->count++], sizeof *n->names, "%s", name);
}

static int by_time(const void *a, const void *b)
{
    const struct archive_run *left = a, *right = b;

    return (left->begun_ms > right->begun_ms) - (left->begun_ms < right->begun_ms);
}

static enum err read_one(struct vfs *vfs, const char *dir, const char *name, struct archive_run *out)
{
    struct buf text = {0};
    enum err e = atomic_file_read(vfs, dir, name, TEXT_BYTES_MAX, &text);

    if (e == OK)
        e = archive_parse(buf_slice(&text), name, out);
    buf_free(&text);
    return e == OK ? OK : err_context(e, "%s", dir);
}

enum err archive_load(struct vfs *vfs, const char *dir, const struct archive_run *r, struct archive_run *out)
{
    char name[ARCHIVE_NAME_BYTES + 8];

    run_name(r, SUFFIX, name);
    return read_one(vfs, dir, name, out);
}

enum err archive_runs(struct vfs *vfs, const char *dir, struct archive_run **out, size_t *count)
{
    struct names found = {.count = 0};
    struct archive_run *runs;
    enum err e = vfs->list(vfs->context, dir, name_take, &found);

    if (e != OK && e != ERR_NOT_FOUND) {
        free(found.names);
        return e;
    }
    e = OK;
    runs = xcalloc(found.count + 1, sizeof *runs);
    for (size_t i = 0; i < found.count && e == OK; i++)
        e = read_one(vfs, dir, found.names[i], &runs[i]);
    free(found.names);
    if (e != OK) {
        free(runs);
        return e;
    }
    qsort(runs, found.count, sizeof *runs, by_time);
    *out = runs;
    *count = found.count;
    return OK;
}

/* ---- Adding ---- */

enum err archive_begin(struct vfs *vfs, const char *dir, const struct archive_run *r, const struct history *h)
{
    struct history of_run = *h;
    char path[VFS_PATH_MAX];

    TRY(vfs->make_dir(vfs->context, dir));
    archive_path(r, dir, path);
    TRY(vfs->make_dir(vfs->context, path));
    of_run.generation = ARCHIVE_GENERATION;
    of_run.first = r->begun;
    of_run.clean = false;
    strcpy(of_run.boot, ARCHIVE_BOOT_RECORDED);
    TRY(history_save(vfs, path, &of_run));
    return archive_save(vfs, dir, r);
}

enum err archive_has_history(struct vfs *vfs, const char *dir, const struct archive_run *r, bool *out)
{
    char folder[VFS_PATH_MAX];
    struct buf text = {0};
    struct history h;
    enum err e;

    archive_path(r, dir, folder);
    e = atomic_file_read(vfs, folder, HISTORY_FILE, HISTORY_FILE_BYTES_MAX, &text);
    if (e == OK)
        e = history_parse(buf_slice(&text), &h);
    buf_free(&text);
    if (e != OK && e != ERR_NOT_FOUND && e != ERR_CORRUPT)
        return e;
    *out = e == OK;
    return OK;
}

enum err archive_repair(struct vfs *vfs, const char *dir, const struct archive_run *r, const struct history *h)
{
    char name[ARCHIVE_NAME_BYTES + 8], path[VFS_PATH_MAX];
    bool has_history = false, has_segments;
    struct segment_dir d;
    enum err e;

    TRY(archive_has_history(vfs, dir, r, &has_history));
    if (has_history)
        return OK;
    archive_path(r, dir, path);
    e = segment_dir_read(vfs, path, ARCHIVE_GENERATION, false, &d);
    has_segments = e == OK && d.count > 0;
    if (e == OK)
        segment_dir_free(&d);
    else if (e != ERR_NOT_FOUND)
        return e;
    if (has_segments || r->reached == r->begun)
        return archive_begin(vfs, dir, r, h);
    run_name(r, SUFFIX, name);
    vfs_path(path, dir, name);
    TRY(vfs->unlink(vfs->context, path));
    return ERR_NOT_FOUND;
}

enum err archive_uploaded(struct vfs *vfs, const char *dir, const struct archive_run *r, lsn_t *out)
{
    char folder[VFS_PATH_MAX];
    struct segment_dir d;

    archive_path(r, dir, folder);
    TRY(segment_dir_read(vfs, folder, ARCHIVE_GENERATION, false, &d));
    *out = r->reached;
    for (size_t i = 0; i < d.count; i++)
        if (d.first[i] == r->reached) /* segments are added in order and removed from the end, so those that follow have no gap */
            *out = d.first[d.count - 1];
    segment_dir_free(&d);
    return OK;
}

enum err archive_resume(struct vfs *vfs, const char *dir, struct archive_run *r, lsn_t from)
{
    char folder[VFS_PATH_MAX], name[SEGMENT_NAME_MAX], path[VFS_PATH_MAX];
    struct segment_dir d;
    enum err e = OK;

    archive_path(r, dir, folder);
    TRY(segment_dir_read(vfs, folder, ARCHIVE_GENERATION, true, &d));
    for (size_t i = d.count; from == r->reached && i-- > 0 && d.first[i] >= from && e == OK;) {
        segment_name(name, ARCHIVE_GENERATION, d.first[i]);
        vfs_path(path, folder, name);
        e = vfs->unlink(vfs->context, path);
    }
    segment_dir_free(&d);
    r->reached = from;
    return e;
}

enum err archive_add(struct vfs *vfs, const char *dir, struct archive_run *r, const struct archive_part *part)
{
    const struct segment_head raw_head = {
        .first = r->reached, .history = part->history, .time_ms = part->time_ms, .db = SEGMENT_DB_NONE};
    const struct segment_seal_head head = {.first = r->reached, .end = part->end, .time_ms = part->time_ms};
    char name[SEGMENT_NAME_MAX], path[VFS_PATH_MAX];
    uint64_t bytes;

    segment_head_write(part->segment->data, &raw_head);
    archive_path(r, dir, path);
    segment_name(name, ARCHIVE_GENERATION, r->reached);
    TRY(seal_write(vfs, path, name, buf_slice(part->segment), &head, &bytes));
    r->reached = part->end;
    return OK;
}
