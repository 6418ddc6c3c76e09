/*
 * metadata.c - indexes and filters share their memory with the block cache.
 *
 * Whole ones stay in memory as long as their file exists, so they grow with the data. Partitioned ones come and go with the block cache,
 * and cost a read two more look-ups. New files get whole ones until those take most of the share, and partitioned ones from then on.
 * Each start decides anew, by a sample of the files.
 */
#include "engine/store/rocksdb/files_rocksdb.h"
#include "engine/store/store_priv.h"

#include <dirent.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

enum {
    SAMPLES = 16,    /* files whose properties a start reads */
    CACHE_LEAST = 4, /* the block cache keeps this part of the share */
};

struct survey {
    uint64_t bytes;                           /* of all SST files */
    uint64_t sampled_bytes, sampled_metadata; /* of the sample's files, and of their indexes and filters */
    bool partitions;                          /* one of the sample has them */
};

static int is_table(const struct dirent *entry)
{
    return fnmatch(STORE_SORTED_PATTERN, entry->d_name, 0) == 0;
}

/* A file that cannot be read is left out of the sample: it is the remains of a crash, or opening the database reports it. */
static void survey_file(struct survey *survey, const char *folder, const char *name, bool sampled)
{
    struct files_rocksdb_metadata metadata;
    char path[PATH_MAX];
    struct stat file;

    if (snprintf(path, sizeof path, "%s/%s", folder, name) >= (int)sizeof path || stat(path, &file) != 0)
        return;
    survey->bytes += (uint64_t)file.st_size;
    if (!sampled || !files_rocksdb_metadata(path, &metadata))
        return;
    survey->sampled_bytes += (uint64_t)file.st_size;
    survey->sampled_metadata += metadata.bytes;
    survey->partitions |= metadata.partitioned;
}

/*
 * The sample is spread over the ages of the files and includes the newest, which shows what the last run wrote. It can miss a few older
 * partitioned files. Reads of those are correct, but slower until a compaction replaces them.
 */
static struct survey survey_of(const char *folder)
{
    struct survey survey = {0};
    struct dirent **entries = NULL;
    int count = scandir(folder, &entries, is_table, versionsort);

    for (int i = 0; i < count; i++) {
        survey_file(&survey, folder, entries[i]->d_name, (count - 1 - i) % ((count + SAMPLES - 1) / SAMPLES) == 0);
        free(entries[i]);
    }
    free(entries);
    return survey;
}

/* RocksDB opens most files only when they are first read, so at a start it cannot tell what their indexes and filters take. */
void metadata_init(struct store *s, uint64_t share)
{
    struct survey survey = survey_of(s->path);
    double whole_bytes =
        survey.sampled_bytes > 0 ? (double)survey.bytes * (double)survey.sampled_metadata / (double)survey.sampled_bytes : 0;

    s->cache = rocksdb_cache_create_lru(share);
    s->found_partitions = survey.partitions;
    atomic_init(&s->cache_share, share);
    atomic_init(&s->partitioned, whole_bytes >= (double)share / 2);
}

bool metadata_partitioned(const void *store)
{
    return atomic_load_explicit(&((const struct store *)store)->partitioned, memory_order_relaxed);
}

bool metadata_needs_cache(const struct store *s)
{
    return s->found_partitions || metadata_partitioned(s);
}

void metadata_balance(struct store *s)
{
    uint64_t share = atomic_load(&s->cache_share), most = share - share / CACHE_LEAST, held = 0;

    if (!metadata_partitioned(s)) {
        /* Files that were partitioned before a restart hold little: their rows tell what whole filters would take. */
        uint64_t filters = store_property(s, "rocksdb.estimate-num-keys") * BLOOM_BITS_PER_KEY / 8;

        held = store_property(s, "rocksdb.estimate-table-readers-mem");
        if (held > most || filters > most) {
            atomic_store(&s->partitioned, true);
            held = 0;
        }
    }
    rocksdb_cache_set_capacity(s->cache, share - held);
}

void store_cache_resize(struct store *s, uint64_t block_cache_bytes)
{
    atomic_store(&s->cache_share, block_cache_bytes);
    metadata_balance(s);
}

uint64_t store_cache_unused(struct store *s)
{
    uint64_t capacity = rocksdb_cache_get_capacity(s->cache), used = rocksdb_cache_get_usage(s->cache);

    return capacity > used ? capacity - used : 0;
}
