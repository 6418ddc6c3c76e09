/*
 * repl_archived.c - the empty file `archived`, which exists while the value is true.
 *
 * The value only informs operators, so a file that cannot be written never stops the node.
 */
#include "server/replication/state/repl_archived.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/log.h"
#include "persistence/atomic_file.h"
#include "persistence/vfs.h"
#include "server/conf/config.h"
#include "server/replication/state/repl_state.h"
#include "server/replication/wire/repl_text.h"

#define ARCHIVED_FILE "archived"

enum { FILE_BYTES_MAX = 256 };

struct repl_archived {
    atomic_bool value;
    pthread_mutex_t lock; /* for changes; a leaf */
};

bool repl_archived(const struct repl *r)
{
    return atomic_load(&r->archived->value);
}

static enum err save(const struct repl *r, bool value)
{
    struct vfs *vfs = vfs_posix();
    char path[VFS_PATH_MAX];
    enum err e;

    if (value)
        return atomic_file_write(vfs, node_dir(r->node), ARCHIVED_FILE, SLICE_LITERAL(""));
    vfs_path(path, node_dir(r->node), ARCHIVED_FILE);
    e = vfs->unlink(vfs->context, path);
    return e == OK || e == ERR_NOT_FOUND ? vfs->sync_dir(vfs->context, node_dir(r->node)) : e;
}

/* Under lock. */
static void change(struct repl *r, bool value)
{
    if (atomic_exchange(&r->archived->value, value) == value || save(r, value) == OK)
        return;
    log_event(LOG_WARNING, "backup_times_failed error=\"%s\"", err_text());
    err_clear();
}

static void set(struct repl *r, bool value)
{
    pthread_mutex_lock(&r->archived->lock);
    change(r, value);
    pthread_mutex_unlock(&r->archived->lock);
}

static bool has_repository(const struct repl *r)
{
    struct buf path = {0};
    const bool has = config_string(node_config(r->node), "archive-repository", &path)[0] != '\0';

    buf_free(&path);
    return has;
}

void repl_archived_note(struct repl *r)
{
    pthread_mutex_lock(&r->archived->lock);
    if (has_repository(r)) /* archiving may have been turned off during the round */
        change(r, true);
    pthread_mutex_unlock(&r->archived->lock);
}

void repl_archived_clear(struct repl *r)
{
    set(r, false);
}

enum err repl_archived_message(struct repl *r, const struct slice *argv, size_t argc)
{
    if (argc < 3 || !slice_is(argv[0], "replconf") || !slice_is(argv[1], REPL_ARCHIVED))
        return ERR_NOT_FOUND;
    set(r, slice_is(argv[2], "1"));
    return OK;
}

/* This also runs if the directive was empty already. */
static enum err on_repository(void *context, struct config *c)
{
    struct repl *r = context;

    (void)c;
    if (!has_repository(r) && !node_is_replica(r->node))
        set(r, false);
    return OK;
}

void repl_archived_open(struct repl *r)
{
    struct buf text = {0};

    r->archived = xcalloc(1, sizeof *r->archived);
    atomic_init(&r->archived->value, atomic_file_read(vfs_posix(), node_dir(r->node), ARCHIVED_FILE, FILE_BYTES_MAX, &text) == OK);
    err_clear();
    buf_free(&text);
    pthread_mutex_init(&r->archived->lock, NULL);
    config_on_change(node_config(r->node), "archive-repository", CONFIG_APPLY, on_repository, r);
}

void repl_archived_close(struct repl *r)
{
    pthread_mutex_destroy(&r->archived->lock);
    free(r->archived);
}
