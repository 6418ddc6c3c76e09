/*
 * test_check_rows.c - cairn-check compares the rows of a big value with the count in its record.
 */
#include "base/alloc.h"
#include "base/hash.h"
#include "engine/key/record.h"
#include "engine/key/row.h"
#include "engine/set/object/obj.h"
#include "engine/store/store.h"
#include "tests/unit/suite.h"
#include "tools/check_rows.h"

#include <ftw.h>

enum { COUNTED = 20, OPEN_FOLDERS_MAX = 4 };

static char folder[] = "/tmp/cairn-check-rows-XXXXXX";
static struct store *store;

static void setup(void)
{
    const struct store_options options = {.path = folder, .block_cache_bytes = 1 << 20, .write_buffer_bytes = 1 << 20};
    struct family *old;

    ck_assert_ptr_nonnull(mkdtemp(folder));
    ck_assert_int_eq(store_open(&options, &store), OK);
    ck_assert_int_eq(store_family_create(store, 1, 1, &old), OK);
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status, (void)kind, (void)place;
    return remove(path);
}

static void teardown(void)
{
    store_close(store);
    ck_assert_int_eq(nftw(folder, remove_entry, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS), 0);
}

static void put_value(enum obj_type type, uint64_t rows)
{
    const struct slice key = SLICE_LITERAL("key");
    const struct obj_big big = {.id = 1};
    struct batch *batch = batch_new();
    struct buf row = {0}, record = {0};

    record_encode(&record, &(struct record){.type = type, .form = OBJ_BIG, .count = COUNTED, .value = slice_of(&big, sizeof big)});
    row_key(&row, hash_slot(key), hash_name(key), key);
    batch_put(batch, store_family(store, 1), buf_slice(&row), buf_slice(&record));
    for (uint64_t index = 1; index <= rows; index++) {
        row_index(&row, hash_slot(key), big.id, index);
        batch_put(batch, store_family(store, 1), buf_slice(&row), SLICE_LITERAL("row"));
    }
    ck_assert_int_eq(store_write(store, batch), OK);
    batch_free(batch);
    buf_free(&row);
    buf_free(&record);
}

static void count_finding(void *count, slot_t slot, const char *text)
{
    (void)slot, (void)text;
    ++*(unsigned *)count;
}

static unsigned findings_with(enum obj_type type, uint64_t rows)
{
    struct check_rows *totals = xcalloc(1, sizeof *totals);
    unsigned count = 0;
    enum err e;

    put_value(type, rows);
    e = check_rows(store, store_family(store, 1), totals, count_finding, &count);
    free(totals);
    ck_assert_int_eq(e, OK);
    return count;
}

START_TEST(check_rows__reports_a_document_with_a_missing_or_a_surplus_page)
{
    ck_assert_uint_eq(findings_with(OBJ_JSON, COUNTED - 1), 1);
    ck_assert_uint_eq(findings_with(OBJ_JSON, COUNTED), 0);
    ck_assert_uint_eq(findings_with(OBJ_JSON, COUNTED + 1), 1);
}
END_TEST

START_TEST(check_rows__accepts_a_string_whose_empty_chunks_have_no_rows)
{
    ck_assert_uint_eq(findings_with(OBJ_STRING, 1), 0);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, check_rows__reports_a_document_with_a_missing_or_a_surplus_page);
    tcase_add_test(tests, check_rows__accepts_a_string_whose_empty_chunks_have_no_rows);
    return suite_run("check_rows", tests);
}
