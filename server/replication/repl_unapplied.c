/*
 * repl_unapplied.c - the file `unapplied` in the data directory: the replication id whose stream lacks a write here, a blank, the reason.
 *
 * The file counts only while the log has that id. A promotion gives the node a new one, so that its next master sends a full sync.
 * The file `needs-full-sync` has only the id, and counts in the same way.
 *
 * Either file comes with `log/lacks-write`, which also has the id. If somebody deletes or empties the other file to get the replica going,
 * that one still makes it take a full sync instead of continuing without the write.
 */
#include "server/replication/repl_unapplied.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "persistence/atomic_file.h"
#include "persistence/marker.h"
#include "persistence/vfs.h"
#include "server/conf/config.h"
#include "server/replication/repl_damage.h"
#include "server/replication/repl_priv.h"
#include "server/replication/repl_rewind.h"

#define UNAPPLIED_FILE "unapplied"
#define TOO_LARGE_FILE "needs-full-sync"
#define LACKS_FILE "lacks-write"

enum { NAME_BYTES_MAX = 24, REASON_BYTES_MAX = 60, FILE_BYTES_MAX = 256 };

static bool skips(const struct repl *r)
{
    return config_bool(node_config(r->node), "replica-skip-unapplied");
}

static enum err read_file(const struct repl *r, struct buf *text)
{
    return atomic_file_read(vfs_posix(), node_dir(r->node), UNAPPLIED_FILE, FILE_BYTES_MAX, text);
}

/* Under source_lock. */
static enum err write_files(const struct repl *r, const char *name, const char *text, const char *replid)
{
    TRY(atomic_file_write(vfs_posix(), node_dir(r->node), name, slice_str(text)));
    return atomic_file_write(vfs_posix(), node_log_dir(r->node), LACKS_FILE, slice_str(replid));
}

void repl_unapplied_note(struct repl *r, struct slice name, struct slice reason)
{
    int name_size = (int)(name.size < NAME_BYTES_MAX ? name.size : NAME_BYTES_MAX);
    char text[FILE_BYTES_MAX];
    struct buf first = {0};
    struct history h;
    enum err e;

    repl_rewind_forbid(r);
    if (skips(r))
        return;
    wal_history(r->wal, &h);
    snprintf(text, sizeof text, "%s %.*s (%.*s)", h.replid, name_size, (const char *)name.data,
             (int)(reason.size < REASON_BYTES_MAX ? reason.size : REASON_BYTES_MAX), (const char *)reason.data);
    pthread_mutex_lock(&r->source_lock);
    e = read_file(r, &first) == OK ? OK : write_files(r, UNAPPLIED_FILE, text, h.replid);
    pthread_mutex_unlock(&r->source_lock);
    buf_free(&first);
    if (e != OK) {
        log_event(LOG_WARNING, "stream_apply_failed command=%.*s error=\"%s\"", name_size, (const char *)name.data, err_text());
        abort(); /* the log ends before the command, which comes again */
    }
}

void repl_unapplied_note_too_large(struct repl *r)
{
    struct history h;
    enum err e;

    repl_rewind_forbid(r);
    atomic_store(&r->lacks_change, true);
    atomic_store(&r->whole, false);
    wal_history(r->wal, &h);
    pthread_mutex_lock(&r->source_lock);
    e = write_files(r, TOO_LARGE_FILE, h.replid, h.replid);
    pthread_mutex_unlock(&r->source_lock);
    if (e != OK) {
        log_event(LOG_WARNING, "stream_apply_failed command=exec error=\"%s\"", err_text());
        abort(); /* the log ends before the transaction, which comes again */
    }
}

bool repl_lacks_change(struct repl *r)
{
    return atomic_load_explicit(&r->lacks_change, memory_order_relaxed) && node_is_replica(r->node);
}

enum err repl_unapplied_check_promotion(struct repl *r)
{
    if (node_is_cluster(r->node) || skips(r) || (!atomic_load(&r->lacks_change) && !repl_damage_has_skipped(r)))
        return OK;
    return err_set(ERR_INVALID, "this replica lacks a change of its master, so some keys may be outdated or partly changed. Let it take a "
                                "full sync, or set replica-skip-unapplied yes to make it a master as it is");
}

enum err repl_unapplied_replaced(struct repl *r)
{
    TRY(marker_clear(vfs_posix(), node_log_dir(r->node), LACKS_FILE));
    return marker_clear(vfs_posix(), node_dir(r->node), TOO_LARGE_FILE);
}

/* Sets *found if the file has that id. */
static enum err look_for_id(const char *dir, const char *name, const char *replid, bool *found)
{
    struct buf id = {0};
    enum err e = atomic_file_read(vfs_posix(), dir, name, FILE_BYTES_MAX, &id);

    *found |= e == OK && slice_equal(buf_slice(&id), slice_str(replid));
    buf_free(&id);
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err check_needs_full_sync(struct repl *r, const char *replid)
{
    bool lacks_change = false;

    TRY(look_for_id(node_dir(r->node), TOO_LARGE_FILE, replid, &lacks_change));
    TRY(look_for_id(node_log_dir(r->node), LACKS_FILE, replid, &lacks_change));
    atomic_store(&r->lacks_change, lacks_change);
    if (lacks_change) {
        atomic_store(&r->restarted, false);
        r->needs_full_sync = true;
        atomic_store(&r->whole, false);
    }
    return OK;
}

void repl_unapplied_start(struct repl *r)
{
    struct history h;
    bool found = false;

    wal_history(r->wal, &h);
    if (look_for_id(node_dir(r->node), TOO_LARGE_FILE, h.replid, &found) != OK)
        found = true;
    if (!found && marker_find(vfs_posix(), node_dir(r->node), UNAPPLIED_FILE) == ERR_NOT_FOUND &&
        look_for_id(node_log_dir(r->node), LACKS_FILE, h.replid, &found) != OK)
        found = true;
    atomic_store(&r->lacks_change, found);
}

/* The file is out of date or unreadable, or the operator has chosen to skip the write. */
static enum err remove_file(struct repl *r, bool is_skipped)
{
    repl_rewind_forbid(r); /* an older version may have written the file */
    if (is_skipped)
        TRY(marker_clear(vfs_posix(), node_log_dir(r->node), LACKS_FILE));
    return marker_clear(vfs_posix(), node_dir(r->node), UNAPPLIED_FILE);
}

enum err repl_unapplied_check(struct repl *r)
{
    struct buf text = {0};
    struct history h;
    enum err e = read_file(r, &text);
    bool counts;

    wal_history(r->wal, &h);
    counts = e == OK && text.size > HISTORY_ID_BYTES && memcmp(text.data, h.replid, HISTORY_ID_BYTES) == 0;
    if (counts && !skips(r))
        e = err_set(ERR_INVALID, "stopped, because a write of the master could not be applied:%.*s; see replica-skip-unapplied",
                    (int)(text.size - HISTORY_ID_BYTES), (const char *)text.data + HISTORY_ID_BYTES);
    else if (e == OK)
        e = remove_file(r, counts);
    buf_free(&text);
    return e == OK || e == ERR_NOT_FOUND ? check_needs_full_sync(r, h.replid) : e;
}
