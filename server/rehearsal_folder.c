/*
 * rehearsal_folder.c - the store's tables never change, so they are linked. The log and the small files of state are copied.
 */
#include "server/rehearsal_folder.h"

#include "base/folder.h"
#include "base/log.h"
#include "engine/store/files.h"
#include "persistence/atomic_file.h"
#include "server/start_settings.h"

#include <fnmatch.h>
#include <stdio.h>
#include <unistd.h>

#define COPY "cairn.rehearsal"
#define CLIENTS "rehearsal-clients"
#define NODES_CONF "nodes.conf"

enum { STATE_FILE_BYTES_MAX = 64 << 20 };

static bool matches(const char *name, const char *const *patterns)
{
    while (*patterns != NULL && fnmatch(*patterns, name, 0) != 0)
        patterns++;
    return *patterns != NULL;
}

/* ---- Making the copy ---- */

static enum err copy_entry(void *target_folder, const char *path, const char *name)
{
    static const char *const immutable[] = {"*.sst", "*.blob", NULL};
    char target[VFS_PATH_MAX];
    struct stat st;

    TRY(folder_stat(path, &st));
    vfs_path(target, target_folder, name);
    if (S_ISDIR(st.st_mode)) {
        TRY(folder_make(target, 0700));
        return folder_list(path, target, copy_entry);
    }
    if (!S_ISREG(st.st_mode) || (matches(name, immutable) && link(path, target) == 0))
        return OK;
    return store_file_copy(path, target);
}

/* The directory may also hold the operator's own files, such as backups. */
static enum err copy_if_state(void *target_folder, const char *path, const char *name)
{
    static const char *const folders[] = {"log", "store", "receive", "rewind", NULL};
    static const char *const unneeded[] = {"nodes.conf*", "lost-*.resp", "*.rdb", "*.aof", "*.log", "*.lock", NULL};
    struct stat st;
    enum err e;

    if (matches(name, folders))
        return copy_entry(target_folder, path, name);
    if ((e = folder_stat(path, &st)) != OK)
        return e == ERR_NOT_FOUND ? OK : e;
    if (!S_ISREG(st.st_mode) || st.st_size > STATE_FILE_BYTES_MAX || matches(name, unneeded) || access(path, R_OK) != 0)
        return OK;
    return copy_entry(target_folder, path, name);
}

static enum err rename_durably(const char *from, const char *to)
{
    TRY(vfs_posix()->rename(vfs_posix()->context, from, to));
    return folder_sync_name(to);
}

static enum err make_copy(struct rehearsal_folder *f)
{
    TRY(folder_make(f->aside, 0700));
    TRY(folder_list(f->dir, f->aside, copy_if_state));
    TRY(copy_entry(f->aside, f->nodes_conf, NODES_CONF));
    TRY(atomic_file_write(vfs_posix(), f->aside, CLIENTS, buf_slice(&f->state.next_clients)));
    TRY(folder_sync_all(f->aside));
    return rename_durably(f->aside, f->copy);
}

/* The lock keeps another server out of the directory. */
static enum err change(struct rehearsal_folder *f, enum rehearsal_step step)
{
    char log[VFS_PATH_MAX];
    enum err e = OK;
    int lock = -1;

    vfs_path(log, f->dir, "log");
    TRY(folder_try_lock(log, &lock));
    if (!folder_remove(f->aside))
        e = err_set(ERR_IO, "cannot remove %s", f->aside);
    else if (step != REHEARSAL_STAY)
        e = step == REHEARSAL_BEGIN ? make_copy(f) : rename_durably(f->copy, f->aside);
    (void)folder_remove(f->aside);
    if (lock >= 0)
        close(lock);
    return e;
}

enum err rehearsal_folder_step(struct rehearsal_folder *f)
{
    return change(f, atomic_load(&f->state.step));
}

/* ---- Starting ---- */

static enum err read_clients(struct rehearsal_folder *f)
{
    struct buf text = {0};
    enum err e = atomic_file_read(vfs_posix(), f->copy, CLIENTS, SUBNET_LIST_BYTES_MAX, &text);

    if (e == OK)
        e = subnet_list_parse(buf_slice(&text), &f->state.clients);
    buf_free(&text);
    return e == OK ? OK : err_context(e, "%s is damaged; delete that folder to end the rehearsal", f->copy);
}

enum err rehearsal_folder_enter(struct rehearsal_folder *f, struct options *o)
{
    bool is_copy, has_remains;

    f->dir = o->dir;
    f->nodes_conf = o->cluster_config_file;
    vfs_path(f->copy, f->dir, COPY);
    vfs_path(f->aside, f->dir, COPY ".tmp");
    o->rehearsal = &f->state;
    TRY(folder_has(f->dir, CLIENTS, &is_copy));
    TRY(folder_has(f->dir, COPY ".tmp", &has_remains));
    TRY(folder_has(f->dir, COPY, &f->state.is_on));
    if (is_copy)
        return err_set(ERR_INVALID, "%s is the disposable copy of a rehearsal, and cannot be a data directory", f->dir);
    if (has_remains && change(f, REHEARSAL_STAY) != OK)
        log_event(LOG_WARNING, "rehearsal_failed error=\"%s\"", err_text());
    if (!f->state.is_on)
        return OK;
    if (!o->cluster && o->group_name == NULL)
        return err_set(ERR_INVALID, "a rehearsal needs a cluster or a replica group; delete %s to end it", f->copy);
    TRY(read_clients(f));
    o->dir = f->copy;
    o->cluster_config_file = NODES_CONF;
    log_event(LOG_WARNING, "rehearsal_running dir=%s: this node is cut off from production, and its writes will be discarded", f->copy);
    return OK;
}

void rehearsal_folder_fini(struct rehearsal_folder *f)
{
    subnet_list_fini(&f->state.clients);
    buf_free(&f->state.next_clients);
}
