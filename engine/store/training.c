/*
 * training.c - a program that uses RocksDB as Cairn does, so that tools/build-rocksdb can optimise the library for that use.
 *
 *   training FOLDER
 *
 * It stands alone because the library is built before Cairn. Settings and rows resemble those of store.c; if the two drift apart the
 * library is a little slower, never wrong.
 */
#include <rocksdb/c.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ROWS = 1 << 19, FILES = 8, READS = 50000, GROUP = 16, KEY_BYTES = 23, VALUE_BYTES_MAX = 600, PATH_BYTES = 4096 };

static char *error;

static void must(void)
{
    if (error == NULL)
        return;
    fprintf(stderr, "training: %s\n", error);
    exit(1);
}

static uint32_t random_row(void)
{
    static uint64_t state = 1;

    state = state * UINT64_C(6364136223846793005) + 1;
    return (uint32_t)(state >> 33) % ROWS;
}

/* Slot, kind, hash and name; ascending with the row's number. */
static const char *key_of(uint32_t row, char key[KEY_BYTES + 1])
{
    uint32_t mixed = row * UINT32_C(2654435761);
    const uint8_t head[] = {row >> 13, row >> 5, 'K', row << 3, mixed >> 24, mixed >> 16, mixed >> 8};

    memcpy(key, head, sizeof head);
    snprintf(key + sizeof head, KEY_BYTES + 1 - sizeof head, "key:%012u", mixed);
    return key;
}

/* Mostly small, partly compressible. Returns its size. */
static size_t value_of(uint32_t row, char value[VALUE_BYTES_MAX])
{
    size_t size = row % 16 == 0 ? VALUE_BYTES_MAX : 40 + row % 160;

    memset(value, 'v', size);
    snprintf(value, size, "%u %u", row, random_row());
    return size;
}

static rocksdb_options_t *options_make(bool partitioned, int compression, rocksdb_cache_t *cache)
{
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();

    rocksdb_block_based_options_set_block_cache(table, cache);
    rocksdb_block_based_options_set_filter_policy(table, rocksdb_filterpolicy_create_bloom_full(10));
    rocksdb_block_based_options_set_index_block_restart_interval(table, 16);
    rocksdb_block_based_options_set_partition_filters(table, partitioned);
    if (partitioned)
        rocksdb_block_based_options_set_index_type(table, rocksdb_block_based_table_index_type_two_level_index_search);
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_block_based_options_destroy(table);
    rocksdb_options_set_create_if_missing(options, true);
    rocksdb_options_set_disable_auto_compactions(options, true);
    rocksdb_options_set_compression(options, compression);
    rocksdb_options_set_target_file_size_base(options, 8 << 20);
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(options, 0.01);
    rocksdb_options_set_memtable_whole_key_filtering(options, true);
    rocksdb_options_enable_statistics(options);
    return options;
}

/* Files that overlap each other, as the writer's do. */
static void ingest(rocksdb_t *db, const rocksdb_options_t *options, const char *path)
{
    rocksdb_envoptions_t *env = rocksdb_envoptions_create();
    rocksdb_ingestexternalfileoptions_t *how = rocksdb_ingestexternalfileoptions_create();
    char key[KEY_BYTES + 1], value[VALUE_BYTES_MAX];

    rocksdb_ingestexternalfileoptions_set_move_files(how, true);
    for (int file = 0; file < FILES; file++) {
        rocksdb_sstfilewriter_t *writer = rocksdb_sstfilewriter_create(env, options);

        rocksdb_sstfilewriter_open(writer, path, &error);
        for (uint32_t row = 0; row < ROWS && error == NULL; row += 1 + random_row() % FILES)
            if (random_row() % 32 == 0)
                rocksdb_sstfilewriter_delete(writer, key_of(row, key), KEY_BYTES, &error);
            else
                rocksdb_sstfilewriter_put(writer, key_of(row, key), KEY_BYTES, value, value_of(row, value), &error);
        must();
        rocksdb_sstfilewriter_finish(writer, &error);
        rocksdb_sstfilewriter_destroy(writer);
        rocksdb_ingest_external_file(db, &path, 1, how, &error);
        must();
    }
    rocksdb_ingestexternalfileoptions_destroy(how);
    rocksdb_envoptions_destroy(env);
}

static void write_batches(rocksdb_t *db)
{
    rocksdb_writeoptions_t *how = rocksdb_writeoptions_create();
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    char key[KEY_BYTES + 1], value[VALUE_BYTES_MAX];

    rocksdb_writeoptions_disable_WAL(how, true);
    for (uint32_t row = 0; row < ROWS; row += 1 + random_row() % 16) {
        if (random_row() % 8 == 0)
            rocksdb_writebatch_delete(batch, key_of(row, key), KEY_BYTES);
        else
            rocksdb_writebatch_put(batch, key_of(row, key), KEY_BYTES, value, value_of(row, value));
        if (rocksdb_writebatch_count(batch) == GROUP) {
            rocksdb_write(db, how, batch, &error);
            must();
            rocksdb_writebatch_clear(batch);
        }
    }
    rocksdb_writebatch_destroy(batch);
    rocksdb_writeoptions_destroy(how);
}

static void get_group(rocksdb_t *db, rocksdb_column_family_handle_t *family, const rocksdb_readoptions_t *how)
{
    char bytes[GROUP][KEY_BYTES + 1], *errors[GROUP];
    const char *keys[GROUP];
    size_t sizes[GROUP];
    rocksdb_pinnableslice_t *values[GROUP];

    for (uint32_t i = 0; i < GROUP; i++) {
        keys[i] = key_of(random_row() / GROUP * GROUP + i, bytes[i]);
        sizes[i] = KEY_BYTES;
    }
    rocksdb_batched_multi_get_cf(db, how, family, GROUP, keys, sizes, values, errors, false);
    for (size_t i = 0; i < GROUP; i++) {
        error = errors[i];
        must();
        rocksdb_pinnableslice_destroy(values[i]);
        rocksdb_pinnableslice_destroy(rocksdb_get_pinned_cf(db, how, family, key_of(random_row(), bytes[i]), KEY_BYTES, &error));
        must();
    }
}

static void walk(rocksdb_t *db, const rocksdb_readoptions_t *how, bool back)
{
    rocksdb_iterator_t *rows = rocksdb_create_iterator(db, how);
    char key[KEY_BYTES + 1];

    (back ? rocksdb_iter_seek_for_prev : rocksdb_iter_seek)(rows, key_of(random_row(), key), KEY_BYTES);
    for (int i = 0; i < 100 && rocksdb_iter_valid(rows); i++)
        (back ? rocksdb_iter_prev : rocksdb_iter_next)(rows);
    rocksdb_iter_destroy(rows);
}

static void read_rows(rocksdb_t *db, rocksdb_column_family_handle_t *family)
{
    rocksdb_readoptions_t *how = rocksdb_readoptions_create();

    for (int i = 0; i < READS / GROUP; i++) {
        rocksdb_readoptions_set_fill_cache(how, i % 2 == 0);
        get_group(db, family, how);
        walk(db, how, i % 8 == 0);
    }
    rocksdb_readoptions_destroy(how);
}

static void train(const char *folder, bool partitioned)
{
    rocksdb_cache_t *cache = rocksdb_cache_create_lru(16 << 20);
    rocksdb_options_t *options = options_make(partitioned, rocksdb_lz4_compression, cache);
    rocksdb_options_t *file_options = options_make(partitioned, rocksdb_no_compression, cache);
    const rocksdb_options_t *family_options = options;
    const char *name = "default";
    rocksdb_column_family_handle_t *family;
    char path[PATH_BYTES];
    rocksdb_t *db;

    snprintf(path, sizeof path, "%s/%s", folder, partitioned ? "partitioned" : "whole");
    db = rocksdb_open_column_families(options, path, 1, &name, &family_options, &family, &error);
    must();
    snprintf(path, sizeof path, "%s/next.sst", folder);
    for (int round = 0; round < 2; round++) {
        ingest(db, file_options, path);
        write_batches(db);
        read_rows(db, family);
        rocksdb_compact_range(db, NULL, 0, NULL, 0);
        read_rows(db, family);
    }
    rocksdb_column_family_handle_destroy(family);
    rocksdb_close(db);
    rocksdb_options_destroy(file_options);
    rocksdb_options_destroy(options);
    rocksdb_cache_destroy(cache);
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        fprintf(stderr, "usage: training FOLDER\n");
        return 2;
    }
    train(argv[1], false);
    train(argv[1], true);
    return 0;
}
