/*
 * test_metadata.c - indexes and filters stop taking more memory when a store outgrows their share, and stay whole while they fit.
 */
#include "base/rng.h"
#include "engine/store/store.h"
#include "tests/unit/suite.h"

#include <stdio.h>
#include <stdlib.h>

enum { READ_STEP = 997 };
enum { FILES = 10, ROWS = 40000, SHARE = 128 << 10 }; /* whole filters of all rows take four shares; too few files for a compaction */

static struct slice key_of(int row, char text[16])
{
    return slice_of(text, (size_t)snprintf(text, 16, "%07d", row));
}

static void fill(struct store *store)
{
    struct batch *b = batch_new();
    char text[16];

    for (int file = 0; file < FILES; file++) {
        for (int row = file * ROWS; row < (file + 1) * ROWS; row++)
            batch_put(b, store_family(store, 1), key_of(row, text), SLICE_LITERAL("value"));
        ck_assert_int_eq(store_write(store, b), OK);
        batch_clear(b);
        ck_assert_int_eq(store_flush_begin(store), OK);
        ck_assert_int_eq(store_flush_await(store), OK);
    }
    batch_free(b);
}

static void read_some(struct store *store)
{
    struct store_value value = {0};
    char text[16];

    for (int row = 0; row < FILES * ROWS; row += READ_STEP) {
        ck_assert_int_eq(store_get(store, store_family(store, 1), STORE_DISK_ONCE, key_of(row, text), &value), OK);
        ck_assert(slice_equal(value.bytes, SLICE_LITERAL("value")));
        store_value_free(&value);
    }
}

static bool reads_fill_the_cache(struct store *store)
{
    uint64_t before = store_cache_usage(store);

    read_some(store);
    return store_cache_usage(store) > before;
}

START_TEST(store__bounds_the_memory_of_filters_without_a_restart)
{
    char dir[] = "/tmp/cairn-metadata-XXXXXX", command[64];
    struct store_options options = {.path = mkdtemp(dir), .block_cache_bytes = SHARE, .write_buffer_bytes = 8 << 20};
    struct store *store;
    struct family *old;

    ck_assert_int_eq(store_open(&options, &store), OK);
    ck_assert_int_eq(store_family_create(store, 1, 1, &old), OK);
    fill(store);
    ck_assert_uint_lt(store_property(store, "rocksdb.estimate-table-readers-mem"), (uint64_t)2 * SHARE);
    read_some(store);
    store_close(store);

    options.block_cache_bytes = 64 << 20;
    ck_assert_int_eq(store_open(&options, &store), OK);
    ck_assert(reads_fill_the_cache(store)); /* with the partitions of the older files */
    store_close(store);
    snprintf(command, sizeof command, "rm -rf %s", dir);
    ck_assert(system(command) == 0);
}
END_TEST

/* One file of 8 MB with a single row for each block of 32 kB, so its index and filter take a few kilobytes. */
static void add_large_values(struct store *store)
{
    struct batch *b = batch_new();
    uint64_t value[4096];
    struct rng rng;
    char text[16];

    rng_seed(&rng, 1);
    for (int row = 0; row < 256; row++) {
        for (size_t i = 0; i < sizeof value / sizeof *value; i++)
            value[i] = rng_next(&rng);
        batch_put(b, store_family(store, 1), key_of(FILES * ROWS + row, text), slice_of(value, sizeof value));
    }
    for (int row = 0; row < FILES * ROWS; row += READ_STEP)
        batch_put(b, store_family(store, 1), key_of(row, text), SLICE_LITERAL("value"));
    ck_assert_int_eq(store_write(store, b), OK);
    batch_free(b);
    ck_assert_int_eq(store_flush_begin(store), OK);
    ck_assert_int_eq(store_flush_await(store), OK);
}

START_TEST(store__keeps_small_filters_of_large_files_whole_after_a_restart)
{
    char dir[] = "/tmp/cairn-metadata-XXXXXX", command[64];
    struct store_options options = {.path = mkdtemp(dir), .block_cache_bytes = SHARE, .write_buffer_bytes = 8 << 20};
    struct store *store;
    struct family *old;

    ck_assert_int_eq(store_open(&options, &store), OK);
    ck_assert_int_eq(store_family_create(store, 1, 1, &old), OK);
    add_large_values(store);
    for (int start = 0; start < 2; start++) { /* the second one would find a file that the first had partitioned */
        store_close(store);
        ck_assert_int_eq(store_open(&options, &store), OK);
        ck_assert(!reads_fill_the_cache(store));
        add_large_values(store);
    }
    store_close(store);
    snprintf(command, sizeof command, "rm -rf %s", dir);
    ck_assert(system(command) == 0);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, store__bounds_the_memory_of_filters_without_a_restart);
    tcase_add_test(tests, store__keeps_small_filters_of_large_files_whole_after_a_restart);
    return suite_run("metadata", tests);
}
