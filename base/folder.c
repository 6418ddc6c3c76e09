/*
 * folder.c - see folder.h.
 */
#include "base/folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

enum { ERROR_TEXT_BYTES = 512 };

static enum err failed(const char *what, const char *path)
{
    enum err e = errno == ENOENT ? ERR_NOT_FOUND : errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : ERR_IO;

    return err_set(e, "%s %s: %s", what, path, strerror(errno));
}

static enum err join(const char *folder, const char *name, char out[PATH_MAX])
{
    return snprintf(out, PATH_MAX, "%s/%s", folder, name) < PATH_MAX ? OK : err_set(ERR_IO, "a path is too long: %s/%s", folder, name);
}

/* ---- Looking ---- */

enum err folder_stat(const char *path, struct stat *out)
{
    if (stat(path, out) == 0)
        return OK;
    if (errno == ENOTDIR)
        errno = ENOENT;
    return failed("cannot access", path);
}

enum err folder_has(const char *folder, const char *name, bool *out)
{
    char path[PATH_MAX];
    struct stat about;
    enum err e;

    TRY(join(folder, name, path));
    e = folder_stat(path, &about);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    *out = e == OK;
    return OK;
}

static enum err list_open(DIR *dir, const char *folder, void *context, folder_entry *each)
{
    const struct dirent *entry;
    char path[PATH_MAX];

    for (errno = 0; (entry = readdir(dir)) != NULL; errno = 0) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        TRY(join(folder, entry->d_name, path));
        TRY(each(context, path, entry->d_name));
    }
    return errno == 0 ? OK : failed("cannot list", folder);
}

enum err folder_list(const char *folder, void *context, folder_entry *each)
{
    DIR *dir = opendir(folder);
    enum err e;

    if (dir == NULL)
        return failed("cannot list", folder);
    e = list_open(dir, folder, context, each);
    closedir(dir);
    return e;
}

enum err folder_list_if_any(const char *path, void *context, folder_entry *each)
{
    struct stat about;
    enum err e = folder_stat(path, &about);

    if (e != OK)
        return e == ERR_NOT_FOUND ? OK : e;
    return S_ISDIR(about.st_mode) ? folder_list(path, context, each) : OK;
}

struct file_walk {
    size_t prefix_size;
    enum folder_links links;
    void *context;
    folder_file *each;
};

/* A cycle of links ends with ELOOP. */
static enum err walk_entry(void *context, const char *path, const char *name)
{
    const struct file_walk *walk = context;
    struct stat about;
    enum err e = OK;

    if (strcmp(name, "lost+found") == 0) /* only root may read it */
        return OK;
    if (lstat(path, &about) != 0)
        return errno == ENOENT ? OK : failed("cannot access", path);
    if (S_ISLNK(about.st_mode) && stat(path, &about) != 0 && (errno != ENOENT || walk->links == FOLDER_REFUSE_BROKEN_LINKS))
        return err_set(ERR_IO, "cannot follow the link %s: %s", path, strerror(errno));
    if (S_ISDIR(about.st_mode))
        e = folder_list(path, context, walk_entry);
    else if (S_ISREG(about.st_mode))
        walk->each(walk->context, path + walk->prefix_size, (uint64_t)about.st_size);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err folder_list_files(const char *folder, const char *inside, enum folder_links links, void *context, folder_file *each)
{
    char path[PATH_MAX];

    TRY(join(folder, inside, path));
    return walk_entry(&(struct file_walk){strlen(folder) + 1, links, context, each}, path, inside);
}

/* ---- Creating ---- */

/* Some network file systems cannot sync a folder, and answer EINVAL. */
static enum err sync_and_close(int fd, const char *path, bool is_folder)
{
    enum err e = fd >= 0 && (fsync(fd) == 0 || (is_folder && errno == EINVAL)) ? OK : failed("cannot sync", path);

    if (fd >= 0)
        close(fd);
    return e;
}

enum err folder_sync_name(const char *path)
{
    char copy[PATH_MAX];
    const char *parent;
    int fd;

    (void)snprintf(copy, sizeof copy, "%s", path);
    parent = dirname(copy);
    fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0 || errno != EACCES)
        return sync_and_close(fd, parent, true);
    sync(); /* a folder that may be written but not read cannot be synced by itself */
    return OK;
}

enum err folder_try_lock(const char *path, int *fd)
{
    int opened = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (opened < 0)
        return failed("cannot open", path);
    if (flock(opened, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        close(opened);
        return err_set(ERR_AGAIN, "another process uses the directory %s", path);
    }
    *fd = opened;
    return OK;
}

enum err folder_make(const char *path, mode_t mode)
{
    if (mkdir(path, mode) == 0)
        return folder_sync_name(path);
    return errno == EEXIST ? OK : failed("cannot make directory", path);
}

static enum err sync_entry(void *context, const char *path, const char *name)
{
    struct stat about;

    (void)name;
    TRY(folder_stat(path, &about));
    if (S_ISDIR(about.st_mode))
        TRY(folder_list(path, context, sync_entry));
    return sync_and_close(open(path, O_RDONLY | O_CLOEXEC), path, S_ISDIR(about.st_mode));
}

enum err folder_sync_all(const char *folder)
{
    return sync_entry(NULL, folder, NULL);
}

/* ---- Removing ---- */

struct removal {
    folder_is_own *is_own; /* NULL: every entry */
    bool complete;
};

static enum err remove_entry(void *context, const char *path, const char *name)
{
    struct removal *r = context;
    struct stat about;

    if ((r->is_own == NULL || r->is_own(path, name)) && unlink(path) != 0 && errno != ENOENT)
        r->complete &= lstat(path, &about) == 0 && S_ISDIR(about.st_mode) && folder_remove(path);
    return OK;
}

static bool remove_entries(const char *folder, folder_is_own *is_own)
{
    struct removal r = {.is_own = is_own, .complete = true};
    char text[ERROR_TEXT_BYTES];
    enum err e;

    (void)snprintf(text, sizeof text, "%s", err_text());
    e = folder_list(folder, &r, remove_entry);
    (void)err_set(e, "%s", text);
    return r.complete && (e == OK || e == ERR_NOT_FOUND);
}

bool folder_empty(const char *folder)
{
    return remove_entries(folder, NULL);
}

bool folder_remove_own(const char *folder, folder_is_own *is_own)
{
    bool complete = remove_entries(folder, is_own);

    (void)rmdir(folder);
    return complete;
}

bool folder_remove(const char *folder)
{
    (void)folder_empty(folder);
    return rmdir(folder) == 0 || errno == ENOENT;
}
