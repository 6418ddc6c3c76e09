/*
 * test_store_boundary.c - a walk that cannot read the next file of a level reports that, and does not skip the file.
 */
#include "engine/store/store.h"
#include "tests/unit/suite.h"

#include <errno.h>
#include <rocksdb/c.h>
#include <stdio.h>
#include <stdlib.h>

enum { FILES = 3, ROWS = 20 }; /* a file has one block */
enum fault { NO_FAULT, READS_FAIL, READS_ARE_DAMAGED };

static char dir[] = "/tmp/cairn-boundary-XXXXXX";
static struct store *store;
static enum fault fault;

ssize_t __real_pread(int fd, void *to, size_t size, off_t offset);
ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset);

ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset)
{
    ssize_t got = __real_pread(fd, to, size, offset);

    if (fault == READS_ARE_DAMAGED && offset == 0 && got > 0) /* the data block */
        ((uint8_t *)to)[0] ^= 1;
    if (fault != READS_FAIL)
        return got;
    errno = EIO;
    return -1;
}

static struct slice key_of(int row, char text[16])
{
    return slice_of(text, (size_t)snprintf(text, 16, "%04d", row));
}

/* Files that overlap nothing are ingested side by side into the last level. */
static void ingest_file(int file)
{
    char path[64], text[16];
    struct sst *w;
    uint64_t bytes;

    (void)snprintf(path, sizeof path, "%s/drain-%d.sst", dir, file);
    ck_assert_int_eq(sst_open(store, path, &w), OK);
    for (int row = file * ROWS; row < (file + 1) * ROWS; row++)
        ck_assert_int_eq(sst_put(w, key_of(row, text), SLICE_LITERAL("value")), OK);
    ck_assert_int_eq(sst_finish(w, &bytes), OK);
    sst_free(w);
    ck_assert_int_eq(store_ingest(store, store_family(store, 1), path), OK);
}

static void set_up(void)
{
    struct family *old;

    memcpy(dir + sizeof dir - sizeof "XXXXXX", "XXXXXX", sizeof "XXXXXX");
    ck_assert_int_eq(
        store_open(&(struct store_options){.path = mkdtemp(dir), .block_cache_bytes = 1 << 20, .write_buffer_bytes = 1 << 20}, &store), OK);
    ck_assert_int_eq(store_family_create(store, 1, 1, &old), OK);
    for (int file = 0; file < FILES; file++)
        ingest_file(file);
}

static void tear_down(void)
{
    char command[64];

    fault = NO_FAULT;
    store_close(store);
    (void)snprintf(command, sizeof command, "rm -rf %s", dir);
    ck_assert(system(command) == 0);
}

static void cache_block_of(int row)
{
    struct store_value value = {0};
    char text[16];

    ck_assert_int_eq(store_get(store, store_family(store, 1), STORE_DISK, key_of(row, text), &value), OK);
    store_value_free(&value);
}

/* Walks from one end, and expects so many rows in their order, and then that result. Backwards, RocksDB reads one row ahead. */
static void walk(enum store_tier tier, bool back, int rows, enum err result)
{
    struct cursor *c;
    char text[16];
    int seen = 0;

    ck_assert_int_eq(cursor_open_prefix(store, store_family(store, 1), tier, SLICE_LITERAL("0"), &c), OK);
    if (back)
        cursor_seek_back(c, SLICE_LITERAL("0999"));
    else
        cursor_first(c);
    for (; cursor_valid(c); (back ? cursor_back : cursor_next)(c), seen++)
        ck_assert(slice_equal(cursor_key(c), key_of(back ? FILES * ROWS - 1 - seen : seen, text)));
    ck_assert_int_eq(seen, rows);
    ck_assert_int_eq(cursor_end(c), result);
    cursor_close(c);
}

START_TEST(cursor__gives_each_row_once_across_files)
{
    walk(STORE_SCAN, _i, FILES * ROWS, OK);
    walk(STORE_DISK, _i, FILES * ROWS, OK);
    walk(STORE_CACHED, _i, FILES * ROWS, OK);
}
END_TEST

START_TEST(cursor__seeks_in_a_family_that_was_dropped_meanwhile)
{
    struct cursor *c;

    ck_assert_int_eq(cursor_open_prefix(store, store_family(store, 1), STORE_DISK, SLICE_LITERAL("0"), &c), OK);
    ck_assert_int_eq(store_family_remove(store, 1), OK);
    cursor_seek_back(c, SLICE_LITERAL("0007"));
    ck_assert(cursor_valid(c) && slice_equal(cursor_key(c), SLICE_LITERAL("0007")));
    cursor_close(c);
}
END_TEST

START_TEST(cursor__is_cold_where_the_next_file_is_not_cached)
{
    walk(STORE_CACHED, _i, 0, ERR_COLD);
    cache_block_of(0);
    cache_block_of(FILES * ROWS - 1);
    walk(STORE_CACHED, _i, ROWS - _i, ERR_COLD);
}
END_TEST

START_TEST(cursor__reports_that_the_next_file_cannot_be_read)
{
    cache_block_of(0);
    cache_block_of(FILES * ROWS - 1);
    fault = READS_FAIL;
    walk(STORE_DISK, _i, ROWS - _i, ERR_IO);
    fault = READS_ARE_DAMAGED;
    walk(STORE_DISK, _i, ROWS - _i, ERR_CORRUPT);
    fault = NO_FAULT;
    walk(STORE_DISK, _i, FILES * ROWS, OK);
}
END_TEST

/* Replaces the first row with a file such as RocksDB wrote by default before version 7.8. */
static void ingest_file_with_crc32c(void)
{
    rocksdb_options_t *defaults = rocksdb_options_create(), *options = rocksdb_options_create();
    rocksdb_envoptions_t *env = rocksdb_envoptions_create();
    rocksdb_sstfilewriter_t *w;
    char path[64], *error = NULL;

    (void)snprintf(path, sizeof path, "%s/drain-old.sst", dir);
    rocksdb_get_options_from_string(defaults, "block_based_table_factory={checksum=kCRC32c}", options, &error);
    w = rocksdb_sstfilewriter_create(env, options);
    rocksdb_sstfilewriter_open(w, path, &error);
    rocksdb_sstfilewriter_put(w, "0000", 4, "value", 5, &error);
    rocksdb_sstfilewriter_finish(w, &error);
    ck_assert_pstr_eq(error, NULL);
    rocksdb_sstfilewriter_destroy(w);
    rocksdb_envoptions_destroy(env);
    rocksdb_options_destroy(options);
    rocksdb_options_destroy(defaults);
    ck_assert_int_eq(store_ingest(store, store_family(store, 1), path), OK);
}

START_TEST(cursor__does_not_take_an_older_kind_of_checksum_for_damage)
{
    ingest_file_with_crc32c();
    store_cache_clear(store);
    walk(STORE_DISK_ONCE, false, FILES * ROWS, OK);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_loop_test(tests, cursor__gives_each_row_once_across_files, 0, 2); /* forwards, and backwards */
    tcase_add_loop_test(tests, cursor__is_cold_where_the_next_file_is_not_cached, 0, 2);
    tcase_add_loop_test(tests, cursor__reports_that_the_next_file_cannot_be_read, 0, 2);
    tcase_add_test(tests, cursor__does_not_take_an_older_kind_of_checksum_for_damage);
    tcase_add_test(tests, cursor__seeks_in_a_family_that_was_dropped_meanwhile);
    return suite_run("store_boundary", tests);
}
