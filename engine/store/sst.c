/*
 * sst.c - sorted files written outside the memtable, and their ingest.
 *
 * Hazard: an ingested file that overlaps a memtable makes RocksDB flush that first, blocking; with the option off the
 * ingest is refused instead, and the caller flushes (gated by its log) or falls back to a batch.
 */
#include "engine/store/store_priv.h"

#include "base/alloc.h"
#include "engine/store/rocksdb/file_system_rocksdb.h"
#include "engine/store/rocksdb/files_rocksdb.h"

#include <dirent.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct sst {
    rocksdb_sstfilewriter_t *writer;
    char *path;
    bool finished;
};

static enum err open_with(rocksdb_sstfilewriter_t *take_writer, const char *path, struct sst **out)
{
    struct sst *w = xcalloc(1, sizeof *w);
    char *error = NULL;
    enum err e;

    w->path = strdup(path);
    w->writer = take_writer;
    rocksdb_sstfilewriter_open(w->writer, path, &error);
    if ((e = store_error(error, "create a sorted file")) != OK) {
        sst_free(w);
        return e;
    }
    *out = w;
    return OK;
}

/* Compaction and the samples of eviction read such a file soon, so it stays in the page cache. */
enum err sst_open(struct store *s, const char *path, struct sst **out)
{
    return open_with(files_rocksdb_sst_writer(s->sst_options), path, out);
}

enum err sst_open_lasting(struct store *s, const char *path, struct sst **out)
{
    return open_with(rocksdb_sstfilewriter_create(s->env_options, s->options), path, out);
}

enum err sst_put(struct sst *w, struct slice key, struct slice value)
{
    char *error = NULL;

    rocksdb_sstfilewriter_put(w->writer, (const char *)key.data, key.size, (const char *)value.data, value.size, &error);
    return store_error(error, "write a sorted file");
}

enum err sst_delete(struct sst *w, struct slice key)
{
    char *error = NULL;

    rocksdb_sstfilewriter_delete(w->writer, (const char *)key.data, key.size, &error);
    return store_error(error, "write a sorted file");
}

enum err sst_finish(struct sst *w, uint64_t *bytes)
{
    char *error = NULL;

    rocksdb_sstfilewriter_finish(w->writer, &error);
    TRY(store_error(error, "finish a sorted file"));
    rocksdb_sstfilewriter_file_size(w->writer, bytes);
    w->finished = true;
    return OK;
}

void sst_free(struct sst *w)
{
    if (w == NULL)
        return;
    rocksdb_sstfilewriter_destroy(w->writer);
    if (!w->finished)
        unlink(w->path);
    free(w->path);
    free(w);
}

enum err store_ingest(struct store *s, struct family *f, const char *path)
{
    return store_ingest_all(s, f, &path, 1);
}

enum err store_ingest_all(struct store *s, struct family *f, const char *const *paths, size_t count)
{
    char *error = NULL;

    file_system_begin_intake(paths[0]);
    rocksdb_ingest_external_file_cf(s->db, f->handle, paths, count, s->ingest, &error);
    file_system_end_intake();
    if (error == NULL)
        return OK;
    if (texts_has_cause(error, CAUSE_NEEDS_FLUSH)) {
        rocksdb_free(error);
        return ERR_AGAIN;
    }
    return store_error(error, "ingest");
}

enum err store_flush_family(struct store *s, struct family *f)
{
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    char *error = NULL;

    files_rocksdb_flush_at_once(options);
    rocksdb_flush_cf(s->db, options, f->handle, &error);
    rocksdb_flushoptions_destroy(options);
    return store_error(error, "flush");
}

void sst_remove_unused(const char *folder)
{
    DIR *dir = opendir(folder);

    if (dir == NULL)
        return;
    for (struct dirent *entry = readdir(dir); entry != NULL; entry = readdir(dir))
        if (fnmatch("drain-*.sst", entry->d_name, 0) == 0)
            (void)unlinkat(dirfd(dir), entry->d_name, 0);
    closedir(dir);
}
