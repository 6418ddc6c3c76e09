/*
 * archive_place.c - the repository's mark is read again for every round, because a disk may be unmounted or a directive changed.
 */
#include "server/snapshot/archive_place.h"

#include "persistence/archive.h"
#include "persistence/atomic_file.h"
#include "persistence/encrypted/encrypted_vfs.h"
#include "persistence/s3/s3_vfs.h"

void archive_place_init(struct archive_place *p, atomic_bool *cancelled)
{
    *p = (struct archive_place){.vfs = vfs_posix(), .medium = vfs_posix(), .cancelled = cancelled, .changed = true};
}

static void key_use(struct archive_place *p, const struct key *key)
{
    if (strcmp(p->key.id, key != NULL ? key->id : "") == 0)
        return;
    if (p->vfs != p->medium)
        encrypted_vfs_free(p->vfs);
    p->key = key != NULL ? *key : (struct key){.id = ""};
    p->vfs = key != NULL ? encrypted_vfs_new(p->medium, &p->key) : p->medium;
    p->changed = true;
}

void archive_place_fini(struct archive_place *p)
{
    key_use(p, NULL);
    if (p->medium != vfs_posix())
        s3_vfs_close(p->medium);
    archive_place_init(p, p->cancelled);
}

/* Nothing goes in clear into a repository that is encrypted. */
static enum err key_find(struct archive_place *p, const char *path, struct slice mark, const char *key_file)
{
    bool named = key_file[0] != '\0';
    struct key key;
    enum err e;

    if (named)
        TRY(key_load(key_file, &key));
    e = mark_check(path, mark, named ? &key : NULL);
    if (e == OK)
        key_use(p, named ? &key : NULL);
    return e == OK ? OK : err_context(e, "archive-key-file");
}

static enum err medium_use(struct archive_place *p, const char *path)
{
    char dir[VFS_PATH_MAX];

    vfs_path(dir, path, ARCHIVE_FOLDER);
    if (strcmp(dir, p->dir) == 0)
        return OK;
    archive_place_fini(p);
    if (s3_is_url(path))
        TRY(s3_vfs_open(&(struct s3_options){.url = path, .cancelled = p->cancelled, .warns_in_log = true}, &p->medium));
    p->vfs = p->medium;
    memcpy(p->dir, dir, sizeof p->dir);
    return OK;
}

enum err archive_place_find(struct archive_place *p, const char *path, const char *key_file)
{
    struct buf mark = {0};
    enum err e;

    if (strlen(path) >= VFS_PATH_MAX - 256)
        return err_set(ERR_INVALID, "archive-repository: the path is too long");
    TRY(medium_use(p, path));
    e = atomic_file_read(p->medium, path, REPOSITORY_MARK, REPOSITORY_MARK_BYTES_MAX, &mark);
    if (e == ERR_NOT_FOUND) /* a disk that is not mounted must not become a folder on this one */
        e = err_set(e, "%s is not a repository: create it with cairn-snapshot backup", path);
    if (e == OK)
        e = key_find(p, path, buf_slice(&mark), key_file);
    buf_free(&mark);
    return e;
}

struct stored archive_place_stored(const struct archive_place *p, const char *path)
{
    return (struct stored){.path = path, .vfs = p->vfs, .bare = p->medium, .key = p->vfs != p->medium ? &p->key : NULL};
}
