/*
 * import.c - the order of an import's parts. Its files: import_find, import_folder. The parts themselves: rdb_load, import_aof.
 */
#include "server/import/import.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "engine/set/set.h"
#include "persistence/atomic_file.h"
#include "persistence/rdb/rdb_load.h"
#include "persistence/vfs.h"
#include "persistence/wal.h"
#include "server/conf/config.h"
#include "server/import/import_priv.h"
#include "server/node/node_priv.h"
#include "server/script/library.h"

enum { LOG_EVERY_MS = 2000 };

/* ---- Files ---- */

enum err import_pull(void *context, uint8_t *out, size_t room, size_t *got)
{
    struct import *i = context;
    ssize_t n;

    while ((n = read(i->fd, out, room)) < 0 && errno == EINTR)
        continue;
    if (n < 0)
        return err_set(ERR_IO, "cannot read: %s", strerror(errno));
    *got = (size_t)n;
    return OK;
}

enum err import_open(struct import *i, const struct import_file *f)
{
    i->fd = open(f->path, O_RDONLY | O_CLOEXEC);
    if (i->fd < 0)
        return err_set(ERR_IO, "cannot open %s: %s", f->path, strerror(errno));
    (void)posix_fadvise(i->fd, 0, 0, POSIX_FADV_SEQUENTIAL);
    return OK;
}

void import_shut(struct import *i)
{
    if (i->fd >= 0)
        close(i->fd);
    i->fd = -1;
}

/* ---- Life ---- */

enum err import_prepare(struct node *n, struct import **out)
{
    bool interrupted = false, has_data;
    struct import *i;
    enum err e;

    *out = NULL;
    TRY(import_resume(n, &interrupted));
    TRY(import_folder_has_data(n->dir, &has_data));
    if (has_data)
        return import_not_needed(n);
    i = xcalloc(1, sizeof *i);
    i->fd = -1;
    i->node = n;
    i->unknown = (struct rdb_left_out){.dir = n->dir, .name = "import-unknown.txt"};
    i->skip_unknown = config_bool(n->config, "import-skip-unknown");
    e = import_find(i, n);
    if (e == OK || e == ERR_NOT_FOUND)
        import_report_aside(n, e == OK ? i : NULL);
    if (e == OK && (e = atomic_file_write(vfs_posix(), n->dir, IMPORT_MARK, slice_str(i->files[0].path))) == OK) {
        import_note_leftover(n, i->files[0].path);
        *out = i;
        return OK;
    }
    import_free(i);
    if (e != ERR_NOT_FOUND)
        return err_context(e, "import");
    import_note(n, NULL);
    n->is_first_start = import_store_is_empty(n->dir);
    return interrupted ? import_mark_remove(n) : OK;
}

void import_free(struct import *i)
{
    if (i == NULL)
        return;
    import_shut(i);
    rdb_left_out_close(&i->unknown);
    slot_imports_fini(&i->slot_imports);
    for (size_t f = 0; f < i->count; f++)
        free(i->files[f].path);
    free(i->files);
    buf_free(&i->rest);
    free(i);
}

void import_figures(const struct import *i, uint64_t *keys, uint64_t *expired)
{
    if (i == NULL)
        return;
    *keys = i->keys;
    *expired = i->expired;
}

/* ---- Running ---- */

enum err import_progress(struct import *i, uint64_t keys, uint64_t bytes)
{
    struct node *n = i->node;
    msec_t now_ms = clock_steady_ms();

    atomic_store(&n->loading_from, 0);
    atomic_store(&n->loading_at, i->done + bytes);
    atomic_store(&n->loading_end, i->total);
    if (node_is_stopping(n))
        return err_set(ERR_CLOSED, "stopped while loading");
    if (now_ms - i->logged_ms >= LOG_EVERY_MS) {
        i->logged_ms = now_ms;
        log_event(LOG_NOTICE, "import: file=%s keys=%llu commands=%llu done=%.1f%%", i->files[i->current].path,
                  (unsigned long long)keys, (unsigned long long)i->commands,
                  i->total == 0 ? 100.0 : 100.0 * (double)(i->done + bytes) / (double)i->total);
    }
    return OK;
}

static enum err on_progress(void *context, uint64_t keys, uint64_t bytes)
{
    return import_progress(context, keys, bytes);
}

/*
 * The position that all keys of the RDB part get: a mark of its own in the log, which is empty. The log then begins after the mark, as
 * after a full sync. A log that begins at 0 would seem to hold all data, and a start would rebuild a lost store from it.
 */
static enum err mark_position(struct node *n, lsn_t *lsn)
{
    static const char ping[] = "*1\r\n$4\r\nPING\r\n";
    const struct journal_effect effect = {.bytes = sizeof ping - 1, .slot = SLOT_NODE, .kind = JOURNAL_MARK};
    struct history history;

    *lsn = n->journal.append(n->journal.context, &effect, 1, slice_of(ping, sizeof ping - 1), NULL) + sizeof ping - 1;
    TRY(n->journal.sync(n->journal.context, *lsn));
    wal_history(n->wal, &history);
    return wal_reset(n->wal, history.replid, *lsn, -1);
}

static enum err on_unknown(void *context, unsigned db, struct slice name, const char *type)
{
    struct import *i = context;

    import_unknown(i, db, name, type, 0);
    return OK;
}

/* The file names its server but not the modules, so this assumes the JSON module that comes with that server. */
static void note_writer(struct import *i, struct slice name, struct slice value)
{
    if (slice_is(name, "valkey-ver"))
        i->json = JSON_DIALECT_VALKEY;
    else if (slice_is(name, "redis-ver") && i->json == JSON_DIALECT_AUTO)
        i->json = value.size > 1 && value.data[0] < '8' && value.data[1] == '.' ? JSON_DIALECT_REDIS_STACK : JSON_DIALECT_REDIS;
    else if (slice_is(name, "aof-base") && slice_is(value, "0") && i->json == JSON_DIALECT_REDIS_STACK)
        i->json = JSON_DIALECT_AUTO; /* a dump that was copied there, perhaps from Cairn, which also calls itself Redis 7 */
}

/* Redis does not write the end of a migration into its append-only files, so its start counts only in an RDB file that stands alone. */
static enum err on_aux(void *context, struct slice name, struct slice value)
{
    struct import *i = context;
    struct slot_command c;

    note_writer(i, name, value);
    if (i->count > 1)
        return OK;
    slot_command_of_aux(name, value, &c);
    return slot_imports_apply(&i->slot_imports, &c);
}

static enum err on_slot_import(void *context, struct slice job, struct slice slots)
{
    struct import *i = context;
    struct slot_command c;

    slot_command_of_item(job, slots, &c);
    return slot_imports_apply(&i->slot_imports, &c);
}

static enum err take_library(void *context, struct slice source)
{
    struct import *i = context;

    libraries_collect(&i->libraries, source);
    return OK;
}

static enum err load_base(struct import *i, struct node *n, const struct import_file *f)
{
    struct rdb_load_options options = {.set = n->set, .databases = n->databases, .now_ms = node_now(n),
                                       .drop_expired = i->count == 1 && f->base, .pull = import_pull, .context = i,
                                       .only_db_0 = node_is_cluster(n), .aux = on_aux, .slot_import = on_slot_import,
                                       .progress = on_progress, .function = take_library, .unknown = on_unknown, .hooks = i};
    struct rdb_load_figures figures;
    enum err e;

    TRY(mark_position(n, &options.lsn));
    TRY(import_open(i, f));
    e = rdb_load(&options, &i->rest, &figures);
    i->keys = figures.keys;
    i->expired = figures.expired;
    if (e == OK)
        e = libraries_replace(n, &i->libraries);
    buf_free(&i->libraries);
    if (e != OK)
        return e;
    i->taken = figures.bytes;
    log_event(LOG_NOTICE, "import: RDB part done: file=%s version=%u keys=%llu expired=%llu empty=%llu bytes=%llu", f->path,
              figures.version, (unsigned long long)figures.keys, (unsigned long long)figures.expired,
              (unsigned long long)figures.empty, (unsigned long long)figures.bytes);
    return OK;
}

enum err import_base(struct import *i, struct node *n)
{
    bool rdb = false;
    enum err e;

    if (i == NULL)
        return OK;
    i->began_ms = i->logged_ms = clock_steady_ms();
    log_event(LOG_NOTICE, "import: begins: file=%s files=%zu bytes=%llu", i->files[0].path, i->count,
              (unsigned long long)i->total);
    e = import_first_is_rdb(i, &rdb);
    if (e == OK && rdb)
        e = load_base(i, n, &i->files[0]);
    return e == OK || e == ERR_CLOSED ? e : err_context(e, "import of %s", i->files[0].path);
}

/* A file that was taken for an RDB file may be an append-only file that begins with one. */
static enum err commands_follow(struct import *i, bool *out)
{
    uint8_t next[1];
    size_t got = 0;

    if (i->rest.size == 0 && i->fd >= 0) {
        TRY(import_pull(i, next, sizeof next, &got));
        buf_append(&i->rest, next, got);
    }
    *out = i->rest.size > 0 && (i->rest.data[0] == '*' || i->rest.data[0] == '#');
    if (*out && i->expired > 0) /* the commands may extend the TTL of a key that has been left out */
        return err_set(ERR_INVALID, "commands follow the RDB data, so this is an append-only file: give it a name that ends in .aof");
    return OK;
}

enum err import_rest(struct import *i, struct node *n)
{
    if (i == NULL)
        return OK;
    for (i->current = 0; i->current < i->count; i->current++) {
        struct import_file *f = &i->files[i->current];
        bool more = true, done;
        enum err e = OK;

        if (f->base && i->count == 1)
            e = commands_follow(i, &more);
        done = !more;
        if (e == OK && !done && (i->current > 0 || i->taken == 0))
            e = import_open(i, f);
        if (e == OK && !done)
            e = import_aof(i, n, i->current + 1 == i->count);
        import_shut(i);
        if (e != OK)
            return e == ERR_CLOSED ? e : err_context(e, "import of %s", f->path);
        i->done += f->bytes;
        i->taken = 0;
        buf_clear(&i->rest);
    }
    i->current = 0;
    TRY(import_unknown_end(i));
    TRY(import_drop_unfinished_slots(i, n));
    TRY(set_drain(n->set));
    import_note(n, i);
    TRY(import_mark_remove(n));
    log_event(LOG_NOTICE, "import: done: keys=%llu commands=%llu bytes=%llu ms=%lld", (unsigned long long)i->keys,
              (unsigned long long)i->commands, (unsigned long long)i->total, (long long)(clock_steady_ms() - i->began_ms));
    return OK;
}
