/*
 * level0.c - the files of level 0 are merged when reads have paid for it.
 *
 * Each write of changed objects leaves a file there that may hold any key, and a look-up asks the filters of all of them. RocksDB merges
 * them when there are many: after a load reads would pay for ever. Here they are merged when look-ups and seeks have lost as much time in
 * them since the last merge as merging takes, so that both together cost at most twice what the best moment would have cost.
 */
#include "engine/store/rocksdb/files_rocksdb.h"
#include "engine/store/store_priv.h"

enum {
    ASKED_NS = 200,    /* one filter, which is not in the processor's cache */
    SOUGHT_NS = 10000, /* one block that a seek reads */
    MERGED_NS = 10,    /* one byte */
    COMPRESSED = 3,    /* the assumed compression ratio of level 1 */
    ASKED_MIN = 10000, /* below it nothing is looked at */
    FILES_MIN = 3,     /* as many as reads would ask afterwards */
};

/* What merging would read; 0: there is nothing to merge. */
static uint64_t merge_bytes(struct store *s, const struct family *f)
{
    rocksdb_column_family_metadata_t *metadata = rocksdb_get_column_family_metadata_cf(s->db, f->handle);
    uint64_t bytes = 0;

    for (size_t level = 0; level < 2 && level < rocksdb_column_family_metadata_get_level_count(metadata); level++) {
        rocksdb_level_metadata_t *l = rocksdb_column_family_metadata_get_level_metadata(metadata, level);
        bool few = level == 0 && rocksdb_level_metadata_get_file_count(l) < FILES_MIN;

        bytes += rocksdb_level_metadata_get_size(l) * (level == 0 ? 1 : COMPRESSED);
        rocksdb_level_metadata_destroy(l);
        if (few) {
            bytes = 0;
            break;
        }
    }
    rocksdb_column_family_metadata_destroy(metadata);
    return bytes;
}

/* Estimates the time that all reads so far have lost in level 0. A seek has no filter, and reads a block of every file. */
static uint64_t asked_ns(const struct store *s)
{
    struct files_rocksdb_counts c;

    files_rocksdb_counts(s->options, &c);
    return c.filters_in_vain * ASKED_NS + c.seeks * FILES_MIN * SOUGHT_NS;
}

bool store_merge_pays(struct store *s)
{
    uint64_t bytes = 0, lost_ns = asked_ns(s) - s->asked_ns;

    if (lost_ns / ASKED_NS < ASKED_MIN)
        return false;
    pthread_mutex_lock(&s->lock); /* as in store_property */
    for (unsigned uid = 0; uid < atomic_load(&s->families_end); uid++) {
        const struct family *f = atomic_load(&s->families[uid]);

        bytes += f != NULL ? merge_bytes(s, f) : 0;
    }
    pthread_mutex_unlock(&s->lock);
    return bytes > 0 && lost_ns >= bytes * MERGED_NS;
}

enum err store_merge(struct store *s)
{
    enum err e = OK;

    for (unsigned uid = 0; uid < atomic_load(&s->families_end) && e == OK; uid++) {
        struct family *f = family_use(s, uid);
        uint64_t bytes;

        if (f == NULL)
            continue;
        bytes = merge_bytes(s, f);
        if (bytes > 0 && compaction_check_room(s, bytes) != OK) /* slower reads are no failure */
            err_clear();
        else if (bytes > 0)
            e = store_error(files_rocksdb_merge(s->db, f->handle), "merge");
        family_unuse(f);
    }
    s->asked_ns = asked_ns(s);
    return e;
}
