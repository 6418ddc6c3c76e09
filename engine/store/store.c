/*
 * store.c - opening RocksDB with the options that measured well, point reads, batches, flushes.
 *
 * (1) RocksDB never flushes by itself: its write buffer has the largest size that it accepts. A flush at a moment of its own choice
 *     would make half of a transaction durable, or changes that are not in the log yet.
 * (2) RocksDB's log is off for every write.
 * Does not know the log, slots' meaning or objects.
 */
#include "base/spool.h"
#include "engine/key/row.h"
#include "engine/store/rocksdb/block_ends.h"
#include "engine/store/rocksdb/compaction_rocksdb.h"
#include "engine/store/rocksdb/damage_rocksdb.h"
#include "engine/store/rocksdb/defaults_rocksdb.h"
#include "engine/store/rocksdb/file_system_rocksdb.h"
#include "engine/store/rocksdb/files_rocksdb.h"
#include "engine/store/rocksdb/heap_rocksdb.h"
#include "engine/store/rocksdb/table_file.h"
#include "engine/store/store_priv.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/machine.h"

#include <stdlib.h>
#include <string.h>

#define BUFFER_BYTES (UINT64_C(64) << 30) /* rule (1) */

enum {
    FLUSH_POLL_US = 500,
    BUFFERS_MAX = 64,       /* RocksDB would stop writes, with slots locked: the working set slows its writers (store_behind) */
    JOBS_MIN = 2,
    JOBS_MAX = 16,
    INDEX_RESTART = 16, /* keys and offsets as differences: the index takes a third */
    LEVEL0_BLOOM_BITS = 16, /* level 0 has few of the rows but most of the filters that a look-up asks, each of which may err */
    LEAN_ARENA_BYTES = 16 << 10,
    DIRECT_FILES_MAX = 4096,
    DIRECT_FILES_PART = 4, /* of max_open_files, if that is at least DIRECT_FILES_MAX */
};

enum err store_error(char *text, const char *doing)
{
    enum err e = ERR_IO;

    if (text == NULL)
        return OK;
    if (texts_has_cause(text, CAUSE_INCOMPLETE))
        e = ERR_COLD;
    else if (texts_has_cause(text, CAUSE_ABORTED))
        e = ERR_AGAIN;
    else if (texts_has_cause(text, CAUSE_CORRUPTION))
        e = err_set(ERR_CORRUPT, "%s: %s", doing, text);
    else if (texts_has_cause(text, CAUSE_NO_SPACE))
        e = err_set(ERR_NO_SPACE, "%s: %s", doing, text);
    else
        e = err_set(ERR_IO, "%s: %s", doing, text);
    rocksdb_free(text);
    return e;
}

static int jobs_by_cores(void)
{
    size_t jobs = 1 + machine_here().cores / 2;

    return jobs < JOBS_MIN ? JOBS_MIN : jobs > JOBS_MAX ? JOBS_MAX : (int)jobs;
}

/* How many files may have a second descriptor, for direct reads. */
static int direct_files(const struct store_options *o)
{
    if (o->machine_bytes == 0)
        return 0;
    if (o->max_open_files <= 0)
        return DIRECT_FILES_MAX;
    return o->max_open_files >= DIRECT_FILES_MAX ? o->max_open_files / DIRECT_FILES_PART : 0;
}

static uint64_t collection_of(const char *key, size_t size)
{
    return row_collection(slice_of(key, size));
}

static void table_options_set(rocksdb_options_t *options, rocksdb_cache_t *cache, double bloom_bits)
{
    rocksdb_block_based_table_options_t *table = defaults_rocksdb_table();

    block_ends_install(table, collection_of);
    rocksdb_block_based_options_set_block_cache(table, cache);
    rocksdb_block_based_options_set_filter_policy(table, rocksdb_filterpolicy_create_bloom_full(bloom_bits));
    rocksdb_block_based_options_set_index_block_restart_interval(table, INDEX_RESTART);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 0); /* partitions of them are cached all the same */
    rocksdb_block_based_options_set_metadata_block_size(table, BLOCK_BYTES);
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_block_based_options_destroy(table);
}

static rocksdb_options_t *options_make(struct store *s, const struct store_options *o, bool for_sst)
{
    static const int compression[7] = {rocksdb_no_compression,  rocksdb_lz4_compression, rocksdb_lz4_compression,
                                       rocksdb_lz4_compression, rocksdb_lz4_compression, rocksdb_lz4_compression,
                                       rocksdb_lz4_compression};
    rocksdb_options_t *options = defaults_rocksdb_options();

    rocksdb_options_set_create_if_missing(options, !o->read_only);
    file_system_install(options);
    compaction_rocksdb_prepare(options);
    row_filter_install(s, options);
    rocksdb_options_set_write_buffer_size(options, BUFFER_BYTES);
    rocksdb_options_set_max_total_wal_size(options, 1 << 20); /* its unused log must not reserve disk space for a whole write buffer */
    rocksdb_options_set_max_write_buffer_number(options, BUFFERS_MAX);
    rocksdb_options_set_arena_block_size(options, 256 << 10);
    /* The bloom's size is a part of the write buffer; a fiftieth of what is really filled is ten bits for a row of 64 bytes. */
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(options, 0.02 * (double)o->write_buffer_bytes / (double)BUFFER_BYTES);
    rocksdb_options_set_memtable_whole_key_filtering(options, 1);
    levels_configure(&s->levels, options);
    rocksdb_options_set_max_background_jobs(options, o->background_jobs > 0 ? o->background_jobs : jobs_by_cores());
    if (for_sst) {
        /* RocksDB would write a sorted file as for the bottom level; drains land in level 0 and are soon compacted. */
        rocksdb_options_set_compression(options, rocksdb_no_compression);
    } else {
        rocksdb_options_set_compression_per_level(options, compression, 7);
        rocksdb_options_set_bottommost_compression(options, rocksdb_lz4_compression);
    }
    rocksdb_options_set_max_open_files(options, o->max_open_files > 0 ? o->max_open_files - direct_files(o) : -1);
    rocksdb_options_set_bytes_per_sync(options, 1 << 20);
    rocksdb_options_set_optimize_filters_for_hits(options, 0);
    /* A count row has a version in many files of level 0. Stepping over them costs less than a seek, which asks every file again. */
    rocksdb_options_set_max_sequential_skip_in_iterations(options, 256);
    rocksdb_options_set_stats_dump_period_sec(options, 0);
    rocksdb_options_set_info_log_level(options, INFO_LOG_WARNINGS);
    rocksdb_options_set_keep_log_file_num(options, 4);
    rocksdb_options_set_max_manifest_file_size(options, 16 << 20);
    table_options_set(options, s->cache, for_sst ? LEVEL0_BLOOM_BITS : BLOOM_BITS_PER_KEY);
    file_system_partition_when(options, metadata_partitioned, s);
    return options;
}

/* Files that fit into the page cache should get there as fast as possible. */
static void direct_reads_choose(struct store *s)
{
    if (s->direct_files > 0)
        table_file_allow_direct(store_property(s, "rocksdb.live-sst-files-size") > s->machine_bytes ? s->direct_files : 0);
}

enum err store_open(const struct store_options *options, struct store **out)
{
    struct store *s = calloc(1, sizeof *s);
    enum err e;

    if (s == NULL)
        return ERR_NO_MEMORY;
    pthread_mutex_init(&s->lock, NULL);
    damage_init(&s->damage);
    s->path = strdup(options->path);
    s->filter = options->filter;
    s->read_only = options->read_only;
    s->machine_bytes = options->machine_bytes;
    s->direct_files = (unsigned)direct_files(options);
    levels_init(&s->levels, options);
    metadata_init(s, options->block_cache_bytes);
    s->options = options_make(s, options, false);
    files_rocksdb_count(s->options);
    damage_rocksdb_listen(s->options, damage_on_background_error, s);
    s->lean_options = options_make(s, options, false);
    rocksdb_options_set_arena_block_size(s->lean_options, LEAN_ARENA_BYTES);
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(s->lean_options, 0);
    s->sst_options = options_make(s, options, true);
    for (int tier = STORE_CACHED; tier < STORE_TIERS; tier++) {
        static const int rocksdb_tier[STORE_TIERS] = {[STORE_CACHED] = READ_TIER_BLOCK_CACHE, [STORE_PERSISTED] = READ_TIER_PERSISTED};

        s->read[tier] = defaults_rocksdb_read();
        rocksdb_readoptions_set_read_tier(s->read[tier], rocksdb_tier[tier]);
    }
    rocksdb_readoptions_set_fill_cache(s->read[STORE_DISK_ONCE], 0);
    rocksdb_readoptions_set_fill_cache(s->read[STORE_NEAR_ONCE], 0);
    s->write = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(s->write, 1);
    s->flush = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(s->flush, 0);
    files_rocksdb_flush_at_once(s->flush);
    s->env_options = rocksdb_envoptions_create();
    s->ingest = defaults_rocksdb_ingest();
    rocksdb_ingestexternalfileoptions_set_move_files(s->ingest, 1);
    rocksdb_ingestexternalfileoptions_set_allow_blocking_flush(s->ingest, 0);
    if ((e = family_open_all(s)) != OK || (!s->read_only && (e = damage_load(s)) != OK)) {
        store_close(s);
        return e;
    }
    if (!s->read_only)
        sst_remove_unused(s->path);
    metadata_balance(s);
    direct_reads_choose(s);
    *out = s;
    return OK;
}

void store_close(struct store *s)
{
    if (s == NULL)
        return;
    for (unsigned uid = 0; uid < FAMILY_UIDS_MAX; uid++) {
        struct family *f = atomic_load(&s->families[uid]);

        if (f != NULL) { /* Handles go before the database. */
            rocksdb_column_family_handle_destroy(f->handle);
            free(f);
        }
    }
    if (s->meta != NULL)
        rocksdb_column_family_handle_destroy(s->meta);
    if (s->db != NULL)
        rocksdb_close(s->db);
    for (int tier = STORE_CACHED; tier < STORE_TIERS; tier++)
        rocksdb_readoptions_destroy(s->read[tier]);
    rocksdb_writeoptions_destroy(s->write);
    rocksdb_flushoptions_destroy(s->flush);
    rocksdb_envoptions_destroy(s->env_options);
    rocksdb_ingestexternalfileoptions_destroy(s->ingest);
    rocksdb_options_destroy(s->options);
    rocksdb_options_destroy(s->lean_options);
    rocksdb_options_destroy(s->sst_options);
    rocksdb_cache_destroy(s->cache);
    dense_fini(s);
    damage_fini(&s->damage);
    pthread_mutex_destroy(&s->lock);
    free(s->path);
    free(s);
}

const char *store_path(const struct store *s)
{
    return s->path;
}

/* ---- Reading ---- */

/*
 * Whether an empty value that was read without the disk is the row's. RocksDB gives one, too, for a row whose file is not open now
 * (max_open_files): there its answer means "perhaps". KeyMayExist tells the two apart.
 */
static bool is_value(struct store *s, rocksdb_column_family_handle_t *handle, struct slice key)
{
    unsigned char found = 0;
    char *value = NULL;
    size_t size = 0;

    (void)rocksdb_key_may_exist_cf(s->db, s->read[STORE_CACHED], handle, (const char *)key.data, key.size, &value, &size, NULL, 0,
                                   &found);
    rocksdb_free(value);
    return found;
}

static const rocksdb_readoptions_t *read_options(const struct store *s, enum store_tier tier)
{
    bool once = tier == STORE_NEAR_ONCE || tier == STORE_DISK_ONCE;

    return s->read[once && metadata_needs_cache(s) ? STORE_DISK : tier]; /* partitions must stay in the cache, like data to RocksDB */
}

static struct store_value value_of(rocksdb_pinnableslice_t *take_pin)
{
    struct store_value v = {.pin = take_pin};

    v.bytes.data = (const uint8_t *)rocksdb_pinnableslice_value(take_pin, &v.bytes.size);
    return v;
}

static enum err get(struct store *s, rocksdb_column_family_handle_t *handle, enum store_tier tier, struct slice key,
                    struct store_value *out)
{
    bool near = tier == STORE_NEAR || tier == STORE_NEAR_ONCE;
    rocksdb_pinnableslice_t *pin;
    char *error = NULL;

    if (near)
        table_file_set_near(true);
    pin = rocksdb_get_pinned_cf(s->db, read_options(s, tier), handle, (const char *)key.data, key.size, &error);
    if (near)
        table_file_set_near(false);
    if (error != NULL)
        return damage_read_error(s, error, "read");
    if (pin == NULL)
        return ERR_NOT_FOUND;
    *out = value_of(pin);
    if (out->bytes.size == 0 && tier == STORE_CACHED && !is_value(s, handle, key)) {
        store_value_free(out);
        return ERR_COLD;
    }
    return OK;
}

enum err store_get(struct store *s, struct family *f, enum store_tier tier, struct slice key, struct store_value *out)
{
    return get(s, f->handle, tier, key, out);
}

void store_get_near(struct store *s, struct family *f, struct store_lookup *lookups, size_t count)
{
    const char *keys[STORE_LOOKUPS_MAX];
    size_t sizes[STORE_LOOKUPS_MAX];
    rocksdb_pinnableslice_t *pins[STORE_LOOKUPS_MAX];
    char *errors[STORE_LOOKUPS_MAX];

    check(count > 0 && count <= STORE_LOOKUPS_MAX);
    for (size_t i = 0; i < count; i++) {
        keys[i] = (const char *)lookups[i].key.data;
        sizes[i] = lookups[i].key.size;
    }
    table_file_set_near(true);
    rocksdb_batched_multi_get_cf(s->db, read_options(s, STORE_NEAR_ONCE), f->handle, count, keys, sizes, pins, errors, false);
    table_file_set_near(false);
    for (size_t i = 0; i < count; i++) {
        lookups[i].result = pins[i] != NULL ? OK : errors[i] != NULL ? ERR_COLD : ERR_NOT_FOUND;
        lookups[i].value = pins[i] != NULL ? value_of(pins[i]) : (struct store_value){0};
        rocksdb_free(errors[i]);
    }
}

enum err store_meta_get(struct store *s, struct slice key, struct store_value *out)
{
    return get(s, s->meta, STORE_DISK, key, out);
}

void store_value_free(struct store_value *v)
{
    if (v->pin != NULL)
        rocksdb_pinnableslice_destroy(v->pin);
    *v = (struct store_value){0};
}

/* ---- Writing ---- */

struct batch {
    rocksdb_writebatch_t *rows;
    size_t count; /* every transaction asks for it, and RocksDB takes three calls to answer */
};

struct batch *batch_new(void)
{
    struct batch *b = xcalloc(1, sizeof *b);

    b->rows = rocksdb_writebatch_create();
    return b;
}

void batch_free(struct batch *b)
{
    if (b != NULL)
        rocksdb_writebatch_destroy(b->rows);
    free(b);
}

void batch_clear(struct batch *b)
{
    rocksdb_writebatch_clear(b->rows);
    b->count = 0;
}

void batch_reset_small(struct batch *b)
{
    if (batch_bytes(b) > BUF_SMALL_BYTES) {
        rocksdb_writebatch_destroy(b->rows);
        b->rows = rocksdb_writebatch_create();
    }
    batch_clear(b);
}

size_t batch_count(const struct batch *b)
{
    return b->count;
}

size_t batch_bytes(const struct batch *b)
{
    size_t size;

    rocksdb_writebatch_data(b->rows, &size);
    return size;
}

void batch_put(struct batch *b, struct family *f, struct slice key, struct slice value)
{
    rocksdb_writebatch_put_cf(b->rows, f->handle, (const char *)key.data, key.size, (const char *)value.data, value.size);
    b->count++;
}

void batch_delete(struct batch *b, struct family *f, struct slice key)
{
    rocksdb_writebatch_delete_cf(b->rows, f->handle, (const char *)key.data, key.size);
    b->count++;
}

void batch_delete_range(struct batch *b, struct family *f, struct slice from, struct slice to)
{
    rocksdb_writebatch_delete_range_cf(b->rows, f->handle, (const char *)from.data, from.size, (const char *)to.data, to.size);
    b->count++;
}

enum err store_write(struct store *s, struct batch *b)
{
    char *error = NULL;

    rocksdb_write(s->db, s->write, b->rows, &error);
    return store_error(error, "write");
}

enum err store_meta_put(struct store *s, struct slice key, struct slice value)
{
    rocksdb_flushoptions_t *wait = rocksdb_flushoptions_create();
    char *error = NULL;

    rocksdb_put_cf(s->db, s->write, s->meta, (const char *)key.data, key.size, (const char *)value.data, value.size,
                   &error);
    if (error == NULL)
        rocksdb_flush_cf(s->db, wait, s->meta, &error);
    rocksdb_flushoptions_destroy(wait);
    return store_error(error, "durable row");
}

/* ---- Durability ---- */

enum err store_flush_begin(struct store *s)
{
    unsigned end = atomic_load(&s->families_end);

    for (unsigned uid = 0; uid < end; uid++) {
        struct family *f = atomic_load(&s->families[uid]);
        char *error = NULL;

        if (f == NULL)
            continue;
        heap_rocksdb_set_lasting(true); /* the filter of the next memtable */
        rocksdb_flush_cf(s->db, s->flush, f->handle, &error);
        heap_rocksdb_set_lasting(false);
        if (error != NULL)
            return store_error(error, "flush");
    }
    return OK;
}

uint64_t store_property(struct store *s, const char *name)
{
    bool level0 = strcmp(name, LEVEL0_PROPERTY) == 0;
    unsigned end = atomic_load(&s->families_end);
    uint64_t sum = 0;

    if (strcmp(name, "rocksdb.background-errors") == 0) { /* of the whole database; RocksDB counts them in its default family */
        (void)rocksdb_property_int(s->db, name, &sum);
        /* It also counts compactions that met a damaged file, after which it goes on. */
        return atomic_load(&s->damage.compaction_failed) && !atomic_load(&s->damage.background_failed) ? 0 : sum;
    }
    /* Called from anywhere (INFO): a family is replaced under this lock before it is dropped. */
    pthread_mutex_lock(&s->lock);
    for (unsigned uid = 0; uid < end; uid++) {
        struct family *f = atomic_load(&s->families[uid]);
        uint64_t value = 0;

        if (f != NULL && level0)
            sum += levels_files_at_0(s, f);
        else if (f != NULL && rocksdb_property_int_cf(s->db, f->handle, name, &value) == 0)
            sum += value;
    }
    pthread_mutex_unlock(&s->lock);
    return sum;
}

enum err store_flush_await(struct store *s)
{
    while (store_property(s, "rocksdb.num-immutable-mem-table") != 0) {
        if (store_property(s, "rocksdb.background-errors") != 0) {
            /* The count never goes down, so every later flush fails too. On a full disk the node stays up, to serve reads. */
            if (spool_disk_has(0))
                atomic_store(&s->damage.needs_restart, true);
            return damage_background_error(s);
        }
        clock_nap_us(FLUSH_POLL_US);
    }
    metadata_balance(s); /* there are other files now */
    levels_balance(s);
    direct_reads_choose(s);
    return OK;
}

void store_figures(const struct store *s, struct store_figures *out)
{
    struct files_rocksdb_counts c;

    files_rocksdb_counts(s->options, &c);
    *out = (struct store_figures){.cache_hits = c.cache_hits,
                                  .cache_misses = c.cache_misses,
                                  .flushed_bytes = c.flushed_bytes,
                                  .compaction_read_bytes = c.compaction_read_bytes,
                                  .compaction_written_bytes = c.compaction_written_bytes};
}

uint64_t store_memtable_bytes(struct store *s)
{
    return store_property(s, "rocksdb.cur-size-active-mem-table");
}

void store_cache_clear(struct store *s)
{
    damage_rocksdb_forget_blocks(s->options);
}

uint64_t store_cache_usage(struct store *s)
{
    return rocksdb_cache_get_usage(s->cache);
}
