/*
 * repository.c - the mark and the key, files by id, manifests by name: what is the same on every medium.
 */
#include "tools/snapshot/repository/repository_priv.h"

#include "base/alloc.h"
#include "persistence/atomic_file.h"
#include "persistence/encrypted/encrypted_vfs.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

const char *repository_key_file;
struct s3_options repository_s3;

enum { FILE_NAME_BYTES = MANIFEST_ID_BYTES + 1 + 16 };

bool repository_is_plain_folder(const struct repository *r)
{
    return r->medium == &medium_folder && !r->encrypted;
}

const char *repository_path(const struct repository *r)
{
    return r->path;
}

const struct key *repository_key(const struct repository *r)
{
    return r->encrypted ? &r->key : NULL;
}

struct vfs *repository_vfs(const struct repository *r)
{
    return r->vfs;
}

struct slice repository_mark(const struct repository *r)
{
    return buf_slice(&r->mark);
}

uint64_t repository_file_bytes(const struct repository *r, uint64_t bytes)
{
    return r->encrypted ? encrypted_size(bytes) : bytes;
}

struct stored repository_stored(const struct repository *r)
{
    return (struct stored){.path = r->path, .vfs = r->vfs, .bare = r->bare, .key = repository_key(r)};
}

static enum err repository_full(const char *path)
{
    return err_set(ERR_NO_SPACE, "%s: the disk is full: free some space, then run the command again", path);
}

enum err repository_failed(const char *path)
{
    if (errno == ENOSPC || errno == EDQUOT)
        return repository_full(path);
    return err_set(errno == ENOENT ? ERR_NOT_FOUND : ERR_IO, "%s: %s", path, strerror(errno));
}

static void inside(const struct repository *r, const char *name, char out[VFS_PATH_MAX])
{
    vfs_path(out, r->path, name);
}

/* ---- Opening ---- */

static enum err make(struct repository *r)
{
    TRY(r->medium->make(r));
    return atomic_file_write(r->bare, r->path, REPOSITORY_MARK, buf_slice(&r->mark));
}

enum err repository_mark_read(struct repository *r)
{
    enum err e = atomic_file_read(r->bare, r->path, REPOSITORY_MARK, REPOSITORY_MARK_BYTES_MAX, &r->mark);

    return e == ERR_NOT_FOUND ? err_set(e, "%s: no repository is there (it has no file " REPOSITORY_MARK ")", r->path) : e;
}

/* The key of a new repository may be a new one, too. */
static enum err key_find(struct repository *r, bool fresh)
{
    enum err e;

    if (repository_key_file == NULL)
        return OK;
    e = key_load(repository_key_file, &r->key);
    if (e == ERR_NOT_FOUND && fresh) {
        e = key_make(repository_key_file, &r->key);
        if (e == OK)
            printf("created a key: %s. Keep a copy of it elsewhere: without it nothing can be restored\n", repository_key_file);
    }
    r->encrypted = e == OK;
    return e;
}

static enum err open_with_key(struct repository *r, enum repository_use use)
{
    enum err e = r->medium->mark_read(r);
    bool fresh = e == ERR_NOT_FOUND && use == REPOSITORY_ADD;

    if (e != OK && !fresh)
        return e;
    TRY(key_find(r, fresh));
    if (r->encrypted)
        r->vfs = encrypted_vfs_new(r->bare, &r->key);
    if (!fresh)
        return mark_check(r->path, buf_slice(&r->mark), repository_key(r));
    mark_format(repository_key(r), &r->mark);
    return make(r);
}

static enum err open_sealed(struct repository *r, enum repository_use use, struct slice mark)
{
    char id[KEY_ID_CHARS + 1];
    enum err e = r->medium->mark_read(r);
    bool fresh = e == ERR_NOT_FOUND && use == REPOSITORY_ADD && mark.size > 0;

    if (e != OK && !fresh)
        return e;
    if (fresh)
        buf_append_slice(&r->mark, mark);
    TRY(mark_parse(r->path, buf_slice(&r->mark), id));
    if (mark.size > 0 && !slice_equal(mark, buf_slice(&r->mark)))
        return err_set(ERR_INVALID, "%s is not a copy of that repository: only one of them is encrypted, or they have different keys",
                       r->path);
    TRY(key_find(r, false));
    if (r->encrypted) {
        TRY(mark_check(r->path, buf_slice(&r->mark), &r->key));
        r->vfs = encrypted_vfs_new(r->bare, &r->key);
    }
    return fresh ? make(r) : OK;
}

/* ---- Files ---- */

static int by_id(const void *a, const void *b)
{
    return strcmp(((const struct repository_file *)a)->id, ((const struct repository_file *)b)->id);
}

/* "<id>.<sum>" */
static bool name_parse(const char *name, struct repository_file *out)
{
    struct repository_file f = {.sum = 0};

    if (strlen(name) != FILE_NAME_BYTES || name[MANIFEST_ID_BYTES] != '.' ||
        strspn(name + MANIFEST_ID_BYTES + 1, "0123456789abcdef") != FILE_NAME_BYTES - MANIFEST_ID_BYTES - 1)
        return false;
    memcpy(f.id, name, MANIFEST_ID_BYTES);
    f.sum = strtoull(name + MANIFEST_ID_BYTES + 1, NULL, 16);
    *out = f;
    return manifest_id_valid(f.id);
}

/* "<2>/<id>.<sum>" */
static bool path_parse(const char *name, struct repository_file *out)
{
    return strlen(name) == 3 + FILE_NAME_BYTES && name[2] == '/' && strncmp(name, name + 3, 2) == 0 && name_parse(name + 3, out);
}

bool repository_file_parse(const char *name, struct repository_file *out)
{
    return strncmp(name, "files/", 6) == 0 && path_parse(name + 6, out);
}

void repository_index(void *repository, const char *name, uint64_t bytes)
{
    struct repository *r = repository;
    struct repository_file f;

    if (!path_parse(name, &f))
        return;
    f.bytes = bytes;
    ALLOC_GROW_BY_COUNT(r->files, r->count);
    r->files[r->count++] = f;
}

static enum err index_files(struct repository *r)
{
    TRY(r->medium->index(r));
    if (r->count > 0)
        qsort(r->files, r->count, sizeof *r->files, by_id);
    return OK;
}

const struct repository_file *repository_files(const struct repository *r, size_t *count)
{
    *count = r->count;
    return r->files;
}

const struct repository_file *repository_find(const struct repository *r, const char *id)
{
    struct repository_file key = {.sum = 0};

    if (r->count == 0 || !manifest_id_valid(id))
        return NULL;
    memcpy(key.id, id, sizeof key.id);
    return bsearch(&key, r->files, r->count, sizeof *r->files, by_id);
}

const struct repository_file *repository_find_listed(const struct repository *r, const struct manifest_file *listed)
{
    const struct repository_file *f = repository_find(r, listed->id);

    if (f == NULL)
        return NULL;
    while (f > r->files && strcmp(f[-1].id, listed->id) == 0)
        f--;
    for (; f < r->files + r->count && strcmp(f->id, listed->id) == 0; f++)
        if (f->sum == listed->sum)
            return f;
    return NULL;
}

bool repository_locate(const struct repository *r, const struct manifest_file *listed, struct repository_file *out)
{
    const struct repository_file *known = repository_find_listed(r, listed);
    int fd;

    if (known != NULL) {
        *out = *known;
        return true;
    }
    *out = (struct repository_file){.sum = listed->sum, .bytes = repository_file_bytes(r, listed->bytes)};
    memcpy(out->id, listed->id, sizeof out->id);
    if (repository_file_open(r, out, &fd) != OK)
        return false;
    close(fd);
    return true;
}

const char *repository_file_name(const struct repository_file *f, char out[REPOSITORY_NAME_MAX])
{
    snprintf(out, REPOSITORY_NAME_MAX, STORED_FILE_FORMAT, f->id, f->id, f->sum);
    return out;
}

void repository_file_path(const struct repository *r, const struct repository_file *f, char out[VFS_PATH_MAX])
{
    char name[REPOSITORY_NAME_MAX];

    inside(r, repository_file_name(f, name), out);
}

enum err repository_sizes(const struct repository *r, const char *folder, repository_size *each, void *context)
{
    return r->medium->sizes(r, folder + strlen(r->path) + 1, each, context);
}

enum err repository_file_open(const struct repository *r, const struct repository_file *f, int *fd)
{
    char name[REPOSITORY_NAME_MAX];

    return r->medium->read(r, repository_file_name(f, name), fd);
}

enum err repository_draft_begin(struct repository *r, struct repository_draft *out)
{
    return r->medium->draft(r, out);
}

enum err repository_draft_keep(struct repository *r, const struct repository_draft *d, const char *name)
{
    return r->medium->keep(r, d, name);
}

void repository_draft_end(const struct repository_draft *d)
{
    close(d->fd);
    if (d->lasts)
        (void)unlink(d->path); /* unless it was kept */
}

enum err repository_file_remove(struct repository *r, const struct repository_file *f)
{
    char path[VFS_PATH_MAX];
    enum err e;

    TRY(r->medium->still_locked(r));
    repository_file_path(r, f, path);
    e = r->bare->unlink(r->bare->context, path);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- Manifests ---- */

enum err repository_save(struct repository *r, const struct manifest *m)
{
    char path[VFS_PATH_MAX], file[VFS_PATH_MAX];
    struct buf text = {0};
    enum err e;
    int other;

    TRY(r->medium->still_locked(r));
    inside(r, "snapshots", path);
    vfs_path(file, path, m->name);
    e = r->bare->open(r->bare->context, file, VFS_READ, &other);
    if (e == OK) {
        r->bare->close(r->bare->context, other);
        return err_set(ERR_EXISTS, "%s: another backup has that name: run it again", file);
    }
    manifest_format(m, &text);
    if (e == ERR_NOT_FOUND)
        e = atomic_file_write(r->vfs, path, m->name, buf_slice(&text));
    buf_free(&text);
    return e == ERR_NO_SPACE ? repository_full(path) : e;
}

enum err repository_remove(struct repository *r, const char *name)
{
    char path[VFS_PATH_MAX], file[VFS_PATH_MAX];

    TRY(r->medium->still_locked(r));
    inside(r, "snapshots", path);
    vfs_path(file, path, name);
    TRY(r->bare->unlink(r->bare->context, file));
    return r->bare->sync_dir(r->bare->context, path);
}

/* ---- Life ---- */

static enum err open_as(const char *path, enum repository_use use, const struct slice *sealed, struct repository **out)
{
    struct repository *r = xcalloc(1, sizeof *r);
    enum err e = OK;

    r->lock = -1;
    r->use = use;
    r->medium = s3_is_url(path) ? &medium_bucket : &medium_folder;
    if ((size_t)snprintf(r->path, sizeof r->path, "%s", path) >= sizeof r->path - 256)
        e = err_set(ERR_INVALID, "the path is too long");
    if (e == OK)
        e = r->medium->open(r);
    r->vfs = r->bare;
    if (e == OK)
        e = sealed != NULL ? open_sealed(r, use, *sealed) : open_with_key(r, use);
    if (e == OK)
        e = r->medium->lock(r);
    if (e == OK)
        e = index_files(r);
    if (e != OK) {
        repository_close(r);
        return e;
    }
    *out = r;
    return OK;
}

enum err repository_open(const char *path, enum repository_use use, struct repository **out)
{
    return open_as(path, use, NULL, out);
}

enum err repository_open_sealed(const char *path, enum repository_use use, struct slice mark, struct repository **out)
{
    if (s3_is_url(path))
        return err_set(ERR_INVALID, "%s: either the source or the destination must be a local directory", path);
    return open_as(path, use, &mark, out);
}

void repository_close(struct repository *r)
{
    if (r == NULL)
        return;
    if (r->vfs != r->bare)
        encrypted_vfs_free(r->vfs);
    r->medium->close(r);
    buf_free(&r->mark);
    free(r->files);
    free(r);
}
