/*
 * test_level0.c - files that every look-up has to ask are merged once reads have paid for it.
 */
#include "engine/store/store.h"
#include "tests/unit/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FILES = 6, ROWS = 500, ROUNDS_MAX = 1000 };

static char dir[64];
static struct store *store;

static struct slice key_of(int file, int row, char text[16])
{
    return slice_of(text, (size_t)snprintf(text, 16, "%03d-%03d", row, file));
}

/* Each file reaches over all rows of the others. */
static void setup(void)
{
    struct store_options options = {.path = dir, .block_cache_bytes = 1 << 20, .write_buffer_bytes = 1 << 20};
    struct batch *b = batch_new();
    struct family *old;
    char text[16];

    strcpy(dir, "/tmp/cairn-level0-XXXXXX");
    ck_assert(mkdtemp(dir) != NULL);
    ck_assert_int_eq(store_open(&options, &store), OK);
    ck_assert_int_eq(store_family_create(store, 1, 1, &old), OK);
    for (int file = 0; file < FILES; file++) {
        for (int row = 0; row < ROWS; row++)
            batch_put(b, store_family(store, 1), key_of(file, row, text), SLICE_LITERAL("value"));
        ck_assert_int_eq(store_write(store, b), OK);
        batch_clear(b);
        ck_assert_int_eq(store_flush_begin(store), OK);
        ck_assert_int_eq(store_flush_await(store), OK);
    }
    batch_free(b);
}

static void teardown(void)
{
    char command[96];

    store_close(store);
    snprintf(command, sizeof command, "rm -rf %s", dir);
    ck_assert(system(command) == 0);
}

static void read_all(void)
{
    struct store_value value = {0};
    char text[16];

    for (int file = 0; file < FILES; file++)
        for (int row = 0; row < ROWS; row++) {
            ck_assert_int_eq(store_get(store, store_family(store, 1), STORE_DISK, key_of(file, row, text), &value), OK);
            ck_assert(slice_equal(value.bytes, SLICE_LITERAL("value")));
            store_value_free(&value);
        }
}

static uint64_t files_at_level0(void)
{
    struct store_level levels[STORE_LEVELS];

    store_levels(store, levels);
    return levels[0].files;
}

START_TEST(store__merges_the_files_of_level_0_when_reads_have_paid_for_it)
{
    int rounds = 0;

    ck_assert(!store_merge_pays(store));
    for (; rounds < ROUNDS_MAX && !store_merge_pays(store); rounds++)
        read_all();
    ck_assert_int_gt(rounds, 0);
    ck_assert_int_lt(rounds, ROUNDS_MAX);
    ck_assert_int_eq(files_at_level0(), FILES);
    ck_assert_int_eq(store_merge(store), OK);
    ck_assert_int_eq(files_at_level0(), 0);
    for (int i = 0; i < 2 * rounds; i++)
        read_all();
    ck_assert(!store_merge_pays(store));
}
END_TEST

START_TEST(store__merges_the_files_of_level_0_when_walks_have_paid_for_it)
{
    for (int walks = 0; !store_merge_pays(store); walks++) {
        struct cursor *c;

        ck_assert_int_lt(walks, ROUNDS_MAX);
        ck_assert_int_eq(cursor_open_prefix(store, store_family(store, 1), STORE_DISK, SLICE_LITERAL("100"), &c), OK);
        cursor_first(c);
        cursor_close(c);
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, store__merges_the_files_of_level_0_when_reads_have_paid_for_it);
    tcase_add_test(tests, store__merges_the_files_of_level_0_when_walks_have_paid_for_it);
    return suite_run("level0", tests);
}
