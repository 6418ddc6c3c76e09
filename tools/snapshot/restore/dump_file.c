/*
 * dump_file.c - links the file into an empty data directory, where the server imports it, and reads the list of what it left out.
 */
#include "tools/snapshot/restore/dump_file.h"

#include "base/folder.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { DATABASES = 16384 };

/* Gives it the name that a server looks for at its first start. */
static enum err link_into(const char *path, const char *dir)
{
    char real[VFS_PATH_MAX], to[VFS_PATH_MAX], magic[5] = "";
    struct stat s;
    bool is_rdb;
    FILE *f;

    if (realpath(path, real) == NULL || stat(real, &s) != 0)
        return repository_failed(path);
    if (!S_ISDIR(s.st_mode) && !S_ISREG(s.st_mode))
        return err_set(ERR_INVALID, "%s is neither a regular file nor a directory", path);
    if (S_ISREG(s.st_mode) && fnmatch("*.aof", path, 0) != 0) { /* an append-only file may be empty, or begin like an RDB file */
        if (s.st_size == 0)
            return err_set(ERR_INVALID, "%s is empty", path);
        f = fopen(real, "re");
        if (f == NULL)
            return repository_failed(path);
        if (fread(magic, sizeof magic, 1, f) != 1)
            magic[0] = '\0';
        fclose(f);
    }
    is_rdb = memcmp(magic, "REDIS", sizeof magic) == 0 || memcmp(magic, "VALKE", sizeof magic) == 0;
    vfs_path(to, dir, S_ISDIR(s.st_mode) ? "appendonlydir" : is_rdb ? "dump.rdb" : "appendonly.aof");
    return symlink(real, to) == 0 ? OK : repository_failed(to);
}

/* A directory without a manifest would look like a dump without keys. */
static enum err check_manifest(const char *path, const char *dir)
{
    char manifest[VFS_PATH_MAX];
    struct stat s;

    vfs_path(manifest, dir, "appendonlydir/appendonly.aof.manifest");
    TRY(folder_stat(path, &s));
    if (S_ISDIR(s.st_mode) && access(manifest, R_OK) != 0)
        return err_set(ERR_INVALID, "%s has no readable appendonly.aof.manifest. Name an append-only directory, or a file", path);
    return OK;
}

static enum err read_left_out(const char *dir, struct findings *f)
{
    char path[VFS_PATH_MAX], *line = NULL;
    size_t capacity = 0;
    FILE *list;
    enum err e;

    vfs_path(path, dir, "import-unknown.txt");
    list = fopen(path, "re");
    if (list == NULL)
        return errno == ENOENT ? OK : repository_failed(path);
    while (getline(&line, &capacity, list) > 0)
        findings_add(f, FINDING_KEY, "%.*s", (int)strcspn(line, "\n"), line);
    e = ferror(list) ? repository_failed(path) : OK;
    free(line);
    fclose(list);
    return e;
}

enum err dump_file_open(struct dump_file *d, const char *path, const char *program, struct findings *f)
{
    const struct helper_options o = {.program = program, .dir = d->dir, .databases = DATABASES, .skips_unknown = true};
    enum err e;

    d->server = NULL;
    TRY(helper_folder(NULL, d->dir));
    e = link_into(path, d->dir);
    if (e == OK)
        e = check_manifest(path, d->dir);
    if (e == OK)
        e = helper_start(&o, &d->server);
    if (e == OK)
        e = read_left_out(d->dir, f);
    if (e == OK && helper_has_logged(d->server, "import: skipped the truncated end"))
        fprintf(stderr, "warning: %s ends within a command or transaction, which is left out. Check that it was copied whole\n", path);
    if (e == OK && helper_has_logged(d->server, "import_assumes_"))
        fprintf(stderr,
                "warning: the JSON or filter commands in %s were applied with default settings. If the server had other bf-* or cf-* "
                "settings, or another JSON module than Redis 8, import an RDB file instead\n",
                path);
    if (e != OK)
        dump_file_close(d);
    return e;
}

void dump_file_close(struct dump_file *d)
{
    helper_stop(d->server);
    folder_remove(d->dir);
}
