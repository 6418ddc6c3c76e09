/*
 * test_levels.c - level 0 grows with the data, as far as the memory allows, and gets more threads when its compaction falls behind.
 */
#include "base/clock.h"
#include "base/rng.h"
#include "engine/store/rocksdb/files_rocksdb.h"
#include "engine/store/store_priv.h"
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
    for (int ms = 0; ms < WAIT_MS_MAX && level(0).files >= files; ms++)
        clock_nap_ms(1);
    ck_assert_int_le(level(0).files, files_rocksdb_has_epochs()); /* later versions merge a tiny level 0 into one file of that level */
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

/* ---- A compaction that has fallen behind ---- */

enum { ROWS = 9600, ROW_BYTES = 4096, RUN_ROWS = 20, DELETED_ROWS = 40, SHORT_FILE_BYTES = 7 * MB, SEED = 1 };

static uint64_t versions[ROWS]; /* of each row, the seed of its value; 0: it does not exist */

static struct slice key_of(char key[16], unsigned row)
{
    return slice_of(key, (size_t)snprintf(key, 16, "k%05u", row));
}

/* It does not compress. */
static struct slice value_of(uint64_t words[ROW_BYTES / 8], uint64_t version)
{
    struct rng rng;

    rng_seed(&rng, version);
    for (size_t i = 0; i < ROW_BYTES / 8; i++)
        words[i] = rng_next(&rng);
    return slice_of(words, ROW_BYTES);
}

static void allow_compactions(bool allowed)
{
    const char *name = "disable_auto_compactions", *value = allowed ? "false" : "true";
    char *error = NULL;

    rocksdb_set_options_cf(store->db, store_family(store, 1)->handle, 1, &name, &value, &error);
    ck_assert_ptr_null(error);
}

/* Files that all overlap. Each also deletes two ranges, near the rows at which a compaction of three threads is split. */
static void pile_up(unsigned files)
{
    struct rng rng;

    printf("seed %d\n", SEED);
    rng_seed(&rng, SEED);
    allow_compactions(false);
    for (unsigned file = 0; file < files; file++) {
        struct batch *b = batch_new();
        uint64_t words[ROW_BYTES / 8];
        char key[16], end[16];

        for (unsigned row = 0; row < ROWS; row++) {
            if (row / RUN_ROWS % files != file) /* RocksDB splits at index keys, and those of single rows would be equal in many files */
                continue;
            versions[row] = 1 + row;
            batch_put(b, store_family(store, 1), key_of(key, row), value_of(words, versions[row]));
        }
        for (unsigned part = 1; part < 3; part++) {
            unsigned first = part * ROWS / 3 - 4 * DELETED_ROWS + (unsigned)rng_below(&rng, 7 * DELETED_ROWS);

            batch_delete_range(b, store_family(store, 1), key_of(key, first), key_of(end, first + DELETED_ROWS));
            memset(&versions[first], 0, DELETED_ROWS * sizeof *versions);
        }
        ck_assert_int_eq(store_write(store, b), OK);
        batch_free(b);
        ck_assert_int_eq(store_flush_begin(store), OK);
        ck_assert_int_eq(store_flush_await(store), OK);
    }
    allow_compactions(true);
    for (int ms = 0; ms < WAIT_MS_MAX && level(0).files > 0; ms++)
        clock_nap_ms(1);
    ck_assert_int_eq(level(0).files, 0);
}

static void rows_are_right(void)
{
    for (unsigned row = 0; row < ROWS; row++) {
        uint64_t words[ROW_BYTES / 8];
        struct store_value value = {0};
        char key[16];

        ck_assert_int_eq(store_get(store, store_family(store, 1), STORE_DISK, key_of(key, row), &value),
                         versions[row] != 0 ? OK : ERR_NOT_FOUND);
        ck_assert(versions[row] == 0 || slice_equal(value.bytes, value_of(words, versions[row])));
        store_value_free(&value);
    }
}

/* Each thread of a compaction fills its files, except for its last one. */
static unsigned threads_seen(void)
{
    const rocksdb_livefiles_t *files = rocksdb_livefiles(store->db);
    unsigned short_files = 0;

    for (int i = 0; i < rocksdb_livefiles_count(files); i++)
        short_files += rocksdb_livefiles_level(files, i) == 1 && rocksdb_livefiles_size(files, i) < SHORT_FILE_BYTES;
    rocksdb_livefiles_destroy(files);
    return short_files;
}

START_TEST(compaction__that_has_fallen_behind_is_split_and_keeps_every_row_and_deletion)
{
    open_store(512);
    pile_up(2 * FILES_LEAST);
    ck_assert_int_eq(threads_seen(), 3);
    rows_are_right();
    flush_a_file();
    ck_assert_int_eq(store->levels.threads, 1);
}
END_TEST

START_TEST(compaction__that_keeps_up_has_one_thread)
{
    open_store(512);
    pile_up(2 * FILES_LEAST - 1);
    ck_assert_int_eq(threads_seen(), 1);
}
END_TEST

START_TEST(compaction__has_one_thread_on_a_node_with_little_memory)
{
    open_store(400);
    pile_up(2 * FILES_LEAST);
    ck_assert_int_eq(threads_seen(), 1);
}
END_TEST

/* ---- Long keys ---- */

START_TEST(files__are_larger_when_their_keys_are_long)
{
    enum { KEY_WORDS = 8192, KEYS_PER_FILE = 32 }; /* 24 MB in all, which would make three files */
    static uint64_t key[KEY_WORDS];
    struct rng rng;

    printf("seed %d\n", SEED);
    rng_seed(&rng, SEED);
    open_store(64);
    for (unsigned file = 0; file < FILES_LEAST; file++) {
        struct batch *b = batch_new();

        for (unsigned row = 0; row < KEYS_PER_FILE; row++) {
            for (size_t i = 0; i < KEY_WORDS; i++)
                key[i] = rng_next(&rng);
            batch_put(b, store_family(store, 1), slice_of(key, sizeof key), SLICE_LITERAL("value"));
        }
        ck_assert_int_eq(store_write(store, b), OK);
        batch_free(b);
        ck_assert_int_eq(store_flush_begin(store), OK);
        ck_assert_int_eq(store_flush_await(store), OK);
    }
    for (int ms = 0; ms < WAIT_MS_MAX && level(0).files > 0; ms++)
        clock_nap_ms(1);
    ck_assert_int_gt(level(1).bytes, (uint64_t)24 * MB);
    ck_assert_int_eq(level(1).files, 1);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_checked_fixture(tests, NULL, teardown);
    tcase_add_test(tests, level_0__stays_small_with_little_data_and_much_memory);
    tcase_add_test(tests, level_0__holds_as_much_as_level_1_before_compression);
    tcase_add_test(tests, level_0__holds_at_most_half_of_the_memory);
    tcase_add_test(tests, compaction__that_has_fallen_behind_is_split_and_keeps_every_row_and_deletion);
    tcase_add_test(tests, compaction__that_keeps_up_has_one_thread);
    tcase_add_test(tests, compaction__has_one_thread_on_a_node_with_little_memory);
    tcase_add_test(tests, files__are_larger_when_their_keys_are_long);
    return suite_run("levels", tests);
}
