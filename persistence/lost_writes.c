/*
 * lost_writes.c - frames of the log, written out as commands.
 *
 * (1) The file is written aside, synced, renamed, and the folder synced: a name with an end is a whole file.
 * (2) The number of commands is known at the end only, and stands in the name, so that sums need no reading of files.
 */
#include "persistence/lost_writes.h"

#include "base/buf.h"
#include "base/check.h"
#include "base/log.h"
#include "base/num.h"
#include "base/words.h"
#include "engine/set/slot/cause.h"
#include "persistence/atomic_file.h"
#include "persistence/vfs.h"
#include "persistence/wal.h"
#include "persistence/wal_reader.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define SUFFIX ".resp"
#define ASIDE "lost-writes.tmp"

enum { CHUNK_BYTES = 1 << 20, STAMP_BYTES = 16 /* 20261121T121314Z */, DB_NONE = -1 };

static const struct file_kind {
    const char *prefix;
    enum cause cause;
} writes = {"lost-writes-", CAUSE_CLIENT}, imports = {"lost-imports-", CAUSE_IMPORT}, tails = {"lost-tail-", CAUSE_CLIENT};

/* ---- Names ---- */

/* Whether it is one of our files; its number of commands. */
static bool name_parse(const struct file_kind *kind, const char *name, uint64_t *commands)
{
    size_t size = strlen(name), end = size - strlen(SUFFIX), at = end;
    int64_t number = 0;

    if (size >= LOST_WRITES_NAME_MAX || size < strlen(kind->prefix) + STAMP_BYTES + strlen(SUFFIX) ||
        strncmp(name, kind->prefix, strlen(kind->prefix)) != 0 || strcmp(name + end, SUFFIX) != 0)
        return false;
    while (at > 0 && name[at - 1] != '-')
        at--;
    if (!num_parse_i64(slice_of((const uint8_t *)name + at, end - at), &number) || number < 0)
        return false;
    *commands = (uint64_t)number;
    return true;
}

/* What the name of a file of these positions has between its time and its number. */
static void range_text(char out[96], const char *replid, lsn_t from, lsn_t to)
{
    snprintf(out, 96, "-%.8s-%" PRIu64 "-%" PRIu64 "-", replid, (uint64_t)from, (uint64_t)to);
}

struct listing {
    const struct file_kind *kind;
    struct vfs *vfs;
    const char *dir;
    const char *range;               /* to be found; NULL */
    char found[LOST_WRITES_NAME_MAX], oldest[LOST_WRITES_NAME_MAX];
    struct lost_writes_sum sum;
    struct buf names;
};

static void name_keep(void *context, const char *name)
{
    struct listing *l = context;
    uint64_t commands;

    if (name_parse(l->kind, name, &commands))
        buf_append(&l->names, name, strlen(name) + 1);
}

static enum err list_one(struct listing *l, const char *name)
{
    uint64_t commands = 0, bytes;
    enum err e = atomic_file_size(l->vfs, l->dir, name, &bytes);

    if (e != OK)
        return e == ERR_NOT_FOUND ? OK : e; /* deleted since it was listed */
    (void)name_parse(l->kind, name, &commands);
    l->sum.files++;
    l->sum.commands += commands;
    l->sum.bytes += bytes;
    if (strcmp(name, l->sum.last) > 0) /* the time comes first */
        snprintf(l->sum.last, sizeof l->sum.last, "%s", name);
    if (l->oldest[0] == '\0' || strcmp(name, l->oldest) < 0)
        snprintf(l->oldest, sizeof l->oldest, "%s", name);
    if (l->range != NULL && strncmp(name + strlen(l->kind->prefix) + STAMP_BYTES, l->range, strlen(l->range)) == 0)
        snprintf(l->found, sizeof l->found, "%s", name);
    return OK;
}

static enum err list(struct listing *l)
{
    enum err e = l->vfs->list(l->vfs->context, l->dir, name_keep, l);

    for (size_t at = 0; at < l->names.size && e == OK; at += strlen((const char *)l->names.data + at) + 1)
        e = list_one(l, (const char *)l->names.data + at);
    buf_free(&l->names);
    return e;
}

enum err lost_writes_sum(struct vfs *vfs, const char *dir, struct lost_writes_sum *out)
{
    struct listing l = {.kind = &writes, .vfs = vfs, .dir = dir};

    TRY(list(&l));
    *out = l.sum;
    return OK;
}

enum err lost_writes_bound(struct vfs *vfs, const char *dir, uint64_t bytes_max)
{
    for (;;) {
        struct listing w = {.kind = &writes, .vfs = vfs, .dir = dir}, i = {.kind = &imports, .vfs = vfs, .dir = dir};
        struct listing t = {.kind = &tails, .vfs = vfs, .dir = dir};
        char path[VFS_PATH_MAX];

        TRY(list(&w));
        TRY(list(&i));
        TRY(list(&t));
        if (w.sum.bytes + i.sum.bytes + t.sum.bytes <= bytes_max || (w.sum.files < 2 && i.sum.files + t.sum.files == 0))
            return OK;
        vfs_path(path, dir, i.sum.files > 0 ? i.oldest : t.sum.files > 0 ? t.oldest : w.oldest);
        log_event(LOG_WARNING, "lost_writes_removed file=%s", path);
        TRY(vfs->unlink(vfs->context, path));
    }
}

/* ---- Frames as commands ---- */

struct output {
    enum cause cause;
    struct vfs *vfs;
    int handle;
    struct buf chunk;
    uint64_t written, bytes_max, commands, of_databases;
    int db;
    bool cut;
};

static enum err output_flush(struct output *o)
{
    TRY(o->vfs->write_at(o->vfs->context, o->handle, buf_slice(&o->chunk), o->written));
    o->written += o->chunk.size;
    buf_clear(&o->chunk);
    return OK;
}

/* How many effects of the frame empty or exchange a database. */
static uint64_t frame_of_databases(const struct frame *f)
{
    uint64_t found = 0;

    for (uint32_t i = 0; i < f->effects; i++) {
        struct journal_effect e = frame_effect(f, i);

        found += journal_kind_of(&e) == JOURNAL_FLUSH || journal_kind_of(&e) == JOURNAL_SWAP;
    }
    return found;
}

/* Changes of function libraries are marks. */
static uint64_t frame_of_libraries(const struct frame *f)
{
    struct frame_walk at = frame_walk_begin(f);
    struct journal_effect e;
    uint64_t found = 0;

    while (frame_walk_next(&at, &e))
        found += journal_kind_of(&e) == JOURNAL_MARK && slice_contains(at.text, "\r\n$8\r\nFUNCTION\r\n");
    return found;
}

/* How many commands of the frame change keys, and the database of the first. */
static uint64_t frame_commands(const struct frame *f, int *db)
{
    uint64_t own = 0, local = 0;

    for (uint32_t i = 0; i < f->effects; i++) {
        struct journal_effect e = frame_effect(f, i);

        if (journal_kind_of(&e) == JOURNAL_MARK)
            continue;
        if (own + local == 0)
            *db = e.db;
        *(journal_is_local(&e) ? &local : &own) += 1;
    }
    return own > 0 ? own : local > 0; /* local ones are what one command of a primary came to */
}

/* Takes the next command from the front of *rest. */
static bool command_take(struct slice *rest, struct slice *command, struct slice *name)
{
    const struct slice before = *rest;
    struct slice word;
    uint64_t count;

    if (!words_take_head(rest, &count) || count == 0 || !words_take(rest, name))
        return false;
    while (--count > 0)
        if (!words_take(rest, &word))
            return false;
    *command = slice_of(before.data, before.size - rest->size);
    return true;
}

struct selection {
    bool is_marked; /* the frame has the mark of a slot move; the rest counts only then */
    uint64_t commands, bytes;
};

/*
 * Finds the commands with one cause, and appends them to `out` unless that is NULL. It reads the text and not the table, in which a
 * replica may have a whole transaction as one effect.
 */
static struct selection frame_select(const struct frame *f, enum cause wanted, struct buf *out)
{
    struct selection found = {0};
    enum cause cause = CAUSE_CLIENT;

    for (struct slice rest = f->text, command, name; command_take(&rest, &command, &name);) {
        const bool is_frame = slice_is(name, "multi") || slice_is(name, "exec") || slice_is(name, "select");

        if (cause_parse(command, &cause)) {
            found.is_marked = true;
        } else if (is_frame || cause == wanted) {
            found.commands += !is_frame;
            found.bytes += command.size;
            if (out != NULL)
                buf_append_slice(out, command);
        }
    }
    return found;
}

static enum err frame_put(struct output *o, const struct frame *f)
{
    int db = frame_last_db(f);
    uint64_t of_libraries = frame_of_libraries(f), commands = frame_commands(f, &db) + of_libraries;
    const struct selection selected = frame_select(f, o->cause, NULL);
    char number[16];
    int n;

    if (selected.is_marked || o->cause != CAUSE_CLIENT)
        commands = selected.commands;
    if (commands == 0)
        return OK;
    o->commands += commands;
    if (o->cut || o->written + o->chunk.size + (selected.is_marked ? selected.bytes : f->text.size) + 64 > o->bytes_max) {
        o->cut = true;
        return OK;
    }
    if (db != o->db) {
        n = snprintf(number, sizeof number, "%d", db);
        buf_append_format(&o->chunk, "*2\r\n$6\r\nSELECT\r\n$%d\r\n%s\r\n", n, number);
    }
    if (selected.is_marked)
        (void)frame_select(f, o->cause, &o->chunk);
    else
        buf_append_slice(&o->chunk, f->text);
    o->db = frame_last_db(f);
    o->of_databases += frame_of_databases(f) + of_libraries;
    return o->chunk.size >= CHUNK_BYTES ? output_flush(o) : OK;
}

static enum err frames_put(struct output *o, struct wal_reader *reader)
{
    struct frame f;
    enum err e = OK;

    while ((e = wal_reader_next(reader, &f)) == OK)
        TRY(frame_put(o, &f));
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    if (o->commands == 0)
        return OK;
    TRY(output_flush(o));
    return o->vfs->sync(o->vfs->context, o->handle);
}

static enum err write_aside(const struct listing *l, struct wal_reader *reader, const char *path, uint64_t bytes_max,
                            struct lost_writes *out)
{
    struct vfs *vfs = l->vfs;
    struct output o = {.cause = l->kind->cause, .vfs = vfs, .bytes_max = bytes_max, .db = DB_NONE};
    enum err e;

    TRY(vfs->open(vfs->context, path, VFS_CREATE, &o.handle));
    e = frames_put(&o, reader);
    vfs->close(vfs->context, o.handle);
    buf_free(&o.chunk);
    out->commands = o.commands;
    out->of_databases = o.of_databases;
    out->bytes = o.written;
    out->cut = o.cut;
    return e;
}

/* ---- Saving ---- */

static void stamp_text(char out[STAMP_BYTES + 1], msec_t now_ms)
{
    time_t seconds = (time_t)(now_ms / 1000);
    struct tm t;

    gmtime_r(&seconds, &t);
    check(strftime(out, STAMP_BYTES + 1, "%Y%m%dT%H%M%SZ", &t) == STAMP_BYTES);
}

static enum err save(const struct listing *l, struct wal_reader *reader, uint64_t bytes_max, struct lost_writes *out)
{
    struct vfs *vfs = l->vfs;
    const char *dir = l->dir;
    char aside[VFS_PATH_MAX], path[VFS_PATH_MAX], stamp[STAMP_BYTES + 1], text[512];
    enum err e;

    vfs_path(aside, dir, ASIDE);
    e = write_aside(l, reader, aside, bytes_max, out);
    if (e == OK && out->commands > 0) {
        stamp_text(stamp, vfs->now_ms(vfs->context));
        snprintf(out->name, sizeof out->name, "%s%s%s%" PRIu64 SUFFIX, l->kind->prefix, stamp, l->range, out->commands);
        vfs_path(path, dir, out->name);
        e = vfs->rename(vfs->context, aside, path);
        return e == OK ? vfs->sync_dir(vfs->context, dir) : e;
    }
    snprintf(text, sizeof text, "%s", e != OK ? err_text() : "");
    if (vfs->unlink(vfs->context, aside) != OK)
        err_clear();
    return e == OK ? OK : err_set(e, "saving lost writes: %s", text);
}

/* The id under which the log's last byte was written. A master gets a new id at each start after a crash, even if it writes nothing. */
static const char *last_writer(const struct history *h, lsn_t tail)
{
    const char *replid = h->replid;

    for (uint32_t i = 0; i < h->ancestors_count && h->ancestors[i].end >= tail; i++)
        replid = h->ancestors[i].replid;
    return replid;
}

static enum err find_or_save(struct listing l, struct wal *wal, lsn_t from, uint64_t bytes_max, struct lost_writes *out)
{
    struct lost_writes found = {0};
    struct wal_reader *reader;
    struct wal_figures w;
    struct history h;
    char range[96];
    int hold = wal_hold(wal, from);
    enum err e;

    wal_history(wal, &h);
    wal_figures(wal, &w);
    range_text(range, last_writer(&h, w.tail), from, w.tail);
    found.late = from < w.first;
    l.range = range;
    e = list(&l);
    if (e == OK && l.found[0] != '\0') {
        snprintf(found.name, sizeof found.name, "%s", l.found);
        (void)name_parse(l.kind, found.name, &found.commands);
        e = atomic_file_size(l.vfs, l.dir, found.name, &found.bytes);
    } else if (e == OK && from < w.tail) {
        e = wal_write(wal);
        if (e == OK)
            e = wal_reader_open(wal, found.late ? w.first : from, &reader);
        if (e == OK) {
            e = save(&l, reader, bytes_max, &found);
            wal_reader_close(reader);
        }
    }
    if (hold >= 0)
        wal_hold_drop(wal, hold);
    if (e == OK)
        *out = found;
    return e;
}

enum err lost_writes_save(struct vfs *vfs, struct wal *wal, const char *dir, lsn_t from, uint64_t bytes_max, struct lost_writes *out)
{
    return find_or_save((struct listing){.kind = &writes, .vfs = vfs, .dir = dir}, wal, from, bytes_max, out);
}

/* The files of lost writes have the first claim on the limit. */
static enum err subtract_writes(struct vfs *vfs, const char *dir, uint64_t *bytes_max)
{
    struct lost_writes_sum taken;

    TRY(lost_writes_sum(vfs, dir, &taken));
    *bytes_max -= taken.bytes < *bytes_max ? taken.bytes : *bytes_max;
    return OK;
}

enum err lost_writes_save_imports(struct vfs *vfs, struct wal *wal, const char *dir, lsn_t from, uint64_t bytes_max,
                                  struct lost_writes *out)
{
    TRY(subtract_writes(vfs, dir, &bytes_max));
    return find_or_save((struct listing){.kind = &imports, .vfs = vfs, .dir = dir}, wal, from, bytes_max, out);
}

enum err lost_writes_save_tail(struct vfs *vfs, struct wal *wal, const char *dir, uint64_t bytes_max, struct lost_writes *out)
{
    const lsn_t tail = wal_tail(wal);

    TRY(subtract_writes(vfs, dir, &bytes_max));
    return find_or_save((struct listing){.kind = &tails, .vfs = vfs, .dir = dir}, wal, tail > bytes_max / 2 ? tail - bytes_max / 2 : 0,
                        bytes_max, out);
}
