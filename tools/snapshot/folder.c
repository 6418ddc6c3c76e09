/*
 * folder.c - walks through folders, never through links.
 */
#include "tools/snapshot/folder.h"

#include "persistence/vfs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

typedef enum err folder_each(const void *context, const char *path);

/* Calls each for what is in the folder, until one fails. */
static enum err walk(const char *path, folder_each *each, const void *context)
{
    DIR *folder = opendir(path);
    struct dirent *entry;
    enum err e = OK;

    if (folder == NULL)
        return errno == ENOENT ? OK : err_set(ERR_IO, "%s: %s", path, strerror(errno));
    while (e == OK && (entry = readdir(folder)) != NULL) {
        char inside[VFS_PATH_MAX];

        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
            snprintf(inside, sizeof inside, "%s/%s", path, entry->d_name) < (int)sizeof inside)
            e = each(context, inside);
    }
    closedir(folder);
    return e;
}

static enum err any(const void *context, const char *path)
{
    struct stat about;

    (void)context;
    return strcmp(strrchr(path, '/'), "/lost+found") == 0 && lstat(path, &about) == 0 && S_ISDIR(about.st_mode) ? OK : ERR_EXISTS;
}

bool folder_is_empty(const char *path)
{
    return walk(path, any, NULL) == OK;
}

static enum err remove_one(const void *context, const char *path)
{
    (void)context;
    if (unlink(path) != 0)
        folder_remove(path);
    return OK;
}

void folder_empty(const char *path)
{
    (void)walk(path, remove_one, NULL);
}

void folder_remove(const char *path)
{
    folder_empty(path);
    (void)rmdir(path);
}

static enum err sync_one(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    enum err e = fd >= 0 && fsync(fd) == 0 ? OK : err_set(errno == ENOSPC ? ERR_NO_SPACE : ERR_IO, "%s: %s", path, strerror(errno));

    if (fd >= 0)
        close(fd);
    return e;
}

static enum err sync_all(const void *context, const char *path)
{
    DIR *folder = opendir(path);

    (void)context;
    if (folder == NULL)
        return sync_one(path);
    closedir(folder);
    return folder_sync(path);
}

enum err folder_sync(const char *path)
{
    TRY(walk(path, sync_all, NULL));
    return sync_one(path);
}

static enum err give_one(const void *owner, const char *path)
{
    const struct stat *s = owner;

    return lchown(path, s->st_uid, s->st_gid) == 0 ? OK : err_set(ERR_IO, "%s: %s", path, strerror(errno));
}

enum err folder_give(const char *path, const struct stat *owner)
{
    return walk(path, give_one, owner);
}
