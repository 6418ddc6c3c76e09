/*
 * files.c - keeping, listing, linking and importing the files of families.
 *
 * Hazards (RocksDB 7.8): an import opens every file as if it had no sequence number of its own, so files that an ingest
 * has written one into are refused (defaults_rocksdb_ingest); the bounds of a file are read from its rows, so range
 * deletions beyond them would be lost (store_files.ranges).
 */
#include "engine/store/files.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "engine/store/rocksdb/files_rocksdb.h"
#include "engine/store/store_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { COPY_BLOCK_BYTES = 1 << 20, TIDY_PAUSE_MS_MIN = 2000, TIDY_PAUSE_MS_MAX = 1 << 20 };

void store_files_free(struct store_files *list)
{
    free(list->files);
    *list = (struct store_files){0};
}

void store_files_path(char out[STORE_PATH_BYTES], const char *dir, size_t number)
{
    snprintf(out, STORE_PATH_BYTES, "%s/%zu.sst", dir, number);
}

bool store_files_is_numbered(const char *path, const char *name)
{
    (void)path;
    return strcmp(name + strspn(name, "0123456789"), ".sst") == 0;
}

void store_files_keep(struct store *s)
{
    char *error = NULL;

    rocksdb_disable_file_deletions(s->db, &error);
    check(error == NULL);
}

enum err store_files_release(struct store *s)
{
    return store_error(files_rocksdb_delete_again(s->db), "delete files again");
}

/*
 * RocksDB finds the output of an interrupted compaction only when it searches the whole directory. It does that every six hours, and
 * whenever deletions are enabled again. It spares the files that are newer than the start of any running job, so the search is repeated
 * while jobs run.
 */
void store_files_tidy(struct store *s)
{
    msec_t now_ms = clock_steady_ms();
    bool has_jobs;

    if (s->orphans.pause_ms != TIDY_PAUSE_MS_MIN && atomic_exchange(&s->orphans.possible, false)) {
        s->orphans.pause_ms = TIDY_PAUSE_MS_MIN;
        s->orphans.due_ms = now_ms + TIDY_PAUSE_MS_MIN;
    }
    if (s->orphans.due_ms == 0 || now_ms < s->orphans.due_ms || store_fatal_error(s) != OK)
        return;
    has_jobs = store_property(s, "rocksdb.num-running-compactions") + store_property(s, "rocksdb.num-running-flushes") > 0;
    store_files_keep(s);
    (void)!store_files_release(s);
    s->orphans.pause_ms *= 2;
    s->orphans.due_ms = has_jobs && s->orphans.pause_ms <= TIDY_PAUSE_MS_MAX ? now_ms + s->orphans.pause_ms : 0;
}

/* ---- Listing ---- */

static void list_add(void *context, const struct files_rocksdb *file)
{
    struct store_files *list = context;
    struct store_file *out;

    list->files = xrealloc(list->files, (list->count + 1) * sizeof *list->files);
    check(strlen(file->name) < STORE_FILE_NAME_BYTES);
    out = &list->files[list->count++];
    *out = (struct store_file){.level = (unsigned)file->level,
                               .bytes = file->bytes,
                               .smallest_seqno = file->smallest_seqno,
                               .largest_seqno = file->largest_seqno};
    memcpy(out->name, file->name, strlen(file->name));
}

enum err store_files_list(struct store *s, struct family *f, struct store_files *out)
{
    struct store_files list = {0};
    enum err e = store_error(files_rocksdb_list(s->db, f->handle, list_add, &list, &list.ranges), "list files");

    if (e != OK) {
        store_files_free(&list);
        return e;
    }
    *out = list;
    return OK;
}

/* ---- Linking ---- */

/* Between file systems, and on some network and overlay ones, the kernel does not copy by itself. */
static enum err copy_by_hand(int from, int to, const char *path)
{
    uint8_t *block = xmalloc(COPY_BLOCK_BYTES);
    ssize_t got = 1, put = 0;

    while (got != 0 && put >= 0) {
        got = read(from, block, COPY_BLOCK_BYTES);
        if (got < 0 && errno != EINTR)
            break;
        for (ssize_t at = 0; at < got && put >= 0; at += put)
            while ((put = write(to, block + at, (size_t)(got - at))) < 0 && errno == EINTR)
                continue;
    }
    free(block);
    return got == 0 ? OK : err_set(errno == ENOSPC ? ERR_NO_SPACE : ERR_IO, "%s: %s", path, strerror(errno));
}

static enum err copy_bytes(int from, int to, const char *path)
{
    struct stat s;

    for (off_t copied = 0;;) {
        ssize_t n = copy_file_range(from, NULL, to, NULL, 64 << 20, 0);

        copied += n > 0 ? n : 0;
        /* Some file systems answer 0 although there is more. */
        if (n == 0 && (fstat(from, &s) != 0 || copied >= s.st_size))
            return OK;
        if (n == 0 || (n < 0 && errno != EINTR && errno != ENOSPC && errno != EIO && errno != EDQUOT))
            return copy_by_hand(from, to, path); /* both files stand where the kernel stopped */
        if (n < 0 && errno != EINTR)
            return err_set(errno == ENOSPC ? ERR_NO_SPACE : ERR_IO, "%s: %s", path, strerror(errno));
    }
}

enum err store_file_copy(const char *from, const char *to)
{
    int in = open(from, O_RDONLY | O_CLOEXEC), out = open(to, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    enum err e = in < 0 || out < 0 ? err_set(ERR_IO, "%s: %s", in < 0 ? from : to, strerror(errno)) : OK;

    if (e == OK)
        e = copy_bytes(in, out, to);
    if (in >= 0)
        close(in);
    if (out >= 0)
        close(out);
    return e;
}

enum err store_file_link(struct store *s, const char *name, const char *to)
{
    char from[STORE_PATH_BYTES];

    snprintf(from, sizeof from, "%s/%s", s->path, name);
    if (link(from, to) == 0)
        return OK;
    if (errno != EXDEV && errno != EPERM && errno != EMLINK && errno != EOPNOTSUPP && errno != ENOSYS)
        return err_set(ERR_IO, "link %s to %s: %s", from, to, strerror(errno));
    return store_file_copy(from, to);
}

enum err store_files_link(struct store *s, const struct store_files *list, const char *dir, size_t first)
{
    char to[STORE_PATH_BYTES];

    for (size_t i = 0; i < list->count; i++) {
        store_files_path(to, dir, first + i);
        TRY(store_file_link(s, list->files[i].name, to));
    }
    return OK;
}

/* ---- Importing ---- */

static enum err import(struct store *s, const struct store_files_import *how, struct family **old)
{
    const struct store_files *list = how->list;
    struct files_rocksdb *files = xcalloc(list->count, sizeof *files);
    char(*names)[STORE_FILE_NAME_BYTES] = calloc(list->count, sizeof *names);
    rocksdb_column_family_handle_t *handle = NULL;
    char name[FAMILY_NAME_BYTES], *error;
    enum err e;

    check(names != NULL && list->count > 0);
    for (size_t i = 0; i < list->count; i++) {
        snprintf(names[i], sizeof names[i], "%zu.sst", how->first + i);
        files[i] = (struct files_rocksdb){.name = names[i],
                                          .level = (int)list->files[i].level,
                                          .bytes = list->files[i].bytes,
                                          .smallest_seqno = list->files[i].smallest_seqno,
                                          .largest_seqno = list->files[i].largest_seqno};
    }
    snprintf(name, sizeof name, "u%u.%lu", how->uid, (unsigned long)how->born);
    error = files_rocksdb_import(s->db, family_options(s, how->uid), name, how->dir, files, list->count, &handle);
    e = family_creation_error(s, name, error, "import files");
    free(files);
    free(names);
    if (e == OK)
        *old = family_put(s, handle, how->uid, how->born);
    return e;
}

enum err store_files_import(struct store *s, const struct store_files_import *how, struct family **old)
{
    if (!files_rocksdb_has_epochs() && file_order_list_needs_epochs(how->list))
        return err_set(ERR_INVALID, "only RocksDB 7.10 or later can read these files in the right order");
    return import(s, how, old);
}
