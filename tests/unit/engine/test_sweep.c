/*
 * test_sweep.c - eviction from a slot with many keys: the table stays even, and what is used stays in memory.
 */
#include "tests/unit/engine/harness.h"
#include "tests/unit/suite.h"

#include "base/clock.h"
#include "base/hash.h"
#include "engine/set/cache/cache.h"

#include <stdio.h>

/*
 * The objects' part of the budget fills two thirds of a table: an order of eviction that is uneven by half overflows a part of it. The
 * index of cold keys takes the rest.
 */
enum { BUDGET = (1700 + 1070) << 10, KEYS = 100000, HOT = 500, DRAIN_EVERY = 2000, RUN_MAX = 400 };

static struct harness *h;

static void put(const char *format, unsigned number)
{
    char key[32];

    snprintf(key, sizeof key, format, number);
    harness_put(h, key, SLICE_LITERAL("value"));
}

/* Returns whether it came from the store. */
static bool get(const char *format, unsigned number)
{
    uint64_t loads = atomic_load(&cache_of(h->set)->loads);
    char key[32];
    struct obj *o = NULL;

    snprintf(key, sizeof key, format, number);
    if (txn_read(harness_begin(h, key, NULL), slice_str(key), OBJ_STRING, &o) != OK)
        ck_abort_msg("%s is missing", key);
    harness_end(h);
    return atomic_load(&cache_of(h->set)->loads) != loads;
}

static void open_cold(void)
{
    h = harness_open(BUDGET);
    for (unsigned i = 0; i < KEYS; i++) {
        put("{a}%u", i);
        if (i % DRAIN_EVERY == 0)
            ck_assert_int_eq(set_drain(h->set), OK);
    }
    for (unsigned i = 0; i < HOT; i++)
        put("hot:%u", i);
    harness_cool(h);
}

static void close_harness(void)
{
    harness_close(h);
}

/* No other thread changes it while nothing is dirty. */
static const struct table *large_table(void)
{
    return &set_space(h->set, 0)->slots[hash_slot(SLICE_LITERAL("a"))].table;
}

/* Cells in a row without an empty one: what a look-up may have to probe. */
static uint32_t longest_run(void)
{
    const struct table *table = large_table();
    uint32_t longest = 0;

    for (uint32_t i = 0, run = 0; i < table->capacity; i++) {
        run = table_at(table, i) != NULL ? run + 1 : 0;
        longest = run > longest ? run : longest;
    }
    return longest;
}

START_TEST(sweep__leaves_no_long_runs_in_the_table_of_a_large_slot)
{
    for (unsigned i = 0; i < KEYS; i++) {
        (void)get("{a}%u", i);
        if (i % DRAIN_EVERY == 0)
            ck_assert_uint_lt(longest_run(), RUN_MAX);
    }
    ck_assert_uint_gt(atomic_load(&cache_of(h->set)->evictions), KEYS / 2);
    ck_assert_uint_gt(large_table()->used, large_table()->capacity * 6 / 10);
}
END_TEST

/* Reads each key of the large slot once, and the hot keys in between again and again; returns how often those were loaded. */
static unsigned loads_of_hot(const char *format)
{
    unsigned loads = 0;

    for (unsigned i = HOT; i < KEYS; i++) {
        (void)get("{a}%u", i);
        loads += get(format, i % HOT);
    }
    return loads;
}

START_TEST(sweep__keeps_the_hot_keys_of_a_large_slot)
{
    ck_assert_uint_lt(loads_of_hot("{a}%u"), 2 * HOT);
}
END_TEST

START_TEST(sweep__keeps_the_hot_keys_of_small_slots_beside_a_large_one)
{
    ck_assert_uint_lt(loads_of_hot("hot:%u"), 2 * HOT);
}
END_TEST

START_TEST(sweep__follows_a_smaller_budget_without_commands)
{
    for (unsigned i = 0; i < KEYS / 5; i++)
        (void)get("{a}%u", i);
    ck_assert_int_gt(atomic_load(&cache_of(h->set)->bytes), BUDGET / 3);
    set_budget(h->set, BUDGET / 10);
    while (atomic_load(&cache_of(h->set)->bytes) > BUDGET / 10)
        clock_nap_ms(1);
    ck_assert_int_gt(atomic_load(&cache_of(h->set)->bytes), BUDGET / 40); /* the index may take half of what is left */
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_checked_fixture(tests, open_cold, close_harness);
    tcase_add_test(tests, sweep__leaves_no_long_runs_in_the_table_of_a_large_slot);
    tcase_add_test(tests, sweep__keeps_the_hot_keys_of_a_large_slot);
    tcase_add_test(tests, sweep__keeps_the_hot_keys_of_small_slots_beside_a_large_one);
    tcase_add_test(tests, sweep__follows_a_smaller_budget_without_commands);
    return suite_run("sweep", tests);
}
