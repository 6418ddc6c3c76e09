/*
 * image.c - listing and linking what a crash would leave.
 *
 * RocksDB appends to its list of files (the manifest) and never changes what is there, so the part that was there at the moment of the
 * list, with the sorted files that it names, is a database. A file that names the manifest goes with it.
 */
#include "engine/store/image.h"

#include "base/alloc.h"
#include "base/check.h"
#include "engine/store/rocksdb/files_rocksdb.h"
#include "engine/store/rocksdb/manifest.h"
#include "engine/store/store_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { BLOCK_COPY_BYTES = 1 << 20 };

void store_image_free(struct store_image *image)
{
    free(image->names);
    *image = (struct store_image){0};
}

/* ---- Listing ---- */

static void take_name(void *context, const char *name)
{
    struct store_image *image = context;

    check(strlen(name) < STORE_FILE_NAME_BYTES);
    if (store_file_is_manifest(name))
        snprintf(image->manifest, sizeof image->manifest, "%s", name);
    if (!store_file_is_sorted(name)) /* CURRENT is written anew; files of options are not kept */
        return;
    ALLOC_GROW_BY_COUNT(image->names, image->count);
    snprintf(image->names[image->count++], STORE_FILE_NAME_BYTES, "%s", name);
}

enum err store_image_list(struct store *s, struct store_image *out)
{
    struct store_image image = {0};
    enum err e = store_error(files_rocksdb_live(s->db, take_name, &image, &image.manifest_bytes), "list live files");

    if (e == OK && image.manifest[0] == '\0')
        e = err_set(ERR_IO, "RocksDB lists no manifest");
    if (e == OK && image.manifest_bytes == 0) /* RocksDB reports this size from a failed change until the next good one */
        e = err_set(ERR_IO, "the last change of the database's manifest has failed: see the file LOG in %s", s->path);
    if (e != OK) {
        store_image_free(&image);
        return e;
    }
    *out = image;
    return OK;
}

static void identity_add(void *context, const char *text)
{
    buf_append_str(context, text);
}

enum err store_identity(struct store *s, struct buf *out)
{
    return store_error(files_rocksdb_identity(s->db, identity_add, out), "identity of the store");
}

/* ---- Linking ---- */

static enum err failed(const char *path)
{
    return err_set(errno == ENOSPC ? ERR_NO_SPACE : ERR_IO, "%s: %s", path, strerror(errno));
}

static enum err copy_part(int from, int to, uint64_t size, const char *path)
{
    uint8_t *block = xmalloc(BLOCK_COPY_BYTES);
    enum err e = OK;

    /* A short write sets no errno. The write of the remaining bytes then tells whether the disk is full. */
    for (uint64_t at = 0; at < size && e == OK;) {
        ssize_t got = pread(from, block, size - at < BLOCK_COPY_BYTES ? size - at : BLOCK_COPY_BYTES, (off_t)at), written;

        if (got == 0)
            e = err_set(ERR_IO, "%s: the file was truncated while it was being read", path);
        else if (got < 0 || (written = write(to, block, (size_t)got)) < 0)
            e = failed(path);
        else
            at += (uint64_t)written;
    }
    free(block);
    return e;
}

static enum err copy_manifest(struct store *s, const struct store_image *image, const char *dir)
{
    char from[STORE_PATH_BYTES], to[STORE_PATH_BYTES];
    int in, out;
    enum err e;

    snprintf(from, sizeof from, "%s/%s", s->path, image->manifest);
    snprintf(to, sizeof to, "%s/%s", dir, image->manifest);
    if ((in = open(from, O_RDONLY | O_CLOEXEC)) < 0)
        return failed(from);
    out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    e = out < 0 ? failed(to) : copy_part(in, out, image->manifest_bytes, to);
    close(in);
    if (out >= 0)
        close(out);
    return e;
}

enum err store_image_link(struct store *s, const struct store_image *image, const char *dir)
{
    char to[STORE_PATH_BYTES];

    for (size_t i = 0; i < image->count; i++) {
        snprintf(to, sizeof to, "%s/%s", dir, image->names[i]);
        TRY(store_file_link(s, image->names[i], to));
    }
    TRY(copy_manifest(s, image, dir));
    return manifest_make_current(dir, image->manifest);
}
