/*
 * destination.c - see destination.h.
 */
#include "tools/snapshot/common/destination.h"

#include "base/folder.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

static enum err refuse_entry(void *context, const char *path, const char *name)
{
    struct stat about;

    (void)context;
    return strcmp(name, "lost+found") == 0 && lstat(path, &about) == 0 && S_ISDIR(about.st_mode) ? OK : ERR_EXISTS;
}

enum err destination_check_empty(const char *folder)
{
    enum err e = folder_list(folder, NULL, refuse_entry);

    return e == ERR_EXISTS ? err_set(e, "%s is not empty: choose a new directory, or move its contents away", folder) : e;
}

static enum err give_entry(void *context, const char *path, const char *name)
{
    const struct stat *owner = context;

    (void)name;
    return lchown(path, owner->st_uid, owner->st_gid) == 0 ? OK : err_set(ERR_IO, "%s: %s", path, strerror(errno));
}

enum err destination_give(const char *folder, struct stat *owner)
{
    return folder_list(folder, owner, give_entry);
}

enum err destination_finish(const char *unfinished)
{
    if (rmdir(unfinished) != 0)
        return err_set(ERR_IO, "cannot remove %s: %s", unfinished, strerror(errno));
    return folder_sync_name(unfinished);
}
