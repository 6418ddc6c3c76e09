/*
 * test_file_order.c - a copy of a store shows the newest value of a row with every version of RocksDB, or it is refused.
 */
#include "base/clock.h"
#include "engine/store/image.h"
#include "engine/store/rocksdb/files_rocksdb.h"
#include "engine/store/rocksdb/manifest.h"
#include "engine/store/store.h"
#include "tests/unit/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SOURCE = 1, COPY = 2, LEVEL0_FILES = 12, BALLAST_ROWS = 1000 };

static char dir[] = "/tmp/cairn-file-order-XXXXXX";
static struct store *store;

static enum err open_store(const char *path, struct store **out)
{
    return store_open(&(struct store_options){.path = path, .block_cache_bytes = 1 << 20, .write_buffer_bytes = 1 << 20}, out);
}

static void setup(void)
{
    struct family *old;

    ck_assert(mkdtemp(dir) != NULL && chdir(dir) == 0 && mkdir("store", 0700) == 0 && mkdir("copy", 0700) == 0);
    ck_assert_int_eq(open_store("./store", &store), OK);
    ck_assert_int_eq(store_family_create(store, SOURCE, 1, &old), OK);
}

static void teardown(void)
{
    char command[96];

    store_close(store);
    snprintf(command, sizeof command, "rm -rf %s", dir);
    ck_assert_int_eq(system(command), 0);
}

static void put(const char *key, const char *value)
{
    struct batch *b = batch_new();

    batch_put(b, store_family(store, SOURCE), slice_str(key), slice_str(value));
    ck_assert_int_eq(store_write(store, b), OK);
    batch_free(b);
}

static void flush(void)
{
    ck_assert_int_eq(store_flush_begin(store), OK);
    ck_assert_int_eq(store_flush_await(store), OK);
}

/* All ingested files share their first key, which keeps them in level 0. */
static void ingest_old(const char *key)
{
    struct sst *w;
    uint64_t bytes;

    ck_assert_int_eq(sst_open(store, "./new.sst", &w), OK);
    ck_assert_int_eq(sst_put(w, slice_str("0"), slice_str("old")), OK);
    ck_assert_int_eq(sst_put(w, slice_str(key), slice_str("old")), OK);
    ck_assert_int_eq(sst_finish(w, &bytes), OK);
    sst_free(w);
    ck_assert_int_eq(store_ingest(store, store_family(store, SOURCE), "./new.sst"), OK);
}

static void await_compactions(void)
{
    while (store_property(store, "rocksdb.compaction-pending") + store_property(store, "rocksdb.num-running-compactions") > 0)
        clock_nap_ms(1);
}

static void fill_level1(void)
{
    char text[32];

    for (uint64_t row = 1; row <= (uint64_t)LEVEL0_FILES * BALLAST_ROWS; row++) {
        snprintf(text, sizeof text, "%llx", row * 0x9e3779b97f4a7c15ULL);
        put(text, text);
        snprintf(text, sizeof text, "%llu", row * 0xc2b2ae3d27d4eb4fULL);
        put(text, text);
        if (row % BALLAST_ROWS == 0) {
            put("0", "old");
            flush();
        }
    }
    await_compactions();
}

/* RocksDB 9 merges a small level 0 within itself. The result has the old value, and a later sequence number than the new value. */
static void overwrite_during_a_merge(void)
{
    fill_level1();
    for (int i = 1; i < LEVEL0_FILES; i++)
        ingest_old("row");
    put("row", "new");
    ingest_old("other");
    await_compactions();
    flush();
}

static void assert_new(struct store *s, unsigned uid)
{
    struct store_value value = {0};

    ck_assert_int_eq(store_get(s, store_family(s, uid), STORE_DISK, slice_str("row"), &value), OK);
    ck_assert(slice_equal(value.bytes, slice_str("new")));
    store_value_free(&value);
}

static struct store_files link_files(void)
{
    struct store_files list;

    ck_assert_int_eq(store_files_list(store, store_family(store, SOURCE), &list), OK);
    ck_assert_int_eq(store_files_link(store, &list, "./copy", 0), OK);
    return list;
}

static enum err import(struct store_files *take_list)
{
    struct family *old;
    enum err e = store_files_import(store, &(struct store_files_import){.uid = COPY, .born = 1, .list = take_list, .dir = "./copy"}, &old);

    store_files_free(take_list);
    return e;
}

START_TEST(store__compacts_level_0_into_level_1)
{
    struct store_level levels[STORE_LEVELS];

    fill_level1();
    store_levels(store, levels);
    for (int level = 0; level < STORE_LEVELS; level++)
        ck_assert_int_eq(levels[level].files > 0, level == 1);
}
END_TEST

START_TEST(import__shows_a_value_that_was_written_during_a_merge)
{
    struct store_files list;

    overwrite_during_a_merge();
    list = link_files();
    ck_assert_int_eq(import(&list), OK);
    assert_new(store, COPY);
    store_close(store);
    ck_assert_int_eq(open_store("./store", &store), OK);
    assert_new(store, COPY);
}
END_TEST

START_TEST(backup__shows_a_value_that_was_written_during_a_merge)
{
    struct store_image image;
    struct store *restored;

    overwrite_during_a_merge();
    ck_assert_int_eq(store_image_list(store, &image), OK);
    ck_assert_int_eq(store_image_link(store, &image, "./copy"), OK);
    store_image_free(&image);
    ck_assert_int_eq(open_store("./copy", &restored), OK);
    assert_new(restored, SOURCE);
    store_close(restored);
}
END_TEST

START_TEST(import__keeps_the_order_of_the_list_or_refuses_it)
{
    struct store_files list;

    put("row", "old");
    flush();
    put("row", "new");
    flush();
    list = link_files();
    ck_assert(!file_order_list_needs_epochs(&list));
    list.files[1].largest_seqno = list.files[0].largest_seqno + 1;
    ck_assert_int_eq(import(&list), files_rocksdb_has_epochs() ? OK : ERR_INVALID);
    if (files_rocksdb_has_epochs())
        assert_new(store, COPY);
    else
        ck_assert_ptr_null(store_family(store, COPY));
}
END_TEST

START_TEST(import__accepts_a_memtable_that_was_flushed_after_a_later_ingest)
{
    struct store_files list;

    fill_level1();
    put("row", "new");
    ingest_old("other");
    flush();
    list = link_files();
    ck_assert(!file_order_list_needs_epochs(&list));
    ck_assert_int_eq(import(&list), OK);
    assert_new(store, COPY);
}
END_TEST

/* RocksDB 9.10 wrote this manifest in overwrite_during_a_merge. Its last record adds file 34 to family 1. */
static void read_later_manifest(struct file_order *order)
{
    ck_assert_int_eq(system("cp '" LATER_MANIFEST "' copy/MANIFEST-000005 && echo MANIFEST-000005 >copy/CURRENT"), 0);
    ck_assert_int_eq(manifest_check("./copy", order), OK);
    ck_assert(file_order_needs_epochs(order));
}

START_TEST(open__refuses_a_manifest_whose_order_it_cannot_keep)
{
    struct file_order order = {0};
    struct store *restored;

    read_later_manifest(&order);
    file_order_fini(&order);
    ck_assert_int_ne(open_store("./copy", &restored), OK); /* a version with epochs gets as far as the missing files */
    ck_assert_int_eq(strstr(err_text(), "wrong order") == NULL, files_rocksdb_has_epochs());
}
END_TEST

START_TEST(manifest__forgets_deleted_files_and_dropped_families)
{
    const struct {
        struct slice record;
        bool needs_epochs;
    } rows[] = {
        {SLICE_LITERAL("\x06\x00\x22\xc8\x01\x01"), false}, /* deletes that file */
        {SLICE_LITERAL("\x06\x00\x7f\xc8\x01\x01"), true},  /* deletes another file */
        {SLICE_LITERAL("\xc8\x01\x01\xca\x01"), false},     /* drops that family */
        {SLICE_LITERAL("\xc8\x01\x02\xca\x01"), true},      /* drops another family */
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct file_order order = {0};

        read_later_manifest(&order);
        file_order_apply(&order, rows[i].record);
        ck_assert_int_eq(file_order_needs_epochs(&order), rows[i].needs_epochs);
        file_order_fini(&order);
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, store__compacts_level_0_into_level_1);
    tcase_add_test(tests, import__shows_a_value_that_was_written_during_a_merge);
    tcase_add_test(tests, backup__shows_a_value_that_was_written_during_a_merge);
    tcase_add_test(tests, import__keeps_the_order_of_the_list_or_refuses_it);
    tcase_add_test(tests, import__accepts_a_memtable_that_was_flushed_after_a_later_ingest);
    tcase_add_test(tests, open__refuses_a_manifest_whose_order_it_cannot_keep);
    tcase_add_test(tests, manifest__forgets_deleted_files_and_dropped_families);
    return suite_run("file_order", tests);
}
