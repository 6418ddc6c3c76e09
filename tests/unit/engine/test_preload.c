/*
 * test_preload.c - which keys txn_preload brings into memory, and which it leaves alone.
 */
#include "tests/unit/engine/harness.h"
#include "tests/unit/suite.h"

#include "base/hash.h"
#include "engine/set/cache/key_index.h"
#include "engine/set/txn/internal.h"

enum { KEYS = 5 };

static const char *const names[KEYS] = {"{a}1", "{a}2", "{a}1", "{a}absent", "{b}1"};
static struct harness *h;

static void put(const char *key, const char *value)
{
    struct txn *t = harness_begin(h, key, NULL);
    struct obj *o = NULL;

    ck_assert(txn_write_or_create(t, slice_str(key), OBJ_STRING, &o, NULL) == OK);
    obj_value_set(o, slice_str(value));
    txn_changed(t, o);
    harness_end_as(h, "SOME WORDS");
}

static void open_cold(void)
{
    h = harness_open(1 << 20);
    put("{a}1", "old");
    put("{a}2", "old");
    put("{a}3", "old");
    put("{b}1", "old");
    harness_cool(h);
}

static void close_harness(void)
{
    harness_close(h);
}

/* How many objects came. */
static uint64_t preload(struct txn_preloaded *done)
{
    struct set_figures before, after;
    struct slice keys[KEYS];

    for (size_t i = 0; i < KEYS; i++)
        keys[i] = slice_str(names[i]);
    set_figures(h->set, &before);
    txn_preload(h->txn, 0, keys, KEYS, done);
    set_figures(h->set, &after);
    ck_assert_uint_eq(after.hits + after.misses, before.hits + before.misses);
    return after.loads - before.loads;
}

START_TEST(preload__does_not_ask_for_a_key_that_the_index_excludes)
{
    struct txn_preloaded done = {0};

    ck_assert_uint_eq(preload(&done), 3);
    ck_assert_uint_eq(done.absent, 0);
}
END_TEST

START_TEST(preload__loads_each_key_once_and_counts_the_absent)
{
    struct txn_preloaded done = {0};

    set_stop_world(h->set);
    key_index_drop(h->set, &set_space(h->set, 0)->slots[hash_slot(SLICE_LITERAL("a"))]);
    set_go_on(h->set);
    ck_assert_uint_eq(preload(&done), 3);
    ck_assert_uint_eq(done.absent, 1);
    ck_assert_uint_eq(preload(&done), 0);
}
END_TEST

START_TEST(preload__does_not_replace_what_memory_knows_better)
{
    struct obj *o = NULL;

    put("{a}1", "new");
    ck_assert_uint_eq(preload(&(struct txn_preloaded){0}), 2);
    ck_assert(txn_read(harness_begin(h, "{a}1", NULL), SLICE_LITERAL("{a}1"), OBJ_STRING, &o) == OK);
    ck_assert(slice_equal(obj_value(o), SLICE_LITERAL("new")));
    harness_end(h);
}
END_TEST

START_TEST(preload__leaves_a_hidden_slot_alone)
{
    set_hide(h->set, hash_slot(SLICE_LITERAL("a")), true);
    ck_assert_uint_eq(preload(&(struct txn_preloaded){0}), 1);
}
END_TEST

START_TEST(preload__counts_the_bytes_of_a_row_that_is_too_long_to_keep)
{
    static char value[600000];
    struct txn_preloaded done = {0};

    memset(value, 'v', sizeof value - 1);
    put("{a}2", value);
    harness_cool(h);
    ck_assert_uint_eq(preload(&done), 2);
    ck_assert_uint_ge(done.bytes, sizeof value);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_checked_fixture(tests, open_cold, close_harness);
    tcase_add_test(tests, preload__does_not_ask_for_a_key_that_the_index_excludes);
    tcase_add_test(tests, preload__loads_each_key_once_and_counts_the_absent);
    tcase_add_test(tests, preload__does_not_replace_what_memory_knows_better);
    tcase_add_test(tests, preload__leaves_a_hidden_slot_alone);
    tcase_add_test(tests, preload__counts_the_bytes_of_a_row_that_is_too_long_to_keep);
    return suite_run("preload", tests);
}
