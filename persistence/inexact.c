/*
 * inexact.c - see inexact.h. Only the existence of the file counts.
 */
#include "persistence/inexact.h"

#include "persistence/atomic_file.h"
#include "persistence/vfs.h"

#define INEXACT_FILE "inexact"

static enum err find(struct vfs *vfs, const char *log_dir)
{
    char path[VFS_PATH_MAX];
    int handle;

    vfs_path(path, log_dir, INEXACT_FILE);
    TRY(vfs->open(vfs->context, path, VFS_READ, &handle));
    vfs->close(vfs->context, handle);
    return OK;
}

enum err inexact_note(struct vfs *vfs, const char *log_dir)
{
    if (find(vfs, log_dir) == OK)
        return OK;
    return atomic_file_write(vfs, log_dir, INEXACT_FILE, SLICE_LITERAL("The data may differ from the log until the next full sync.\n"));
}

bool inexact_is_noted(struct vfs *vfs, const char *log_dir)
{
    return find(vfs, log_dir) != ERR_NOT_FOUND;
}

enum err inexact_clear(struct vfs *vfs, const char *log_dir)
{
    char path[VFS_PATH_MAX];
    enum err e;

    vfs_path(path, log_dir, INEXACT_FILE);
    e = vfs->unlink(vfs->context, path);
    return e == ERR_NOT_FOUND ? OK : e;
}
