/*
 * marker.c - see marker.h.
 */
#include "persistence/marker.h"

#include "persistence/atomic_file.h"
#include "persistence/vfs.h"

enum err marker_find(struct vfs *vfs, const char *dir, const char *name)
{
    char path[VFS_PATH_MAX];
    int handle;

    vfs_path(path, dir, name);
    TRY(vfs->open(vfs->context, path, VFS_READ, &handle));
    vfs->close(vfs->context, handle);
    return OK;
}

enum err marker_set(struct vfs *vfs, const char *dir, const char *name, const char *text)
{
    enum err e = marker_find(vfs, dir, name) == OK ? OK : atomic_file_write(vfs, dir, name, slice_str(text));

    return e == ERR_NO_SPACE ? atomic_file_write(vfs, dir, name, SLICE_LITERAL("")) : e; /* an empty file needs no block */
}

enum err marker_clear(struct vfs *vfs, const char *dir, const char *name)
{
    char path[VFS_PATH_MAX];
    enum err e;

    vfs_path(path, dir, name);
    e = vfs->unlink(vfs->context, path);
    return e == ERR_NOT_FOUND ? OK : e;
}
