/*
 * test_levels.c - level 0 grows with the data, as far as the memory allows.
 */
#include "base/clock.h"
#include "engine/store/store.h"
#include "tests/unit/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MB = 1 << 20, FILE_MB = 48, FILES_LEAST = 12, WAIT_MS_MAX = 60000 };

static char dir[64];
static struct store *store;

static void open_store(uint64_t memory_mb)
{
    struct store_options options = {.path = dir, .block_cache_bytes = MB, .write_buffer_bytes = MB, .memory_bytes = memory_mb * MB};
    struct family *old;

    strcpy(dir, "/tmp/cairn-levels-XXXXXX");
    ck_assert(mkdtemp(dir) != NULL);
    ck_assert_int_eq(store_open(&options, &store), OK);
    ck_assert_int_eq(store_family_create(store, 1, 1, &old), OK);
}

static void teardown(void)
{
    char command[96];

    store_close(store);
    snprintf(command, sizeof command, "rm -rf %s", dir);
    ck_assert(system(command) == 0);
}

static struct store_level level(size_t number)
{
    struct store_level levels[STORE_LEVELS];

    store_levels(store, levels);
    return levels[number];
}

/* A small file of level 0 that overlaps all others. */
static void flush_a_file(void)
{
    struct batch *b = batch_new();

    batch_put(b, store_family(store, 1), SLICE_LITERAL("a"), SLICE_LITERAL("first"));
    batch_put(b, store_family(store, 1), SLICE_LITERAL("z"), SLICE_LITERAL("last"));
    ck_assert_int_eq(store_write(store, b), OK);
    batch_free(b);
    ck_assert_int_eq(store_flush_begin(store), OK);
    ck_assert_int_eq(store_flush_await(store), OK);
}

/* With zeros, which take next to nothing on disk. */
static void fill_level_1(unsigned megabytes)
{
    void *zeros = calloc(1, MB);
    char path[96], key[16];
    struct sst *sst;
    uint64_t bytes;

    flush_a_file();
    snprintf(path, sizeof path, "%s/zeros", dir);
    ck_assert_int_eq(sst_open_lasting(store, path, &sst), OK);
    ck_assert_int_eq(sst_put(sst, SLICE_LITERAL("a"), SLICE_LITERAL("again")), OK); /* else it is ingested into the last level */
    for (unsigned i = 0; i < megabytes; i++)
        ck_assert_int_eq(sst_put(sst, slice_of(key, (size_t)snprintf(key, sizeof key, "k%05u", i)), slice_of(zeros, MB)), OK);
    ck_assert_int_eq(sst_finish(sst, &bytes), OK);
    sst_free(sst);
    free(zeros);
    ck_assert_int_eq(store_ingest(store, store_family(store, 1), path), OK);
    flush_a_file();
    ck_assert_int_eq(store_merge(store), OK);
    ck_assert_int_eq(level(0).files, 0);
    ck_assert_int_gt(level(1).files, 0);
}

static void compaction_begins_at(unsigned files)
{
    for (unsigned i = 1; i < files; i++)
        flush_a_file();
    ck_assert_int_eq(store_property(store, "rocksdb.compaction-pending"), 0);
    ck_assert_int_eq(store_property(store, "rocksdb.num-running-compactions"), 0);
    ck_assert_int_eq(level(0).files, files - 1);
    ck_assert_int_eq(store_behind(store), (files - 1) * 100 / files);
    flush_a_file();
    for (int ms = 0; ms < WAIT_MS_MAX && level(0).files > 0; ms++)
        clock_nap_ms(1);
    ck_assert_int_eq(level(0).files, 0);
}

START_TEST(level_0__stays_small_with_little_data_and_much_memory)
{
    open_store(64000);
    fill_level_1(1);
    compaction_begins_at(FILES_LEAST);
}
END_TEST

START_TEST(level_0__holds_as_much_as_level_1_before_compression)
{
    open_store(64000);
    fill_level_1(15 * FILE_MB);
    compaction_begins_at(15);
}
END_TEST

START_TEST(level_0__holds_at_most_half_of_the_memory)
{
    open_store((uint64_t)2 * 13 * FILE_MB);
    fill_level_1(15 * FILE_MB);
    compaction_begins_at(13);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_checked_fixture(tests, NULL, teardown);
    tcase_add_test(tests, level_0__stays_small_with_little_data_and_much_memory);
    tcase_add_test(tests, level_0__holds_as_much_as_level_1_before_compression);
    tcase_add_test(tests, level_0__holds_at_most_half_of_the_memory);
    return suite_run("levels", tests);
}
