/*
 * import_find.c - which files of Redis an import takes: the ones that were named with --import, else what lies in the data folder.
 *
 * Where appendonly is set it decides, as in Redis. Where it is not, the newer of append-only file and RDB file is taken: a Redis with
 * its defaults writes only the latter. What is left aside is reported (import_folder.c).
 */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/check.h"
#include "base/num.h"
#include "persistence/atomic_file.h"
#include "persistence/vfs.h"
#include "server/conf/config.h"
#include "server/import/import_priv.h"
#include "server/node/node_priv.h"

enum { MANIFEST_BYTES_MAX = 1 << 20 };

static bool is_file(const char *path)
{
    struct stat s;

    return stat(path, &s) == 0 && S_ISREG(s.st_mode);
}

static uint64_t file_bytes(const char *path)
{
    struct stat s;

    return stat(path, &s) == 0 ? (uint64_t)s.st_size : 0;
}

static void file_add(struct import *i, const char *path, bool base)
{
    struct import_file *f;

    i->files = realloc(i->files, (i->count + 1) * sizeof *i->files);
    check(i->files != NULL);
    f = &i->files[i->count++];
    *f = (struct import_file){.path = strdup(path), .bytes = file_bytes(path), .base = base};
    check(f->path != NULL);
    i->total += f->bytes;
}

/* ---- The manifest ---- */

struct manifest_reader {
    bool has_base;
    int64_t seq; /* of the last increment */
};

/* The base comes first, wherever it is named. */
static void base_add(struct import *i, const char *path)
{
    struct import_file base;

    file_add(i, path, true);
    base = i->files[i->count - 1];
    memmove(i->files + 1, i->files, (i->count - 1) * sizeof *i->files);
    i->files[0] = base;
}

static enum err manifest_file(struct import *i, struct manifest_reader *m, const char *path, char type, int64_t seq)
{
    if (!is_file(path))
        return err_set(ERR_CORRUPT, "the file %s is missing", path);
    if (type == 'b') {
        if (m->has_base)
            return err_set(ERR_CORRUPT, "it lists two base files");
        m->has_base = true;
        base_add(i, path);
        return OK;
    }
    if (seq <= m->seq) /* in another order the same commands make other data */
        return err_set(ERR_CORRUPT, "incremental file %lld is listed after incremental file %lld", (long long)seq, (long long)m->seq);
    m->seq = seq;
    file_add(i, path, false);
    return OK;
}

/* A line of the manifest: file NAME seq NUMBER type b|i|h, in any order of the pairs; others are left to later versions. */
static enum err manifest_line(struct import *i, const char *dir, char *line, struct manifest_reader *m)
{
    char **words = NULL, path[VFS_PATH_MAX], type = 0;
    const char *name = NULL;
    int64_t seq = 0;
    size_t count = 0;
    enum err e = OK;

    if (line[0] == '#' || line[0] == 0)
        return OK;
    TRY(config_split(slice_str(line), &words, &count));
    for (size_t w = 0; w + 1 < count; w += 2) {
        if (strcmp(words[w], "file") == 0)
            name = words[w + 1];
        else if (strcmp(words[w], "type") == 0)
            type = words[w + 1][0];
        else if (strcmp(words[w], "seq") == 0 && !num_parse_i64(slice_str(words[w + 1]), &seq))
            seq = 0;
    }
    if (name == NULL || strchr(name, '/') != NULL || seq <= 0 || (type != 'b' && type != 'i' && type != 'h'))
        e = err_set(ERR_CORRUPT, "not a line of a manifest: %s", line);
    if (e == OK && type != 'h') {
        vfs_path(path, dir, name);
        e = manifest_file(i, m, path, type, seq);
    }
    config_words_free(words, count);
    return e;
}

static enum err read_manifest(struct import *i, const char *dir, const char *name)
{
    struct manifest_reader m = {0};
    struct buf text = {0};
    char *line, *rest = NULL;
    enum err e = atomic_file_read(vfs_posix(), dir, name, MANIFEST_BYTES_MAX, &text);

    if (e == OK) {
        buf_append_byte(&text, 0);
        for (line = strtok_r((char *)text.data, "\r\n", &rest); line != NULL && e == OK; line = strtok_r(NULL, "\r\n", &rest))
            e = manifest_line(i, dir, line, &m);
        if (e == OK && i->count == 0)
            e = err_set(ERR_CORRUPT, "it lists no files");
        if (e != OK)
            e = err_context(e, "%s/%s", dir, name);
    }
    buf_free(&text);
    return e;
}

/* ---- In the data folder ---- */

/* What the settings name. Each is "" if it is not there. */
struct found {
    char manifest_dir[VFS_PATH_MAX], manifest[256];
    char log[VFS_PATH_MAX]; /* the single append-only file of Redis up to 6 */
    char dump[VFS_PATH_MAX];
    struct timespec append_time, dump_time;
};

static void later(struct timespec *t, const char *path)
{
    struct stat s;

    if (stat(path, &s) == 0 && S_ISREG(s.st_mode) &&
        (s.st_mtim.tv_sec > t->tv_sec || (s.st_mtim.tv_sec == t->tv_sec && s.st_mtim.tv_nsec > t->tv_nsec)))
        *t = s.st_mtim;
}

/* The time of the last write to any of its files. */
static void append_dir_time(struct found *f)
{
    DIR *dir = opendir(f->manifest_dir);
    const struct dirent *entry;
    char path[VFS_PATH_MAX];

    while (dir != NULL && (entry = readdir(dir)) != NULL) {
        vfs_path(path, f->manifest_dir, entry->d_name);
        later(&f->append_time, path);
    }
    if (dir != NULL)
        closedir(dir);
}

static void look(struct node *n, struct found *f)
{
    struct buf text = {0};
    char path[VFS_PATH_MAX];

    *f = (struct found){0};
    vfs_path(f->manifest_dir, n->dir, config_string(n->config, "appenddirname", &text));
    snprintf(f->manifest, sizeof f->manifest, "%s.manifest", config_string(n->config, "appendfilename", &text));
    vfs_path(path, f->manifest_dir, f->manifest);
    if (is_file(path))
        append_dir_time(f);
    else
        f->manifest[0] = '\0';
    vfs_path(f->log, n->dir, config_string(n->config, "appendfilename", &text));
    if (!is_file(f->log) || file_bytes(f->log) == 0)
        f->log[0] = '\0';
    else if (f->manifest[0] == '\0')
        later(&f->append_time, f->log);
    vfs_path(f->dump, n->dir, config_string(n->config, "dbfilename", &text));
    if (!is_file(f->dump) || file_bytes(f->dump) == 0)
        f->dump[0] = '\0';
    later(&f->dump_time, f->dump);
    buf_free(&text);
}

static bool dump_first(const struct node *n, const struct found *f)
{
    if (config_is_set(n->config, "appendonly"))
        return !config_bool(n->config, "appendonly");
    if (f->dump[0] == '\0' || (f->manifest[0] == '\0' && f->log[0] == '\0'))
        return f->dump[0] != '\0';
    return f->dump_time.tv_sec > f->append_time.tv_sec ||
           (f->dump_time.tv_sec == f->append_time.tv_sec && f->dump_time.tv_nsec > f->append_time.tv_nsec);
}

/* ---- Named on purpose ---- */

/* An append-only folder has one manifest. */
static enum err named_dir(struct import *i, const char *path)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;
    char name[256] = "";
    unsigned count = 0;

    while (dir != NULL && (entry = readdir(dir)) != NULL) {
        size_t size = strlen(entry->d_name);

        if (size > 9 && strcmp(entry->d_name + size - 9, ".manifest") == 0 && count++ == 0)
            snprintf(name, sizeof name, "%s", entry->d_name);
    }
    if (dir != NULL)
        closedir(dir);
    if (count != 1)
        return err_set(ERR_INVALID, "%s: the directory must contain exactly one *.manifest file, but there %s %u. Specify a file instead.",
                       path,
                       count == 1 ? "is" : "are", count);
    return read_manifest(i, path, name);
}

static enum err named(struct import *i, const char *path)
{
    size_t size = strlen(path);
    char dir[VFS_PATH_MAX], *slash;
    struct stat s;

    if (stat(path, &s) != 0)
        return err_set(ERR_IO, "cannot open %s: %s", path, strerror(errno));
    if (S_ISDIR(s.st_mode))
        return named_dir(i, path);
    if (size > 9 && strcmp(path + size - 9, ".manifest") == 0 && size < sizeof dir) {
        strcpy(dir, path);
        slash = strrchr(dir, '/');
        check(slash != NULL); /* it is absolute */
        *slash = '\0';
        return read_manifest(i, dir[0] != '\0' ? dir : "/", slash + 1);
    }
    file_add(i, path, size < 4 || strcmp(path + size - 4, ".aof") != 0);
    return OK;
}

enum err import_find(struct import *i, struct node *n)
{
    struct buf text = {0};
    const char *path = config_string(n->config, "import", &text);
    struct found f;
    enum err e = OK;

    if (path[0] != '\0') {
        e = named(i, path);
        buf_free(&text);
        return e == ERR_NOT_FOUND ? err_set(ERR_IO, "%s", "the manifest is missing") : e;
    }
    buf_free(&text);
    look(n, &f);
    if (!dump_first(n, &f)) {
        if (f.manifest[0] != '\0')
            return read_manifest(i, f.manifest_dir, f.manifest);
        if (f.log[0] != '\0') {
            file_add(i, f.log, false);
            return OK;
        }
    }
    if (f.dump[0] == '\0')
        return ERR_NOT_FOUND;
    file_add(i, f.dump, true);
    return OK;
}
