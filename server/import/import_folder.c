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
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/folder.h"
#include "base/log.h"
#include "engine/store/files.h"
#include "persistence/atomic_file.h"
#include "persistence/dump_note.h"
#include "persistence/segment.h"
#include "persistence/vfs.h"
#include "server/conf/config.h"
#include "server/import/import.h"
#include "server/import/import_priv.h"
#include "server/node/node_priv.h"

enum { ENTRIES_MAX = 10000, REPORTS_MAX = 8 };

/* For notes and warnings only, because an error counts as no. */
static bool is_there(const char *dir, const char *name)
{
    char path[VFS_PATH_MAX];

    vfs_path(path, dir, name);
    return access(path, F_OK) == 0;
}

/* ---- Cairn's own ---- */

static bool is_log_file(const char *name)
{
    uint32_t generation;
    lsn_t first;

    return segment_name_parse(name, &generation, &first) || strcmp(name, "history") == 0;
}

static enum err find_log_file(void *context, const char *path, const char *name)
{
    (void)context;
    (void)path;
    return is_log_file(name) ? ERR_EXISTS : OK;
}

enum err import_folder_has_data(const char *dir, bool *out)
{
    char log[VFS_PATH_MAX];
    struct stat about;
    enum err e;

    vfs_path(log, dir, "log");
    if ((e = folder_stat(log, &about)) == OK && S_ISDIR(about.st_mode))
        e = folder_list(log, NULL, find_log_file);
    if (e == OK || e == ERR_NOT_FOUND)
        return folder_has(dir, "store/" STORE_CURRENT_FILE, out);
    if (e != ERR_EXISTS)
        return e;
    *out = true;
    return OK;
}

static enum err remove_file(const char *path)
{
    return unlink(path) == 0 || errno == ENOENT ? OK : err_set(ERR_IO, "cannot remove %s: %s", path, strerror(errno));
}

static enum err remove_store_file(void *context, const char *path, const char *name)
{
    struct stat about;

    (void)context;
    TRY(folder_stat(path, &about));
    return strcmp(name, STORE_CURRENT_FILE) == 0 || S_ISDIR(about.st_mode) ? OK : remove_file(path);
}

static enum err remove_log_file(void *context, const char *path, const char *name)
{
    (void)context;
    return is_log_file(name) ? remove_file(path) : OK;
}

/* CURRENT goes last, so that the next start recognises what a crash leaves. The folder stays: it may be a mount point or a link. */
static enum err drop_store(const char *dir)
{
    char store[VFS_PATH_MAX], current[VFS_PATH_MAX];
    bool is_own;

    vfs_path(store, dir, "store");
    vfs_path(current, store, STORE_CURRENT_FILE);
    TRY(folder_has(store, STORE_CURRENT_FILE, &is_own));
    if (!is_own)
        return OK;
    TRY(folder_list(store, NULL, remove_store_file));
    TRY(folder_sync_name(current));
    TRY(remove_file(current));
    return folder_sync_name(current);
}

/* Nobody was served from it. */
static enum err drop_data(const char *dir)
{
    char log[VFS_PATH_MAX];
    enum err e;

    TRY(drop_store(dir));
    vfs_path(log, dir, "log");
    if ((e = folder_list(log, NULL, remove_log_file)) != OK)
        return e == ERR_NOT_FOUND ? OK : e;
    return vfs_posix()->sync_dir(vfs_posix()->context, log);
}

static enum err find_file(void *context, const char *path, const char *name)
{
    (void)context;
    (void)path;
    return strcmp(name, "lost+found") == 0 ? OK : ERR_EXISTS;
}

bool import_store_is_empty(const char *dir)
{
    char store[VFS_PATH_MAX];
    enum err e;

    vfs_path(store, dir, "store");
    e = folder_list(store, NULL, find_file);
    return e == OK || e == ERR_NOT_FOUND;
}

/* The mark lets the next start finish the work after a crash. */
void import_undo_first_start(struct node *n)
{
    if (atomic_file_write(vfs_posix(), n->dir, IMPORT_MARK, (struct slice){0}) != OK || drop_data(n->dir) != OK ||
        import_mark_remove(n) != OK)
        log_event(LOG_WARNING, "import: cannot remove the empty database of this failed start: error=\"%s\"", err_text());
}

/* ---- The mark ---- */

enum err import_mark_remove(struct node *n)
{
    char path[VFS_PATH_MAX];

    vfs_path(path, n->dir, IMPORT_MARK);
    TRY(remove_file(path));
    return vfs_posix()->sync_dir(vfs_posix()->context, n->dir);
}

static bool is_inside(const char *dir, const char *path)
{
    size_t size = strlen(dir);

    return strncmp(path, dir, size) == 0 && path[size] == '/';
}

enum err import_resume(struct node *n, bool *interrupted)
{
    struct buf text = {0}, named = {0};
    enum err e = atomic_file_read(vfs_posix(), n->dir, IMPORT_MARK, VFS_PATH_MAX, &text);

    *interrupted = e == OK;
    if (e == OK) {
        const char *path;

        buf_append_byte(&text, 0);
        path = (const char *)text.data;
        log_event(LOG_WARNING, "import: discarding the data of an interrupted import");
        e = drop_data(n->dir); /* also before a refusal, whose advice is to remove the mark */
        if (e == OK && path[0] == '/' && !is_inside(n->dir, path) && config_string(n->config, "import", &named)[0] == '\0')
            e = err_set(ERR_INVALID, "the import of %s was interrupted: start again with --import, or remove %s/%s to start empty", path,
                        n->dir, IMPORT_MARK);
    }
    buf_free(&text);
    buf_free(&named);
    return e == ERR_NOT_FOUND && !*interrupted ? OK : e;
}

/* ---- What is not read ---- */

struct aside {
    const struct import *import; /* NULL: nothing is taken over */
    const char *why;
    unsigned entries, reports;
};

static bool is_taken(const struct import *i, const char *path)
{
    size_t size = strlen(path);

    for (size_t f = 0; i != NULL && f < i->count; f++)
        if (strncmp(i->files[f].path, path, size) == 0 && (i->files[f].path[size] == '\0' || i->files[f].path[size] == '/'))
            return true;
    return false;
}

static enum err find_manifest(void *seen, const char *path, const char *name)
{
    (void)path;
    if (fnmatch("?*.manifest", name, 0) == 0)
        return ERR_EXISTS;
    return ++*(unsigned *)seen < ENTRIES_MAX ? OK : ERR_CLOSED;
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
    if (S_ISDIR(s.st_mode))
        return folder_list(path, &(unsigned){0}, find_manifest) == ERR_EXISTS;
    if (!S_ISREG(s.st_mode) || s.st_size < 5 || (file = fopen(path, "re")) == NULL)
        return false;
    if (fread(magic, 1, sizeof magic, file) == sizeof magic)
        found = memcmp(magic, "REDIS", 5) == 0 || memcmp(magic, "VALKE", 5) == 0 ||
                (magic[0] == '*' && size > 4 && strcmp(name + size - 4, ".aof") == 0);
    fclose(file);
    return found;
}

static enum err report_aside(void *context, const char *path, const char *name)
{
    struct aside *a = context;

    if (is_taken(a->import, path) || !is_dump(path, name))
        return ++a->entries < ENTRIES_MAX ? OK : ERR_CLOSED;
    log_event(LOG_WARNING, "import: %s is not read: %s. To load it: cairn-server --dir NEW-FOLDER --import %s", path, a->why, path);
    return ++a->reports < REPORTS_MAX ? OK : ERR_CLOSED;
}

void import_report_aside(struct node *n, const struct import *i)
{
    struct buf text = {0};
    struct aside a = {.import = i, .why = "no setting names it"};

    if (config_string(n->config, "import", &text)[0] != '\0')
        a.why = "--import names another one";
    else if (i != NULL)
        a.why = config_is_set(n->config, "appendonly") ? "appendonly chooses another one"
                                                       : "another one is newer, and appendonly is not set";
    else if (config_is_set(n->config, "appendonly") && !config_bool(n->config, "appendonly"))
        a.why = "appendonly no reads the file that dbfilename names";
    if (folder_list(n->dir, &a, report_aside) == ERR_IO)
        log_event(LOG_WARNING, "import: %s", err_text());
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

/* The name under which the dump notes record a file. */
static const char *noted_name(const struct node *n, const char *path)
{
    return is_inside(n->dir, path) ? path + strlen(n->dir) + 1 : path;
}

void import_note_leftover(struct node *n, const char *path)
{
    enum dump_origin origin = dump_origin(n->dir, noted_name(n, path));

    n->imports_leftover = origin == DUMP_WRITTEN || origin == DUMP_IMPORTED;
    if (n->imports_leftover)
        log_event(LOG_WARNING, "import: this directory has had data before, and %s may be older than that", path);
}

void import_note(struct node *n, const struct import *i)
{
    struct buf text = {0};

    if (!dump_notes_exist(n->dir) && dump_note(n->dir, NULL, DUMP_FOUND) != OK)
        log_event(LOG_WARNING, "import: cannot read the record of earlier imports: error=\"%s\"", err_text());
    each_named(n, note_found);
    for (size_t f = 0; i != NULL && f < i->count; f++) {
        const char *path = noted_name(n, i->files[f].path);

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

static enum err find_changed(void *node, const char *path, const char *name)
{
    const struct node *n = node;

    (void)name;
    return dump_changed_since_import(n->dir, noted_name(n, path)) ? ERR_EXISTS : OK;
}

/* The path names an append-only directory or its manifest. Neither changes when commands are appended to one of the files. */
static bool has_changed_files(struct node *n, const char *path)
{
    char dir[VFS_PATH_MAX];
    enum err e;

    snprintf(dir, sizeof dir, "%s", path);
    if (fnmatch("*/?*.manifest", dir, 0) == 0)
        *strrchr(dir, '/') = '\0';
    e = folder_list_if_any(dir, n, find_changed);
    if (e != OK && e != ERR_EXISTS) /* a node that has its data must not depend on the old source */
        log_event(LOG_WARNING, "import: cannot tell whether %s has changed: error=\"%s\"", dir, err_text());
    return e == ERR_EXISTS;
}

static void report_changed_files(struct node *n)
{
    struct buf name = {0};
    char dir[VFS_PATH_MAX];

    vfs_path(dir, n->dir, config_string(n->config, "appenddirname", &name));
    buf_free(&name);
    if (has_changed_files(n, dir))
        log_event(LOG_WARNING, "%s has changed since it was imported, and is not read again. To load it: "
                               "cairn-server --dir NEW-FOLDER --import %s", dir, dir);
}

enum err import_not_needed(struct node *n)
{
    struct buf text = {0};
    const char *path = config_string(n->config, "import", &text);
    enum err e = OK;

    if (path[0] != '\0' && (!dump_was_imported(n->dir, path) || has_changed_files(n, path)))
        e = err_set(ERR_INVALID, "%s has data already, so %s is not imported: choose a new directory with --dir, or start without --import",
                    n->dir, path);
    else if (path[0] != '\0')
        log_event(LOG_NOTICE, "import: %s was imported by an earlier start", path);
    else
        report_changed_files(n);
    buf_free(&text);
    if (e == OK && !dump_notes_exist(n->dir)) /* of a version that kept none: nobody knows what is whose */
        import_note(n, NULL);
    else if (e == OK)
        each_named(n, report_unknown);
    return e;
}
