/*
 * test_store_cached.c - reads that may not wait for the disk tell a value from one that they cannot see.
 */
#include "engine/store/store.h"
#include "tests/unit/suite.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>

enum { FILES = 40, ROWS = 20 };

static char dir[64];

/* Level 0 has room for all files: a compaction would replace a file, and the blocks of the new one are in no cache. */
static struct store *open_store(int max_open_files)
{
    struct store_options options = {.path = dir, .block_cache_bytes = 1 << 20, .write_buffer_bytes = 1 << 20,
                                    .burst_bytes = (uint64_t)FILES << 26, .max_open_files = max_open_files};
    struct store *store;

    ck_assert_int_eq(store_open(&options, &store), OK);
    return store;
}

static struct slice key_of(int file, int row, char text[16])
{
    return slice_of(text, (size_t)snprintf(text, 16, "%03d-%03d", file, row));
}

/* Every other value is empty. */
static struct slice value_of(int row)
{
    return row % 2 == 0 ? (struct slice){(const uint8_t *)"", 0} : SLICE_LITERAL("value");
}

static void fill(void)
{
    struct store *store = open_store(-1);
    struct batch *b = batch_new();
    struct family *old;
    char text[16];

    ck_assert_int_eq(store_family_create(store, 1, 1, &old), OK);
    for (int file = 0; file < FILES; file++) {
        for (int row = 0; row < ROWS; row++)
            batch_put(b, store_family(store, 1), key_of(file, row, text), value_of(row));
        ck_assert_int_eq(store_write(store, b), OK);
        batch_clear(b);
        ck_assert_int_eq(store_flush_begin(store), OK);
        ck_assert_int_eq(store_flush_await(store), OK);
    }
    batch_free(b);
    store_close(store);
}

static void make_folder(void)
{
    strcpy(dir, "/tmp/cairn-cached-XXXXXX");
    ck_assert(mkdtemp(dir) != NULL);
    fill();
}

static void remove_folder(void)
{
    char command[96];

    snprintf(command, sizeof command, "rm -rf %s", dir);
    ck_assert(system(command) == 0);
}

/* An empty page cache is simulated. The real one would not stay empty: a read that it refuses starts the disk all the same. */
static bool page_cache_empty;

ssize_t __real_preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags);
ssize_t __wrap_preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags);

ssize_t __wrap_preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    if (!page_cache_empty || (flags & RWF_NOWAIT) == 0)
        return __real_preadv2(fd, parts, count, offset, flags);
    errno = EAGAIN;
    return -1;
}

static bool disk_fails;

ssize_t __real_pread(int fd, void *to, size_t size, off_t offset);
ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset);

ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset)
{
    if (!disk_fails)
        return __real_pread(fd, to, size, offset);
    errno = EIO;
    return -1;
}

/* How many rows a read of that tier finds; the others are cold. */
static int found(struct store *store, enum store_tier tier)
{
    struct store_value value = {0};
    char text[16];
    int count = 0;

    for (int file = 0; file < FILES; file++)
        for (int row = 0; row < ROWS; row++) {
            enum err e = store_get(store, store_family(store, 1), tier, key_of(file, row, text), &value);

            ck_assert(e == OK || e == ERR_COLD);
            if (e == OK)
                ck_assert_msg(slice_equal(value.bytes, value_of(row)), "%s has %zu bytes", text, value.bytes.size);
            count += e == OK;
            store_value_free(&value);
        }
    return count;
}

START_TEST(store__reads_the_page_cache_and_not_the_disk_where_it_must_not_wait)
{
    struct store *store;

    make_folder();
    store = open_store(-1);
    ck_assert_int_eq(found(store, STORE_DISK_ONCE), FILES * ROWS);
    ck_assert_int_eq(found(store, STORE_CACHED), 0);
    ck_assert_int_eq(found(store, STORE_NEAR_ONCE), FILES * ROWS);
    ck_assert_int_eq(found(store, STORE_CACHED), 0);
    page_cache_empty = true;
    ck_assert_int_eq(found(store, STORE_NEAR_ONCE), 0);
    ck_assert_int_eq(found(store, STORE_DISK_ONCE), FILES * ROWS);
    page_cache_empty = false;
    ck_assert_int_eq(found(store, STORE_NEAR), FILES * ROWS);
    ck_assert_int_eq(found(store, STORE_CACHED), FILES * ROWS);
    store_close(store);
    remove_folder();
}
END_TEST

static enum err get_near(struct store *store, int file, int row)
{
    struct store_value value = {0};
    char text[16];
    enum err e = store_get(store, store_family(store, 1), STORE_NEAR_ONCE, key_of(file, row, text), &value);

    ck_assert(e != OK || slice_equal(value.bytes, value_of(row)));
    store_value_free(&value);
    return e;
}

/* With the blocks in the page cache, and without. */
START_TEST(store__gathers_the_blocks_that_were_lacking_and_no_others)
{
    struct store *store;

    make_folder();
    store = open_store(-1);
    page_cache_empty = _i == 1;
    store_gather_begin();
    for (int row = 0; row < 2; row++) { /* a file has one block */
        ck_assert_int_eq(get_near(store, 7, row), ERR_COLD);
        ck_assert(store_gather_wanted());
    }
    ck_assert_int_eq(get_near(store, 9, 0), ERR_COLD);
    ck_assert(store_gather_wanted());
    ck_assert_uint_eq(store_gather_read(), page_cache_empty ? 2 : 0);
    ck_assert_int_eq(get_near(store, 7, 1), OK);
    ck_assert(!store_gather_wanted());
    ck_assert_int_eq(found(store, STORE_NEAR_ONCE), 2 * ROWS);
    store_gather_read();
    ck_assert_int_eq(found(store, STORE_NEAR_ONCE), FILES * ROWS);
    store_gather_end();
    ck_assert_int_eq(found(store, STORE_NEAR_ONCE), page_cache_empty ? 0 : FILES * ROWS);
    page_cache_empty = false;
    store_close(store);
    remove_folder();
}
END_TEST

START_TEST(store__never_gives_a_gathered_block_for_one_of_another_file)
{
    struct store *store;

    make_folder();
    store = open_store(20);
    store_gather_begin();
    for (int round = 0; round < 4; round++) {
        (void)found(store, STORE_NEAR_ONCE);
        ck_assert_int_eq(found(store, STORE_DISK_ONCE), FILES * ROWS); /* closes files, and opens others */
        store_gather_read();
    }
    store_gather_end();
    store_close(store);
    remove_folder();
}
END_TEST

START_TEST(store__leaves_the_error_of_a_gathered_read_to_who_may_wait)
{
    struct store_value value = {0};
    struct store *store;
    char text[16];

    make_folder();
    store = open_store(-1);
    page_cache_empty = disk_fails = true;
    store_gather_begin();
    ck_assert(get_near(store, 7, 1) == ERR_COLD && store_gather_wanted());
    store_gather_read();
    ck_assert(get_near(store, 7, 1) == ERR_COLD && !store_gather_wanted());
    store_gather_end();
    ck_assert_int_eq(store_get(store, store_family(store, 1), STORE_DISK_ONCE, key_of(7, 1, text), &value), ERR_IO);
    page_cache_empty = disk_fails = false;
    store_close(store);
    remove_folder();
}
END_TEST

/* Two rows of each of the first files, which share their block. */
static void get_pairs(struct store *store, struct store_lookup lookups[STORE_LOOKUPS_MAX])
{
    static char texts[STORE_LOOKUPS_MAX][16];

    for (int i = 0; i < STORE_LOOKUPS_MAX; i++)
        lookups[i].key = key_of(i / 2, i % 2, texts[i]);
    store_get_near(store, store_family(store, 1), lookups, STORE_LOOKUPS_MAX);
}

START_TEST(store__gives_several_rows_at_once_and_never_an_older_one)
{
    struct store_lookup lookups[STORE_LOOKUPS_MAX];
    struct batch *b = batch_new();
    struct store *store;
    char from[16], to[16];

    make_folder();
    store = open_store(-1);
    batch_delete_range(b, store_family(store, 1), key_of(0, 0, from), key_of(1, 1, to));
    batch_delete(b, store_family(store, 1), key_of(1, 1, from));
    ck_assert_int_eq(store_write(store, b), OK);
    for (int flushed = 0; flushed < 2; flushed++) {
        page_cache_empty = true;
        get_pairs(store, lookups);
        for (int i = 0; i < STORE_LOOKUPS_MAX; i++)
            ck_assert(lookups[i].result == ERR_COLD || (i < 4 && lookups[i].result == ERR_NOT_FOUND));
        page_cache_empty = false;
        get_pairs(store, lookups);
        for (int i = 0; i < STORE_LOOKUPS_MAX; i++) {
            ck_assert_int_eq(lookups[i].result, i < 4 ? ERR_NOT_FOUND : OK);
            ck_assert(i < 4 || slice_equal(lookups[i].value.bytes, value_of(i % 2)));
            store_value_free(&lookups[i].value);
        }
        ck_assert_int_eq(store_flush_begin(store), OK);
        ck_assert_int_eq(store_flush_await(store), OK);
    }
    batch_free(b);
    store_close(store);
    remove_folder();
}
END_TEST

START_TEST(store__opens_no_file_where_it_must_not_wait)
{
    struct store *store;
    int near;

    make_folder();
    store = open_store(20);
    near = found(store, STORE_NEAR_ONCE);
    ck_assert_int_gt(near, 0);
    ck_assert_int_lt(near, FILES * ROWS);
    store_close(store);
    remove_folder();
}
END_TEST

START_TEST(store__gives_no_empty_value_for_a_row_whose_file_is_not_open)
{
    struct store *store;
    struct store_value value = {0};
    char text[16];
    int cold = 0;

    make_folder();
    store = open_store(20);
    for (int file = 0; file < FILES; file++)
        for (int row = 0; row < ROWS; row++) {
            struct slice key = key_of(file, row, text);
            enum err e = store_get(store, store_family(store, 1), STORE_CACHED, key, &value);

            if (e == ERR_COLD) {
                cold++;
                ck_assert_int_eq(store_get(store, store_family(store, 1), STORE_DISK, key, &value), OK);
            } else {
                ck_assert_int_eq(e, OK);
            }
            ck_assert_msg(slice_equal(value.bytes, value_of(row)), "%s has %zu bytes", text, value.bytes.size);
            store_value_free(&value);
        }
    ck_assert_int_gt(cold, 0);
    ck_assert_int_lt(cold, FILES * ROWS);
    store_close(store);
    remove_folder();
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, store__reads_the_page_cache_and_not_the_disk_where_it_must_not_wait);
    tcase_add_loop_test(tests, store__gathers_the_blocks_that_were_lacking_and_no_others, 0, 2);
    tcase_add_test(tests, store__never_gives_a_gathered_block_for_one_of_another_file);
    tcase_add_test(tests, store__leaves_the_error_of_a_gathered_read_to_who_may_wait);
    tcase_add_test(tests, store__gives_several_rows_at_once_and_never_an_older_one);
    tcase_add_test(tests, store__opens_no_file_where_it_must_not_wait);
    tcase_add_test(tests, store__gives_no_empty_value_for_a_row_whose_file_is_not_open);
    return suite_run("store_cached", tests);
}
