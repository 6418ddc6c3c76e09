/*
 * import_find.c - which files of Redis an import takes: the ones that were named with --import, else what lies in the data folder.
 *
 * Where appendonly is set it decides, as in Redis. Where it is not, the newer of append-only file and RDB file is taken: a Redis with
 * its defaults writes only the latter. What is left aside is reported (import_folder.c).
 */
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/folder.h"
#include "base/log.h"
#include "base/num.h"
#include "persistence/atomic_file.h"
#include "persistence/vfs.h"
#include "server/conf/config.h"
#include "server/import/import.h"
#include "server/import/import_priv.h"
#include "server/node/node_priv.h"

enum { MANIFEST_BYTES_MAX = 1 << 20 };

/* *out is all zeros unless the path is a regular file. */
static enum err file_stat(const char *path, struct stat *out)
{
    enum err e = folder_stat(path, out);

    if (e != OK || !S_ISREG(out->st_mode))
        *out = (struct stat){0};
    return e == ERR_NOT_FOUND ? OK : e;
}

static void file_add(struct import *i, const char *path, const struct stat *about, bool base)
{
    struct import_file *f;

    i->files = xrealloc(i->files, (i->count + 1) * sizeof *i->files);
    f = &i->files[i->count++];
    *f = (struct import_file){.path = strdup(path), .bytes = (uint64_t)about->st_size, .base = base};
    check(f->path != NULL);
    i->total += f->bytes;
}

/* ---- The manifest ---- */

struct manifest_reader {
    bool has_base;
    int64_t seq; /* of the last increment */
};

/* The base comes first, wherever it is named. */
static void base_add(struct import *i, const char *path, const struct stat *about)
{
    struct import_file base;

    file_add(i, path, about, true);
    base = i->files[i->count - 1];
    memmove(i->files + 1, i->files, (i->count - 1) * sizeof *i->files);
    i->files[0] = base;
}

static enum err manifest_file(struct import *i, struct manifest_reader *m, const char *path, char type, int64_t seq)
{
    struct stat about;

    TRY(file_stat(path, &about));
    if (!S_ISREG(about.st_mode))
        return err_set(ERR_CORRUPT, "the file %s is missing", path);
    if (type == 'b') {
        if (m->has_base)
            return err_set(ERR_CORRUPT, "it lists two base files");
        m->has_base = true;
        base_add(i, path, &about);
        return OK;
    }
    if (seq <= m->seq) /* in another order the same commands make other data */
        return err_set(ERR_CORRUPT, "incremental file %lld is listed after incremental file %lld", (long long)seq, (long long)m->seq);
    m->seq = seq;
    file_add(i, path, &about, false);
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

/* What the settings name. A file that is not there has the size 0. */
struct found {
    char manifest_dir[VFS_PATH_MAX], manifest[256];
    char log[VFS_PATH_MAX]; /* the single append-only file of Redis up to 6 */
    char dump[VFS_PATH_MAX];
    bool has_manifest;
    struct stat log_file, dump_file;
    struct timespec append_time; /* of the last write to any of the append-only files */
};

static bool is_later(struct timespec a, struct timespec b)
{
    return a.tv_sec > b.tv_sec || (a.tv_sec == b.tv_sec && a.tv_nsec > b.tv_nsec);
}

static enum err note_latest_time(void *context, const char *path, const char *name)
{
    struct timespec *latest = context;
    struct stat about;

    (void)name;
    TRY(file_stat(path, &about));
    if (is_later(about.st_mtim, *latest))
        *latest = about.st_mtim;
    return OK;
}

static enum err look(struct node *n, struct found *f)
{
    struct buf text = {0};

    *f = (struct found){0};
    vfs_path(f->manifest_dir, n->dir, config_string(n->config, "appenddirname", &text));
    snprintf(f->manifest, sizeof f->manifest, "%s.manifest", config_string(n->config, "appendfilename", &text));
    vfs_path(f->log, n->dir, config_string(n->config, "appendfilename", &text));
    vfs_path(f->dump, n->dir, config_string(n->config, "dbfilename", &text));
    buf_free(&text);
    TRY(file_stat(f->dump, &f->dump_file));
    if (config_is_set(n->config, "appendonly") && !config_bool(n->config, "appendonly"))
        return OK; /* the append-only files need not be readable */
    TRY(folder_has(f->manifest_dir, f->manifest, &f->has_manifest));
    if (f->has_manifest)
        return folder_list(f->manifest_dir, &f->append_time, note_latest_time);
    TRY(file_stat(f->log, &f->log_file));
    f->append_time = f->log_file.st_mtim;
    return OK;
}

static bool dump_first(const struct node *n, const struct found *f)
{
    if (config_is_set(n->config, "appendonly"))
        return !config_bool(n->config, "appendonly");
    if (f->dump_file.st_size == 0 || (!f->has_manifest && f->log_file.st_size == 0))
        return f->dump_file.st_size > 0;
    return is_later(f->dump_file.st_mtim, f->append_time);
}

struct manifests {
    char first[256];
    unsigned count;
};

static enum err count_manifest(void *context, const char *path, const char *name)
{
    struct manifests *m = context;

    (void)path;
    if (fnmatch("?*.manifest", name, 0) == 0 && m->count++ == 0)
        snprintf(m->first, sizeof m->first, "%s", name);
    return OK;
}

static enum err find_orphan(void *context, const char *path, const char *name)
{
    struct stat about;

    (void)context;
    if (fnmatch("temp-*", name, 0) == 0 || fnmatch("*.@(base.rdb|base.aof|incr.aof)", name, FNM_EXTMATCH) != 0)
        return OK;
    TRY(file_stat(path, &about));
    return about.st_size > 0 ? ERR_EXISTS : OK;
}

/* Append-only files that have lost their manifest cannot be read. A dump stands in for them only if it is newer. */
static enum err check_orphans(struct node *n, const struct found *f)
{
    struct manifests m = {.count = 0};
    struct timespec latest = {0};
    enum err e;

    if (config_is_set(n->config, "appendonly") && !config_bool(n->config, "appendonly"))
        return OK;
    TRY(folder_list_if_any(f->manifest_dir, &m, count_manifest));
    if (m.count > 0)
        return OK;
    if ((e = folder_list_if_any(f->manifest_dir, NULL, find_orphan)) != ERR_EXISTS)
        return e;
    TRY(folder_list(f->manifest_dir, &latest, note_latest_time));
    if (f->dump_file.st_size == 0 || is_later(latest, f->dump_file.st_mtim))
        return err_set(ERR_CORRUPT, "%s has data files but no manifest: copy it again, or remove it", f->manifest_dir);
    log_event(LOG_WARNING, "import: %s has no manifest, and is not read", f->manifest_dir);
    return OK;
}

/* Nothing can be imported. ERR_NOT_FOUND, unless the dump is what a failed copy has left. */
static enum err check_empty_dump(struct node *n, const struct found *f)
{
    bool appends = config_is_set(n->config, "appendonly") && config_bool(n->config, "appendonly");
    struct stat about;

    if (!S_ISREG(f->dump_file.st_mode) && (lstat(f->dump, &about) != 0 || stat(f->dump, &about) == 0))
        return ERR_NOT_FOUND;
    if (S_ISREG(f->dump_file.st_mode) && !appends) /* Redis refuses it too */
        return err_set(ERR_CORRUPT, "%s is empty: copy it again, or remove it to start empty", f->dump);
    log_event(LOG_WARNING, "import: %s is empty or links to a missing file, so this node starts without data", f->dump);
    return ERR_NOT_FOUND;
}

/* ---- Named on purpose ---- */

/* An append-only folder has one manifest. */
static enum err named_dir(struct import *i, const char *path)
{
    struct manifests m = {.count = 0};

    TRY(folder_list(path, &m, count_manifest));
    if (m.count != 1)
        return err_set(ERR_INVALID, "%s: the directory must contain exactly one *.manifest file, but there are %u. Specify a file instead.",
                       path, m.count);
    return read_manifest(i, path, m.first);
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
    file_add(i, path, &s, size < 4 || strcmp(path + size - 4, ".aof") != 0);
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
    TRY(look(n, &f));
    if (!dump_first(n, &f)) {
        if (f.has_manifest)
            return read_manifest(i, f.manifest_dir, f.manifest);
        if (f.log_file.st_size > 0) {
            file_add(i, f.log, &f.log_file, false);
            return OK;
        }
    }
    TRY(check_orphans(n, &f));
    if (f.dump_file.st_size == 0)
        return check_empty_dump(n, &f);
    file_add(i, f.dump, &f.dump_file, true);
    return OK;
}

/* ---- The kind of file ---- */

/* A base may be an append-only file itself, and an append-only file may begin with an RDB part. */
enum err import_first_is_rdb(const struct import *i, bool *out)
{
    const struct import_file *f = &i->files[0];
    char magic[5] = {0};
    FILE *file = fopen(f->path, "rb");
    bool rdb;

    if (file == NULL)
        return err_set(ERR_IO, "cannot open %s: %s", f->path, strerror(errno));
    rdb = fread(magic, 1, sizeof magic, file) == sizeof magic && (memcmp(magic, "REDIS", 5) == 0 || memcmp(magic, "VALKE", 5) == 0);
    fclose(file);
    if (!rdb && ((i->count == 1 && f->base) || (magic[0] != '\0' && magic[0] != '*' && magic[0] != '#')))
        return err_set(ERR_CORRUPT, "offset 0: neither an RDB file nor an append-only file (*.aof)");
    if (!rdb && fnmatch("*.base.rdb", f->path, 0) == 0) /* an empty one would pass as a file without commands */
        return err_set(ERR_CORRUPT, "offset 0: not an RDB file");
    *out = rdb;
    return OK;
}

enum err import_check_settings(struct config *c, const char *dir)
{
    struct import *i = xcalloc(1, sizeof *i);
    struct buf text = {0};
    const char *path = config_string(c, "import", &text);
    bool has_data = false, rdb;
    enum err e = import_folder_has_data(dir, &has_data);

    i->fd = -1;
    if (e == OK && !has_data && path[0] != '\0')
        e = named(i, path);
    if (e == OK && i->count > 0 && (e = import_first_is_rdb(i, &rdb)) != OK)
        e = err_context(e, "import of %s", i->files[0].path);
    import_free(i);
    buf_free(&text);
    return e;
}
