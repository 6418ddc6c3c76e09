/*
 * test_compaction.c - a compaction of a family goes in small steps, frees what was deleted, and leaves alone what it was not asked for.
 */
#include "tests/unit/suite.h"

#include "base/clock.h"
#include "base/rng.h"
#include "engine/key/row.h"
#include "engine/store/compaction.h"
#include "engine/store/store.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <unistd.h>

enum { UID = 1, FILES = 16, ROWS = 4096, VALUE_BYTES = 400, FILE_BYTES = ROWS / FILES * VALUE_BYTES, KEPT_EVERY = 64 };

static char dir[64];
static struct store *store;
static struct buf key;
static atomic_uint files_deleted;
static thread_local unsigned files_deleted_here;

/* Stands in for the C library's function, also in RocksDB, and counts the sorted files. */
int unlink(const char *name)
{
    if (strstr(name, ".sst") != NULL) {
        files_deleted_here++;
        atomic_fetch_add(&files_deleted, 1);
    }
    return unlinkat(AT_FDCWD, name, 0);
}

static struct slice key_of(unsigned row)
{
    row_key(&key, (slot_t)(row * (SLOTS / ROWS)), 0, SLICE_LITERAL("key"));
    return buf_slice(&key);
}

/* Files that overlap nothing go to the last level. */
static void ingest(unsigned first, unsigned end)
{
    uint64_t value[VALUE_BYTES / 8], bytes;
    char path[96];
    struct sst *w;
    struct rng rng;

    rng_seed(&rng, first + 1);
    snprintf(path, sizeof path, "%s/new.sst", dir);
    ck_assert_int_eq(sst_open(store, path, &w), OK);
    for (unsigned row = first; row < end; row++) {
        for (size_t i = 0; i < VALUE_BYTES / 8; i++)
            value[i] = rng_next(&rng);
        ck_assert_int_eq(sst_put(w, key_of(row), slice_of(value, sizeof value)), OK);
    }
    ck_assert_int_eq(sst_finish(w, &bytes), OK);
    sst_free(w);
    ck_assert_int_eq(store_ingest(store, store_family(store, UID), path), OK);
}

/* One small file of deletions reaches over all others. */
static void setup(void)
{
    struct store_options options = {.path = dir, .block_cache_bytes = 1 << 20, .write_buffer_bytes = 1 << 20};
    struct batch *b = batch_new();
    struct family *old;

    strcpy(dir, "/tmp/cairn-compaction-XXXXXX");
    ck_assert(mkdtemp(dir) != NULL);
    ck_assert_int_eq(store_open(&options, &store), OK);
    ck_assert_int_eq(store_family_create(store, UID, 1, &old), OK);
    for (unsigned file = 0; file < FILES; file++)
        ingest(file * (ROWS / FILES), (file + 1) * (ROWS / FILES));
    for (unsigned row = 0; row < ROWS; row++)
        if (row % KEPT_EVERY != 0)
            batch_delete(b, store_family(store, UID), key_of(row));
    ck_assert_int_eq(store_write(store, b), OK);
    ck_assert_int_eq(store_flush_begin(store), OK);
    ck_assert_int_eq(store_flush_await(store), OK);
    batch_free(b);
}

static void teardown(void)
{
    char command[96];

    store_close(store);
    buf_free(&key);
    snprintf(command, sizeof command, "rm -rf %s", dir);
    ck_assert(system(command) == 0); /* NOLINT(cert-env33-c) */
}

/* Compacts the first so many ranges. Returns the most that one step has freed. */
static int64_t compact(unsigned ranges)
{
    struct compaction c = {.uid = UID, .step_bytes = FILE_BYTES * 3 / 2};
    int64_t most = 0;

    for (unsigned i = 0; i < ranges; i++)
        c.wanted[i] = true;
    for (unsigned steps = 0; !c.done; steps++) {
        ck_assert_uint_lt(steps, 100);
        ck_assert_int_eq(compaction_step(store, &c), OK);
        most = c.freed_bytes > most ? c.freed_bytes : most;
    }
    ck_assert_uint_eq(compaction_bytes_left(store, &c), 0);
    compaction_fini(&c);
    for (unsigned row = 0; row < ROWS; row++) {
        struct store_value value = {0};

        ck_assert_int_eq(store_get(store, store_family(store, UID), STORE_DISK, key_of(row), &value),
                         row % KEPT_EVERY == 0 ? OK : ERR_NOT_FOUND);
        store_value_free(&value);
    }
    return most;
}

START_TEST(compaction__frees_all_deleted_rows_in_steps_of_a_few_files)
{
    ck_assert_uint_eq(compaction_count_rows(store, UID).deletions, ROWS - ROWS / KEPT_EVERY);
    ck_assert_int_lt(compact(COMPACTION_RANGES), FILE_BYTES * 5 / 2);
    ck_assert_uint_eq(compaction_count_rows(store, UID).deletions, 0);
    ck_assert_uint_eq(compaction_count_rows(store, UID).rows, ROWS / KEPT_EVERY);
}
END_TEST

START_TEST(compaction__leaves_the_files_of_other_ranges_alone)
{
    (void)compact(COMPACTION_RANGES / 2);
    ck_assert_uint_eq(compaction_count_rows(store, UID).rows, ROWS / 2 + ROWS / 2 / KEPT_EVERY);
}
END_TEST

START_TEST(compaction__files_that_a_cursor_has_kept_are_deleted_in_the_background)
{
    struct cursor *c = NULL;
    unsigned before;

    ck_assert_int_eq(cursor_open(store, store_family(store, UID), STORE_DISK, SLICE_LITERAL("\0"), SLICE_LITERAL("\xff"), &c), OK);
    (void)compact(COMPACTION_RANGES);
    before = atomic_load(&files_deleted);
    files_deleted_here = 0;
    cursor_close(c);
    ck_assert_uint_eq(files_deleted_here, 0);
    while (atomic_load(&files_deleted) < before + FILES) /* until the test's time limit */
        clock_nap_ms(1);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, compaction__frees_all_deleted_rows_in_steps_of_a_few_files);
    tcase_add_test(tests, compaction__leaves_the_files_of_other_ranges_alone);
    tcase_add_test(tests, compaction__files_that_a_cursor_has_kept_are_deleted_in_the_background);
    return suite_run("compaction", tests);
}
