/*
 * test_store_texts.c - reading RocksDB's errors and file names, in directories whose names could mislead the reader.
 */
#include <check.h>

#include "engine/store/rocksdb/directory.h"
#include "engine/store/rocksdb/texts.h"
#include "tests/unit/suite.h"

#define MISMATCH "Corruption: block checksum mismatch: stored = 1, computed = 2, type = 4  in data/7.sst/000123.sst offset 8192"

START_TEST(texts__do_not_take_a_path_for_the_kind_of_error)
{
    const char *error = "IO error: While appending to file: Corruption/000009.sst: No space left on device";

    ck_assert(texts_has_cause(error, CAUSE_IO) && texts_has_cause(error, CAUSE_NO_SPACE));
    ck_assert(!texts_has_cause(error, CAUSE_CORRUPTION) && !texts_has_cause(error, CAUSE_FAILED_READ));
}
END_TEST

START_TEST(texts__find_only_files_that_rocksdb_has_numbered)
{
    ck_assert_uint_eq(texts_file_number(MISMATCH), 123);
    ck_assert_uint_eq(texts_file_number("IO error: read store/drain-5.sst"), 0);
}
END_TEST

START_TEST(texts__locate_a_damaged_block_only_with_its_size)
{
    uint64_t offset = 0;
    size_t size = 0;

    ck_assert(!texts_damaged_block(MISMATCH, &offset, &size));
    ck_assert(texts_damaged_block(MISMATCH " size 4011", &offset, &size));
    ck_assert(offset == 8192 && size == 4011);
}
END_TEST

START_TEST(directory__judges_a_file_by_the_last_part_of_its_path)
{
    ck_assert(store_file_is_sorted("store/000012.sst") && !store_file_is_sorted("1.sst/CURRENT"));
    ck_assert(store_file_is_manifest("MANIFEST-000005") && store_file_is_manifest("store/MANIFEST-000005"));
    ck_assert(!store_file_is_manifest("MANIFEST-1/CURRENT"));
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, texts__do_not_take_a_path_for_the_kind_of_error);
    tcase_add_test(tests, texts__find_only_files_that_rocksdb_has_numbered);
    tcase_add_test(tests, texts__locate_a_damaged_block_only_with_its_size);
    tcase_add_test(tests, directory__judges_a_file_by_the_last_part_of_its_path);
    return suite_run("store_texts", tests);
}
