/*
 * import_folder.c - what of a data folder is Cairn's own, known by its content; the mark of an import; and a word about every dump
 * that is there and not read.
 *
 *   log/    holds a segment (persistence/segment.h)
 *   store/  holds RocksDB's CURRENT
 *
 * Folders of these names without that are somebody else's, or empty: they do not keep an import from happening, and nothing of
 * them is removed.
 */
#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "persistence/atomic_file.h"
#include "persistence/dump_note.h"
#include "persistence/segment.h"
#include "persistence/vfs.h"
#include "server/conf/config.h"
#include "server/import/import.h"
#include "server/import/import_priv.h"
#include "server/node/node_priv.h"

enum { FILES_OPEN = 16, ENTRIES_MAX = 10000, REPORTS_MAX = 8 };

static bool is_there(const char *dir, const char *name)
{
    char path[VFS_PATH_MAX];

    vfs_path(path, dir, name);
    return access(path, F_OK) == 0;
}

typedef bool each_name(void *context, const char *name);

/* Until fn answers false. */
static void each_entry(const char *path, each_name *fn, void *context)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;
    bool more = true;

    for (unsigned i = 0; dir != NULL && more && i < ENTRIES_MAX && (entry = readdir(dir)) != NULL; i++)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            more = fn(context, entry->d_name);
    if (dir != NULL)
        closedir(dir);
}

/* ---- Cairn's own ---- */

static bool is_segment(const char *name)
{
    uint32_t generation;
    lsn_t first;

    return segment_name_parse(name, &generation, &first);
}

static bool note_segment(void *context, const char *name)
{
    *(bool *)context = is_segment(name);
    return !*(bool *)context;
}

bool import_folder_has_data(const char *dir)
{
    char log[VFS_PATH_MAX];
    bool has_segment = false;

    vfs_path(log, dir, "log");
    each_entry(log, note_segment, &has_segment);
    return has_segment || is_there(dir, "store/CURRENT");
}

static int remove_one(const char *path, const struct stat *s, int kind, struct FTW *at)
{
    (void)s;
    (void)kind;
    (void)at;
    return remove(path);
}

static int remove_data_file(const char *path, const struct stat *s, int kind, struct FTW *at)
{
    return fnmatch("*.sst", path, 0) == 0 ? remove_one(path, s, kind, at) : 0;
}

/* The data files go first. If a crash left some of them without CURRENT, the folder would be refused as a damaged store. */
static bool remove_store(const char *path)
{
    return nftw(path, remove_data_file, FILES_OPEN, FTW_PHYS) == 0 && nftw(path, remove_one, FILES_OPEN, FTW_DEPTH | FTW_PHYS) == 0;
}

static bool remove_own(void *context, const char *name)
{
    char path[VFS_PATH_MAX];

    vfs_path(path, context, name);
    if (is_segment(name) || strcmp(name, "history") == 0)
        (void)unlink(path);
    return true;
}

/* Nobody was served from it. */
static enum err drop_data(const char *dir)
{
    char path[VFS_PATH_MAX];

    vfs_path(path, dir, "store");
    if (is_there(path, "CURRENT") && !remove_store(path) && errno != ENOENT)
        return err_set(ERR_IO, "cannot remove %s: %s", path, strerror(errno));
    vfs_path(path, dir, "log");
    each_entry(path, remove_own, path);
    (void)rmdir(path); /* unless something else lies there */
    if (import_folder_has_data(dir))
        return err_set(ERR_IO, "cannot remove what an interrupted import left in %s", dir);
    return OK;
}

/* ---- The mark ---- */

enum err import_mark_remove(struct node *n)
{
    char path[VFS_PATH_MAX];

    vfs_path(path, n->dir, IMPORT_MARK);
    if (unlink(path) != 0 && errno != ENOENT)
        return err_set(ERR_IO, "cannot remove %s: %s", path, strerror(errno));
    return vfs_posix()->sync_dir(vfs_posix()->context, n->dir);
}

enum err import_resume(struct node *n, bool *interrupted)
{
    struct buf text = {0}, named = {0};
    enum err e = atomic_file_read(vfs_posix(), n->dir, IMPORT_MARK, VFS_PATH_MAX, &text);

    *interrupted = e == OK;
    if (e == OK) {
        size_t size = strlen(n->dir);
        const char *path;

        buf_append_byte(&text, 0);
        path = (const char *)text.data;
        log_event(LOG_WARNING, "import: discarding the data of an interrupted import");
        if (path[0] == '/' && strncmp(path, n->dir, size) != 0 && config_string(n->config, "import", &named)[0] == '\0')
            e = err_set(ERR_INVALID, "the import of %s was interrupted: start again with --import, or remove %s/%s to start empty", path,
                        n->dir, IMPORT_MARK);
        else
            e = drop_data(n->dir);
    }
    buf_free(&text);
    buf_free(&named);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- What is not read ---- */

struct aside {
    struct node *node;
    const struct import *import; /* NULL: nothing is taken over */
    const char *why;
    unsigned reports;
};

static bool is_taken(const struct import *i, const char *path)
{
    size_t size = strlen(path);

    for (size_t f = 0; i != NULL && f < i->count; f++)
        if (strncmp(i->files[f].path, path, size) == 0 && (i->files[f].path[size] == '\0' || i->files[f].path[size] == '/'))
            return true;
    return false;
}

static bool note_manifest(void *context, const char *name)
{
    size_t size = strlen(name);

    *(bool *)context = size > 9 && strcmp(name + size - 9, ".manifest") == 0;
    return !*(bool *)context;
}

/* An RDB file, an append-only file, or the folder of one: by name and content. */
static bool is_dump(const char *path, const char *name)
{
    size_t size = strlen(name);
    char magic[5] = {0};
    struct stat s;
    bool found = false;
    FILE *file;

    if (stat(path, &s) != 0 || strncmp(name, "temp-", 5) == 0 || strstr(name, ".kept-") != NULL)
        return false;
    if (S_ISDIR(s.st_mode)) {
        each_entry(path, note_manifest, &found);
        return found;
    }
    if (!S_ISREG(s.st_mode) || s.st_size < 5 || (file = fopen(path, "re")) == NULL)
        return false;
    if (fread(magic, 1, sizeof magic, file) == sizeof magic)
        found = memcmp(magic, "REDIS", 5) == 0 || memcmp(magic, "VALKE", 5) == 0 ||
                (magic[0] == '*' && size > 4 && strcmp(name + size - 4, ".aof") == 0);
    fclose(file);
    return found;
}

static bool report_aside(void *context, const char *name)
{
    struct aside *a = context;
    char path[VFS_PATH_MAX];

    vfs_path(path, a->node->dir, name);
    if (is_taken(a->import, path) || !is_dump(path, name))
        return true;
    log_event(LOG_WARNING, "import: %s is not read: %s. To load it: cairn-server --dir NEW-FOLDER --import %s", path, a->why, path);
    return ++a->reports < REPORTS_MAX;
}

void import_report_aside(struct node *n, const struct import *i)
{
    struct buf text = {0};
    struct aside a = {.node = n, .import = i, .why = "no setting names it"};

    if (config_string(n->config, "import", &text)[0] != '\0')
        a.why = "--import names another one";
    else if (i != NULL)
        a.why = config_is_set(n->config, "appendonly") ? "appendonly chooses another one"
                                                       : "another one is newer, and appendonly is not set";
    else if (config_is_set(n->config, "appendonly") && !config_bool(n->config, "appendonly"))
        a.why = "appendonly no reads the file that dbfilename names";
    each_entry(n->dir, report_aside, &a);
    buf_free(&text);
}

/* ---- The notes: which dumps are known ---- */

typedef void each_dump(struct node *n, const char *name);

/* What the settings name, as names in the folder. */
static void each_named(struct node *n, each_dump *fn)
{
    struct buf text = {0}, file = {0};
    char name[VFS_PATH_MAX];

    fn(n, config_string(n->config, "dbfilename", &text));
    fn(n, config_string(n->config, "appendfilename", &file));
    if (snprintf(name, sizeof name, "%s/%s.manifest", config_string(n->config, "appenddirname", &text),
                 config_string(n->config, "appendfilename", &file)) < (int)sizeof name)
        fn(n, name);
    buf_free(&text);
    buf_free(&file);
}

static void note_found(struct node *n, const char *name)
{
    if (is_there(n->dir, name) && dump_origin(n->dir, name) == DUMP_UNKNOWN && dump_note(n->dir, name, DUMP_FOUND) != OK)
        log_event(LOG_WARNING, "import: cannot record the import: file=%s error=\"%s\"", name, err_text());
}

void import_note(struct node *n, const struct import *i)
{
    struct buf text = {0};
    size_t size = strlen(n->dir);

    if (!dump_notes_exist(n->dir) && dump_note(n->dir, NULL, DUMP_FOUND) != OK)
        log_event(LOG_WARNING, "import: cannot read the record of earlier imports: error=\"%s\"", err_text());
    each_named(n, note_found);
    for (size_t f = 0; i != NULL && f < i->count; f++) {
        const char *path = i->files[f].path;

        if (strncmp(path, n->dir, size) == 0 && path[size] == '/')
            path += size + 1;
        if (dump_note(n->dir, path, DUMP_IMPORTED) != OK)
            log_event(LOG_WARNING, "import: cannot record the import: file=%s error=\"%s\"", path, err_text());
    }
    if (config_string(n->config, "import", &text)[0] != '\0' && dump_note(n->dir, (const char *)text.data, DUMP_IMPORTED) != OK)
        log_event(LOG_WARNING, "import: cannot record the import: error=\"%s\"", err_text());
    buf_free(&text);
}

static void report_unknown(struct node *n, const char *name)
{
    char path[VFS_PATH_MAX];

    vfs_path(path, n->dir, name);
    if (is_there(n->dir, name) && dump_origin(n->dir, name) == DUMP_UNKNOWN)
        log_event(LOG_WARNING, "%s was not written by this server and is not read, because the directory already has data. To load it: "
                               "cairn-server --dir NEW-FOLDER --import %s", path, path);
}

enum err import_not_needed(struct node *n)
{
    struct buf text = {0};
    const char *path = config_string(n->config, "import", &text);
    enum err e = OK;

    if (path[0] != '\0' && !dump_was_imported(n->dir, path))
        e = err_set(ERR_INVALID, "%s has data already, so %s is not imported: choose a new directory with --dir, or start without --import",
                    n->dir, path);
    else if (path[0] != '\0')
        log_event(LOG_NOTICE, "import: %s was imported by an earlier start", path);
    buf_free(&text);
    if (e == OK && !dump_notes_exist(n->dir)) /* of a version that kept none: nobody knows what is whose */
        import_note(n, NULL);
    else if (e == OK)
        each_named(n, report_unknown);
    return e;
}
