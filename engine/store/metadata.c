/*
 * metadata.c - indexes and filters share their memory with the block cache.
 *
 * Whole ones stay in memory as long as their file exists, so they grow with the data. Partitioned ones come and go with the block cache,
 * and cost a read two more look-ups. New files get whole ones until those take most of the share, and partitioned ones from then on.
 */
#include "engine/store/store_priv.h"

#include <dirent.h>
#include <string.h>
#include <sys/stat.h>

enum {
    METADATA_PART = 32, /* of a file at most this part is index and filter, unless its rows compress very well */
    CACHE_LEAST = 4,    /* the block cache keeps this part of the share */
};

/* The bytes of the SST files in a folder; 0 if there is none. */
static uint64_t files_bytes(const char *path)
{
    DIR *folder = opendir(path);
    struct dirent *entry;
    uint64_t sum = 0;

    if (folder == NULL)
        return 0;
    while ((entry = readdir(folder)) != NULL) {
        size_t length = strlen(entry->d_name);
        struct stat file;

        if (length > 4 && strcmp(entry->d_name + length - 4, ".sst") == 0 &&
            fstatat(dirfd(folder), entry->d_name, &file, 0) == 0)
            sum += (uint64_t)file.st_size;
    }
    closedir(folder);
    return sum;
}

void metadata_init(struct store *s, uint64_t share)
{
    s->cache = rocksdb_cache_create_lru(share);
    atomic_init(&s->cache_share, share);
    atomic_init(&s->partitioned, files_bytes(s->path) / METADATA_PART >= share / 2);
}

bool metadata_partitioned(const void *store)
{
    return atomic_load_explicit(&((const struct store *)store)->partitioned, memory_order_relaxed);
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
