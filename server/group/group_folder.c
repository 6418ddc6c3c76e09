/*
 * group_folder.c - the mark of a group's data directory.
 *
 * A standalone server may change the data in any way. If nodes.conf is put back afterwards, the new copy id keeps the node out of the
 * in-sync set until it has the master's data again (docs/internals/sync-replication.md, rule 11).
 */
#include "server/group/group_folder.h"

#include <sys/random.h>

#include "base/check.h"
#include "base/folder.h"
#include "base/log.h"
#include "persistence/atomic_file.h"
#include "persistence/control.h"
#include "persistence/vfs.h"
#include "persistence/wal.h"
#include "server/conf/group_directives.h"
#include "server/node/node.h"

#define MARK_FILE "group-member"

static enum err refuse_if_present(const char *dir, const char *nodes_conf)
{
    struct buf path = {0};
    struct stat found;
    enum err e;

    if (nodes_conf[0] != '/')
        buf_append_format(&path, "%s/", dir);
    buf_append(&path, nodes_conf, strlen(nodes_conf) + 1);
    e = folder_stat((const char *)path.data, &found);
    if (e == OK)
        e = err_set(ERR_INVALID,
                    "the data directory belongs to a replica group, but group-name is not set. To take it out of the group for good, "
                    "delete %s",
                    (const char *)path.data);
    buf_free(&path);
    return e;
}

enum err group_folder_check(struct config *c, const char *dir)
{
    struct buf mark = {0};
    enum err e;

    if (group_directives_enabled(c))
        return OK;
    e = atomic_file_read(vfs_posix(), dir, MARK_FILE, VFS_PATH_MAX, &mark);
    buf_append_byte(&mark, 0);
    if (e == OK)
        e = refuse_if_present(dir, (const char *)mark.data);
    buf_free(&mark);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* An unchanged mark is not written again, so that a node starts on a full disk. */
enum err group_folder_enter(struct node *n)
{
    struct buf found = {0}, wanted = {0};
    enum err e = atomic_file_read(vfs_posix(), node_dir(n), MARK_FILE, VFS_PATH_MAX, &found);

    (void)config_string(node_config(n), "cluster-config-file", &wanted);
    if (e != OK || !slice_equal(buf_slice(&found), buf_slice(&wanted)))
        e = atomic_file_write(vfs_posix(), node_dir(n), MARK_FILE, buf_slice(&wanted));
    buf_free(&found);
    buf_free(&wanted);
    return e;
}

static enum err remove_file(const char *dir, const char *name)
{
    struct vfs *vfs = vfs_posix();
    char path[VFS_PATH_MAX];
    enum err e;

    vfs_path(path, dir, name);
    e = vfs->unlink(vfs->context, path);
    return e == OK || e == ERR_NOT_FOUND ? vfs->sync_dir(vfs->context, dir) : e;
}

enum err group_folder_leave(struct node *n)
{
    struct control *control = wal_control(node_wal(n));
    struct control_state *state;
    uint64_t random;
    bool is_marked;

    TRY(folder_has(node_dir(n), MARK_FILE, &is_marked));
    if (!is_marked)
        return OK;
    check(getrandom(&random, sizeof random, 0) == sizeof random);
    state = control_edit(control);
    state->copy_id = control_id_of(random);
    state->needs_syncset = false;
    TRY(control_commit(control));
    TRY(remove_file(node_dir(n), "syncset")); /* of a synchronous pair from before the group, whose members would never return */
    TRY(remove_file(node_dir(n), MARK_FILE));
    log_event(LOG_WARNING, "group_left: this data directory no longer belongs to a replica group");
    return OK;
}
