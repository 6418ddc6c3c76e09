/*
 * test_databases.c - which databases a store has: whatever the setting is, and in stores of earlier versions.
 *
 * Those are made here as they were: a family for each database by its number, behind them the stage of full syncs, and the row "databases"
 * once SWAPDB or a full sync had changed the order.
 */
#include "tests/unit/suite.h"

#include "base/check.h"
#include "base/hash.h"
#include "engine/key/record.h"
#include "engine/key/row.h"
#include "engine/set/set.h"
#include "engine/set/slot/journal.h"
#include "engine/store/store.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

enum { TAIL = 1000, CHANGED = 500 };

static char path[64];
static struct store *store;
static struct set *set;

/* ---- A log that nobody writes to ---- */

static lsn_t no_append(void *context, const struct journal_effect *effects, size_t count, struct slice text, struct buf *from)
{
    (void)context, (void)effects, (void)count, (void)text, (void)from;
    return TAIL;
}

static lsn_t tail(void *context)
{
    (void)context;
    return TAIL;
}

static enum err sync_all(void *context, lsn_t lsn)
{
    (void)context, (void)lsn;
    return OK;
}

static void trim(void *context, lsn_t floor)
{
    (void)context, (void)floor;
}

static const struct journal journal = {.append = no_append, .tail = tail, .sync = sync_all, .trim = trim};

/* ---- Stores ---- */

static void open_store(void)
{
    const struct store_options options = {.path = path, .block_cache_bytes = 1 << 20, .write_buffer_bytes = 1 << 20};

    ck_assert(store_open(&options, &store) == OK);
}

static void setup(void)
{
    snprintf(path, sizeof path, "%s/cairn-databases-XXXXXX", getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp");
    ck_assert(mkdtemp(path) != NULL);
    open_store();
}

static void close_all(void)
{
    set_close(set);
    set = NULL;
    store_close(store);
}

static void teardown(void)
{
    char command[128];

    close_all();
    snprintf(command, sizeof command, "rm -rf '%s'", path);
    ck_assert(system(command) == 0);
}

static void put(struct batch *b, unsigned uid, struct buf *key, const void *value, size_t size)
{
    batch_put(b, store_family(store, uid), buf_slice(key), slice_of(value, size));
}

/* A family with one key, changed at this position; 0: no key. floor 0: no floor row. */
static void family(unsigned uid, lsn_t born, lsn_t changed, lsn_t floor)
{
    const struct slice name = SLICE_LITERAL("key");
    const struct record r = {.last_change = changed, .value = SLICE_LITERAL("value")};
    const uint64_t counts[3] = {1, 0, changed};
    struct buf key = {0}, record = {0};
    struct batch *b = batch_new();
    struct family *old = NULL;

    ck_assert(store_family_create(store, uid, born, &old) == OK);
    if (changed != 0) {
        record_encode(&record, &r);
        row_key(&key, hash_slot(name), hash_name(name), name);
        put(b, uid, &key, record.data, record.size);
        row_node(&key, "count", hash_slot(name));
        put(b, uid, &key, counts, sizeof counts);
    }
    row_node(&key, "floor", 0);
    if (floor != 0)
        put(b, uid, &key, &floor, sizeof floor);
    ck_assert(store_write(store, b) == OK);
    ck_assert(store_flush_begin(store) == OK && store_flush_await(store) == OK);
    batch_free(b);
    buf_free(&key);
    buf_free(&record);
}

/* The row that earlier versions wrote. */
static void order(const uint16_t *uids, size_t count)
{
    const lsn_t swapped_at = CHANGED;
    struct buf row = {0};

    buf_append(&row, &swapped_at, sizeof swapped_at);
    buf_append(&row, uids, count * sizeof *uids);
    ck_assert(store_meta_put(store, SLICE_LITERAL("databases"), buf_slice(&row)) == OK);
    buf_free(&row);
}

static enum err start(unsigned databases)
{
    struct set_options options = {.journal = &journal, .databases = databases, .budget_bytes = 1 << 20, .dirty_bytes_max = 1 << 18,
                                  .log_bytes_max = 1 << 20, .log_first = 100};

    close_all();
    open_store();
    options.store = store;
    ck_assert(set_open(&options, &set) == OK);
    return set_start(set);
}

/* ---- */

START_TEST(databases__behind_the_setting_keep_their_keys_and_end_the_start)
{
    family(0, 0, CHANGED, TAIL);
    family(20, 200, CHANGED, TAIL);
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(start(16), ERR_INVALID);
        ck_assert_msg(strstr(err_text(), "database 20") != NULL && strstr(err_text(), "databases 21") != NULL, "%s", err_text());
        ck_assert_int_eq(start(21), OK);
        ck_assert_uint_eq(set_keys(set, 20), 1);
        ck_assert_uint_eq(set_keys(set, 0), 1);
    }
}
END_TEST

START_TEST(databases__lose_what_an_earlier_versions_full_sync_left_half_done)
{
    family(0, 0, CHANGED, TAIL);
    family(7, 0, CHANGED, TAIL); /* written before anything else was: born at 0 as the stage is */
    family(16, 0, 1, TAIL);
    family(17, 1, CHANGED, TAIL);
    family(18, 0, 0, 0);
    ck_assert_int_eq(start(16), OK);
    ck_assert_int_eq(start(32), OK);
    ck_assert_uint_eq(set_keys(set, 7), 1);
    for (unsigned db = 16; db < 32; db++) {
        ck_assert_uint_eq(set_keys(set, db), 0);
        ck_assert_ptr_null(store_family(store, db));
    }
}
END_TEST

START_TEST(databases__have_the_order_that_an_earlier_versions_full_sync_gave_them)
{
    const uint16_t uids[4] = {2, 3, 0, 1}; /* of two databases */

    family(2, 0, 1, TAIL);
    family(3, 1, CHANGED, TAIL);
    family(0, 0, 1, TAIL); /* the next full sync had begun */
    family(5, 300, CHANGED, TAIL);
    order(uids, 4);
    ck_assert_int_eq(start(2), ERR_INVALID);
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(start(8), OK);
        for (unsigned db = 0; db < 8; db++)
            ck_assert_uint_eq(set_keys(set, db), db == 0 || db == 1 || db == 5);
    }
}
END_TEST

START_TEST(databases__each_have_a_family_though_the_earlier_order_was_cut_short)
{
    const uint16_t uids[4] = {4, 5, 6, 7}; /* of four databases, saved again by a start with two */

    family(4, 300, CHANGED, TAIL);
    family(5, 300, CHANGED, TAIL);
    order(uids, 4);
    ck_assert_int_eq(start(8), OK);
    for (unsigned db = 0; db < 8; db++)
        ck_assert_uint_eq(set_keys(set, db), db < 2);
}
END_TEST

START_TEST(databases__can_be_as_many_as_there_may_be)
{
    lsn_t end;

    ck_assert_int_eq(start(SET_DATABASES_MAX), OK);
    ck_assert_int_eq(set_flush_dbs(set, 0, SET_DATABASES_MAX, NULL, &end), OK);
    ck_assert_uint_eq(end, 0);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_set_timeout(tests, 120);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, databases__behind_the_setting_keep_their_keys_and_end_the_start);
    tcase_add_test(tests, databases__lose_what_an_earlier_versions_full_sync_left_half_done);
    tcase_add_test(tests, databases__have_the_order_that_an_earlier_versions_full_sync_gave_them);
    tcase_add_test(tests, databases__each_have_a_family_though_the_earlier_order_was_cut_short);
    tcase_add_test(tests, databases__can_be_as_many_as_there_may_be);
    return suite_run("databases", tests);
}
