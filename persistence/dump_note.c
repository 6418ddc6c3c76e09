/*
 * dump_note.c - the notes, one line a file; and the second name of a file that is not ours.
 */
#include "persistence/dump_note.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/folder.h"
#include "persistence/atomic_file.h"

#define NOTES "cairn.dumps"

enum { NOTES_BYTES_MAX = 64 << 10, KEPT_TRIES = 100 };

static const char *const words[] = {"unknown", "found", "imported", "written"};

static enum err notes_read(const char *dir, struct buf *out)
{
    enum err e = atomic_file_read(vfs_posix(), dir, NOTES, NOTES_BYTES_MAX, out);

    buf_append_byte(out, 0);
    out->size--;
    return e;
}

bool dump_notes_exist(const char *dir)
{
    struct buf text = {0};
    bool exist = notes_read(dir, &text) == OK;

    buf_free(&text);
    return exist;
}

static bool file_stat(const char *dir, const char *name, struct stat *out)
{
    char path[VFS_PATH_MAX];

    if (name[0] != '/')
        vfs_path(path, dir, name);
    return stat(name[0] == '/' ? name : path, out) == 0;
}

/* Archives may keep whole seconds only. */
static bool same_time(const struct stat *now, int64_t seconds, long nanoseconds)
{
    return now->st_mtim.tv_sec == seconds && (now->st_mtim.tv_nsec == nanoseconds || now->st_mtim.tv_nsec == 0);
}

/* The note that a line is, if it is one of this name. */
static enum dump_origin line_origin(const char *line, size_t size, const char *name, const struct stat *now)
{
    char word[16];
    uint64_t bytes;
    int64_t seconds;
    long nanoseconds;
    int at = 0;

    if (sscanf(line, "%15s %" SCNu64 " %" SCNd64 ".%ld %n", word, &bytes, &seconds, &nanoseconds, &at) != 4 || at <= 0 ||
        (size_t)at + strlen(name) != size || memcmp(line + at, name, strlen(name)) != 0)
        return DUMP_UNKNOWN;
    if (now != NULL && ((uint64_t)now->st_size != bytes || !same_time(now, seconds, nanoseconds)))
        return DUMP_UNKNOWN;
    for (int i = DUMP_FOUND; i <= DUMP_WRITTEN; i++)
        if (strcmp(word, words[i]) == 0)
            return (enum dump_origin)i;
    return DUMP_UNKNOWN;
}

enum dump_origin dump_origin(const char *dir, const char *name)
{
    enum dump_origin found = DUMP_UNKNOWN;
    struct buf text = {0};
    struct stat now;

    if (file_stat(dir, name, &now) && notes_read(dir, &text) == OK)
        for (const char *line = (const char *)text.data, *end; (end = strchr(line, '\n')) != NULL; line = end + 1)
            if ((found = line_origin(line, (size_t)(end - line), name, &now)) != DUMP_UNKNOWN)
                break;
    buf_free(&text);
    return found;
}

/* Whether a file of this name was imported, whatever has become of it. */
static bool has_import_note(const char *dir, const char *name)
{
    bool found = false;
    struct buf text = {0};

    if (notes_read(dir, &text) == OK)
        for (const char *line = (const char *)text.data, *end; (end = strchr(line, '\n')) != NULL && !found; line = end + 1)
            found = line_origin(line, (size_t)(end - line), name, NULL) == DUMP_IMPORTED;
    buf_free(&text);
    return found;
}

bool dump_was_imported(const char *dir, const char *name)
{
    struct stat now;

    return dump_origin(dir, name) == DUMP_IMPORTED || (!file_stat(dir, name, &now) && has_import_note(dir, name));
}

bool dump_changed_since_import(const char *dir, const char *name)
{
    return has_import_note(dir, name) && !dump_was_imported(dir, name);
}

enum err dump_note(const char *dir, const char *name, enum dump_origin origin)
{
    struct buf text = {0}, out = {0};
    struct stat now;
    enum err e = notes_read(dir, &text);

    if (e == OK)
        for (const char *line = (const char *)text.data, *end; (end = strchr(line, '\n')) != NULL; line = end + 1)
            if (name == NULL || line_origin(line, (size_t)(end - line), name, NULL) == DUMP_UNKNOWN)
                buf_append(&out, line, (size_t)(end - line) + 1);
    if (name != NULL && strchr(name, '\n') == NULL && file_stat(dir, name, &now) && out.size < NOTES_BYTES_MAX - VFS_PATH_MAX)
        buf_append_format(&out, "%s %" PRIu64 " %" PRId64 ".%09ld %s\n", words[origin], (uint64_t)now.st_size,
                          (int64_t)now.st_mtim.tv_sec, now.st_mtim.tv_nsec, name);
    if (e == OK || e == ERR_NOT_FOUND)
        e = atomic_file_write(vfs_posix(), dir, NOTES, buf_slice(&out));
    buf_free(&text);
    buf_free(&out);
    return e;
}

enum err dump_keep(const char *dir, const char *name, char kept[VFS_PATH_MAX])
{
    char path[VFS_PATH_MAX], stamp[32];
    time_t seconds = time(NULL);
    struct stat now;
    struct tm parts;

    vfs_path(path, dir, name);
    TRY(folder_stat(path, &now));
    if (!S_ISREG(now.st_mode) || now.st_size == 0 || dump_origin(dir, name) == DUMP_WRITTEN)
        return ERR_NOT_FOUND;
    strftime(stamp, sizeof stamp, "%Y%m%d-%H%M%S", localtime_r(&seconds, &parts));
    for (int i = 1; i <= KEPT_TRIES; i++) {
        int size = i == 1 ? snprintf(kept, VFS_PATH_MAX, "%s.kept-%s", path, stamp)
                          : snprintf(kept, VFS_PATH_MAX, "%s.kept-%s-%d", path, stamp, i);

        if (size >= VFS_PATH_MAX)
            return err_set(ERR_INVALID, "the file's name is too long");
        if (link(path, kept) == 0)
            return OK;
        if (errno == EEXIST)
            continue;
        /* A file system without links: for a moment there is no file under the old name. */
        if ((errno == EPERM || errno == EOPNOTSUPP || errno == EMLINK) && access(kept, F_OK) != 0 && rename(path, kept) == 0)
            return OK;
        break;
    }
    return err_set(ERR_IO, "cannot keep %s, which this server did not write: %s", path, strerror(errno));
}
