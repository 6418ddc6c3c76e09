/*
 * check_control.c - see check_control.h. It can also show the separate files of versions before 0.7.0.
 */
#include "tools/check_control.h"

#include "base/folder.h"
#include "persistence/control.h"
#include "persistence/control_legacy.h"
#include "tools/check_lock.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

const char *const check_control_usage =
    "  control DIR                                print the state of the node's data\n"
    "  control --forget unapplied DIR             let a replica that has stopped at a write of its master take a full sync\n"
    "  control --forget syncset|slot-ledger DIR   let a master start although that file is missing\n"
    "  control --downgrade DIR                    convert the control file to the files that versions before 0.7.0 read\n";

enum { LONGEST_NAME = 64 };

struct directory {
    const char *path;
    char log[VFS_PATH_MAX];
    struct history history;
    struct control_state state;
};

static enum err load(struct directory *d)
{
    TRY(history_load(vfs_posix(), d->log, &d->history));
    if (d->history.has_control)
        return control_read(vfs_posix(), d->log, &d->state);
    return control_legacy_read(vfs_posix(), d->log, d->history.replid, &d->state);
}

static enum err show(struct directory *d)
{
    struct buf text = {0};

    TRY(load(d));
    control_state_print(&d->state, &text);
    printf("%.*s", (int)text.size, (const char *)text.data);
    buf_free(&text);
    return OK;
}

/* Returns false if there is no such name. */
static bool forget_in(struct control_state *state, const char *name)
{
    if (strcmp(name, "unapplied") == 0) {
        state->lacks_change |= state->unapplied[0] != '\0';
        state->unapplied[0] = '\0';
    } else if (strcmp(name, "syncset") == 0) {
        state->needs_syncset = false;
    } else if (strcmp(name, "slot-ledger") == 0) {
        state->needs_slot_ledger = false;
    } else {
        return false;
    }
    return true;
}

static enum err forget(struct directory *d, const char *name)
{
    struct control *control;
    enum err e;

    TRY(check_lock_log(d->log));
    TRY(load(d));
    if (!d->history.has_control)
        return err_set(ERR_INVALID, "%s has no control file yet. Start this version of the server on it once", d->path);
    TRY(control_open(vfs_posix(), d->log, &control));
    (void)forget_in(control_edit(control), name);
    e = control_commit(control);
    control_close(control);
    return e;
}

/* The new files must belong to the server's user, also when root runs this. */
static enum err become_owner(const char *dir)
{
    struct stat owner;

    TRY(folder_stat(dir, &owner));
    if (geteuid() == 0 && (setegid(owner.st_gid) != 0 || seteuid(owner.st_uid) != 0))
        return err_set(ERR_IO, "cannot become the owner of %s: %s", dir, strerror(errno));
    return OK;
}

/* Saving the history is the step after which the separate files count. An interrupted conversion can be run again. */
static enum err downgrade(struct directory *d)
{
    struct vfs *vfs = vfs_posix();
    char path[VFS_PATH_MAX];
    enum err e;

    TRY(check_lock_log(d->log));
    TRY(load(d));
    if (d->history.has_control) {
        TRY(become_owner(d->log));
        TRY(control_legacy_write(vfs, d->log, d->history.replid, &d->state));
        d->history.has_control = false;
        TRY(history_save(vfs, d->log, &d->history));
    }
    vfs_path(path, d->log, CONTROL_FILE);
    e = vfs->unlink(vfs->context, path);
    return e == ERR_NOT_FOUND ? OK : e;
}

int check_control(int argc, char **argv)
{
    const bool downgrades = argc == 3 && strcmp(argv[1], "--downgrade") == 0;
    const bool forgets = argc == 4 && strcmp(argv[1], "--forget") == 0 && forget_in(&(struct control_state){0}, argv[2]);
    struct directory d = {.path = argv[argc - 1]};

    if ((argc != 2 && !downgrades && !forgets) || d.path[0] == '-' || strlen(d.path) > VFS_PATH_MAX - LONGEST_NAME) {
        fprintf(stderr, "usage: cairn-check\n%s", check_control_usage);
        return 2;
    }
    vfs_path(d.log, d.path, "log");
    if ((downgrades ? downgrade(&d) : forgets ? forget(&d, argv[2]) : show(&d)) == OK)
        return 0;
    fprintf(stderr, "cairn-check: %s\n", err_text());
    return 1;
}
