/*
 * metadata.c - indexes and filters share their memory with the block cache.
 *
 * Whole ones stay in memory as long as their file exists, so they grow with the data. Partitioned ones come and go with the block cache,
 * and cost a read two more look-ups. New files get whole ones until those take most of their limit, and partitioned ones from then on.
 * Each start decides anew, by a sample of the files.
 *
 * Every read needs them, so they may borrow a second share, which the caller takes from its own caches. A small store borrows nothing.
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
    BORROWING_SHARE_MIN = 16 << 20,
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

static uint64_t limit_of(uint64_t share)
{
    return share >= BORROWING_SHARE_MIN ? 2 * share : share;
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
    atomic_init(&s->partitioned, whole_bytes >= (double)limit_of(share) / 2);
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
    uint64_t share = atomic_load(&s->cache_share), limit = limit_of(share), most = limit - limit / CACHE_LEAST, room, least;
    uint64_t held = store_property(s, "rocksdb.estimate-table-readers-mem");

    /* Files that were partitioned before a restart hold little: their rows tell what whole filters would take. */
    if (held > most || store_property(s, "rocksdb.estimate-num-keys") * BLOOM_BITS_PER_KEY / 8 > most)
        atomic_store(&s->partitioned, true);
    room = metadata_partitioned(s) ? limit : share;
    least = metadata_partitioned(s) ? share / 2 : share / CACHE_LEAST;
    atomic_store(&s->metadata_bytes, held);
    rocksdb_cache_set_capacity(s->cache, room > held + least ? room - held : least);
}

void store_cache_resize(struct store *s, uint64_t block_cache_bytes)
{
    atomic_store(&s->cache_share, block_cache_bytes);
    metadata_balance(s);
}

static uint64_t used_bytes(struct store *s)
{
    return atomic_load(&s->metadata_bytes) + rocksdb_cache_get_usage(s->cache);
}

uint64_t store_cache_unused(struct store *s)
{
    uint64_t share = atomic_load(&s->cache_share), used = used_bytes(s);

    return share > used ? share - used : 0;
}

uint64_t store_cache_borrowed(struct store *s)
{
    uint64_t share = atomic_load(&s->cache_share), used = used_bytes(s);

    return used > share ? used - share : 0;
}
