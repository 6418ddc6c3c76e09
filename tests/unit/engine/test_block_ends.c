/*
 * test_block_ends.c - a read loads what belongs to its row, and little else.
 */
#include "engine/key/row.h"
#include "engine/store/store.h"
#include "tests/unit/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SLOT = 7, SMALL_BLOCK_MAX = 6 << 10, ELEMENT_BYTES = 150, LONG_BYTES = 100000 };

static char dir[64];
static struct store *store;
static struct buf row;

static void setup(void)
{
    const struct store_options options = {.path = dir, .block_cache_bytes = 64 << 20, .write_buffer_bytes = 16 << 20};
    struct family *old;

    strcpy(dir, "/tmp/cairn-blocks-XXXXXX");
    ck_assert(mkdtemp(dir) != NULL);
    ck_assert_int_eq(store_open(&options, &store), OK);
    ck_assert_int_eq(store_family_create(store, 1, 1, &old), OK);
}

static void teardown(void)
{
    char command[96];

    store_close(store);
    buf_free(&row);
    (void)snprintf(command, sizeof command, "rm -rf %s", dir);
    ck_assert(system(command) == 0);
}

static void put_row(size_t value_bytes)
{
    static char value[LONG_BYTES];
    struct batch *b = batch_new();

    batch_put(b, store_family(store, 1), buf_slice(&row), slice_of(value, value_bytes));
    ck_assert_int_eq(store_write(store, b), OK);
    batch_free(b);
}

static void flush(void)
{
    ck_assert_int_eq(store_flush_begin(store), OK);
    ck_assert_int_eq(store_flush_await(store), OK);
}

/* Returns the size of the block that the read has added to the cache. */
static uint64_t read_row(void)
{
    uint64_t before = store_cache_usage(store);
    struct store_value value = {0};

    ck_assert_int_eq(store_get(store, store_family(store, 1), STORE_DISK, buf_slice(&row), &value), OK);
    store_value_free(&value);
    return store_cache_usage(store) - before;
}

static void put_collection(uint64_t id, uint64_t count)
{
    for (uint64_t index = 0; index < count; index++) {
        row_index(&row, SLOT, id, index);
        put_row(ELEMENT_BYTES);
    }
}

START_TEST(block_ends__keep_a_long_row_apart_from_its_neighbours)
{
    for (uint32_t hash = 0; hash < 40; hash++) {
        row_key(&row, SLOT, hash, SLICE_LITERAL("key"));
        put_row(hash % 10 == 0 ? LONG_BYTES : 1);
    }
    flush();
    for (uint32_t hash = 0; hash < 40; hash++) {
        row_key(&row, SLOT, hash, SLICE_LITERAL("key"));
        ck_assert_int_eq(read_row() > SMALL_BLOCK_MAX, hash % 10 == 0);
    }
}
END_TEST

START_TEST(block_ends__give_each_medium_collection_one_block)
{
    for (uint64_t id = 1; id <= 10; id++)
        put_collection(id, 60);
    flush();
    for (uint64_t id = 1; id <= 10; id++)
        for (uint64_t index = 0; index < 60; index++) {
            row_index(&row, SLOT, id, index);
            ck_assert_int_eq(read_row() > 0, index == 0);
        }
}
END_TEST

START_TEST(block_ends__keep_the_blocks_of_a_large_collection_small)
{
    put_collection(1, 2000);
    flush();
    for (uint64_t index = 200; index < 2000; index++) {
        row_index(&row, SLOT, 1, index);
        ck_assert_uint_le(read_row(), SMALL_BLOCK_MAX);
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, block_ends__keep_a_long_row_apart_from_its_neighbours);
    tcase_add_test(tests, block_ends__give_each_medium_collection_one_block);
    tcase_add_test(tests, block_ends__keep_the_blocks_of_a_large_collection_small);
    return suite_run("block_ends", tests);
}
