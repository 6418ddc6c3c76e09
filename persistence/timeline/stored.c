/*
 * stored.c - reads through a vfs, so a folder and a bucket are the same here. It takes no lock.
 */
#include "persistence/timeline/stored.h"

#include "base/alloc.h"
#include "base/hash.h"
#include "persistence/atomic_file.h"
#include "persistence/encrypted/encrypted_file.h"

#include <stdio.h>
#include <stdlib.h>

enum { SMALL_BYTES_MAX = 16 << 10 };

enum err stored_decrypt(struct stored r, const char *name, struct slice bytes, struct buf *out)
{
    struct encrypted_run *run;
    enum err e;

    if (r.key == NULL) {
        buf_append_slice(out, bytes);
        return OK;
    }
    run = encrypted_begin(r.key, name, DECRYPT);
    e = encrypted_add(run, bytes, out);
    if (e == OK)
        e = encrypted_end(run, out);
    encrypted_free(run);
    return e;
}

enum err stored_read_small(struct stored r, const struct manifest_node *n, const char *path, struct buf *out)
{
    const struct manifest_file *f = NULL;
    char name[VFS_PATH_MAX];
    struct buf bytes = {0};
    enum err e = ERR_NOT_FOUND;

    for (size_t i = 0; i < n->count && f == NULL; i++)
        if (strcmp(n->files[i].path, path) == 0)
            f = &n->files[i];
    if (f != NULL) {
        snprintf(name, sizeof name, STORED_FILE_FORMAT, f->id, f->id, f->sum);
        e = atomic_file_read(r.bare, r.path, name, SMALL_BYTES_MAX, &bytes);
    }
    if (e == ERR_NOT_FOUND)
        e = err_set(f != NULL ? ERR_CORRUPT : ERR_NOT_FOUND, "the repository lacks the file %s of %s", path, n->address);
    else if (e == OK && hash_sum(buf_slice(&bytes)) != f->sum)
        e = err_set(ERR_CORRUPT, "the file %s of %s (%s) is damaged", path, n->address, f->id);
    else if (e == OK)
        e = stored_decrypt(r, f->id, buf_slice(&bytes), out);
    buf_free(&bytes);
    return e;
}

enum err stored_read_settings(struct stored r, const struct manifest_node *n, struct settings *out)
{
    struct buf text = {0};
    enum err e = stored_read_small(r, n, SETTINGS_PATH, &text);

    *out = e == OK ? settings_parse(buf_slice(&text)) : (struct settings){.known = false};
    buf_free(&text);
    return e == ERR_NOT_FOUND ? OK : e;
}

static void add_name(void *context, const char *name)
{
    struct stored_names *n = context;

    if (!manifest_name_valid(name) || strstr(name, ".tmp") != NULL)
        return;
    ALLOC_GROW_BY_COUNT(n->names, n->count);
    memcpy(n->names[n->count++], name, strlen(name) + 1);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(a, b);
}

enum err stored_names(struct stored r, struct stored_names *out)
{
    struct stored_names n = {.count = 0};
    char path[VFS_PATH_MAX];

    vfs_path(path, r.path, "snapshots");
    TRY(r.vfs->list(r.vfs->context, path, add_name, &n));
    if (n.count > 0)
        qsort(n.names, n.count, sizeof *n.names, by_name);
    *out = n;
    return OK;
}

void stored_names_free(struct stored_names *n)
{
    free(n->names);
    *n = (struct stored_names){.count = 0};
}

enum err stored_load(struct stored r, const char *name, struct manifest *out)
{
    char path[VFS_PATH_MAX];
    struct buf text = {0};
    enum err e;

    if (!manifest_name_valid(name))
        return err_set(ERR_NOT_FOUND, "%s is not a valid backup name", name);
    vfs_path(path, r.path, "snapshots");
    e = atomic_file_read(r.vfs, path, name, MANIFEST_BYTES_MAX, &text);
    if (e == ERR_NOT_FOUND)
        return err_set(e, "%s holds no backup %s (cairn-snapshot list %s)", r.path, name, r.path);
    if (e == OK)
        e = manifest_parse(buf_slice(&text), out);
    if (e == OK && strcmp(out->name, name) != 0) {
        manifest_free(out);
        e = err_set(ERR_CORRUPT, "it was renamed");
    }
    buf_free(&text);
    return e == OK ? OK : err_context(e, "%s/%s", path, name);
}
