/*
 * test_work_budget.c - what a transaction may do on a worker, and the check before its first write.
 */
#include "engine/set/txn/work_budget.h"

#include <stdio.h>

#include "engine/set/txn/forecast.h"
#include "engine/type/common/element_walk.h"
#include "engine/type/sets/sets.h"
#include "tests/unit/engine/harness.h"
#include "tests/unit/suite.h"

#define KEY SLICE_LITERAL("key")

enum { SMALL = 2000, LARGE = 6000 };

static struct harness *h;

static void setup(void)
{
    h = harness_open(16 << 20);
}

static void teardown(void)
{
    harness_abort(h);
    harness_close(h);
}

static struct txn *begin(bool may_wait)
{
    h->may_wait = may_wait;
    return harness_begin(h, "key", NULL);
}

static void fill(int members)
{
    struct txn *t = begin(true);
    struct obj *o = txn_create(t, KEY, OBJ_SET);

    for (int i = 0; i < members; i++) {
        char name[16];
        bool added;

        snprintf(name, sizeof name, "m%d", i);
        ck_assert_int_eq(sets_add(t, o, slice_str(name), &added), OK);
    }
    harness_end_as(h, "SOME WORDS");
}

/* Leaves only the record of the set in memory. Returns whether a pool thread finds it large. */
static bool fill_on_disk(int members)
{
    struct forecast f = {.needs_record = true, .reads_if_large = WORK_UNBOUNDED};

    fill(members);
    harness_cool(h);
    ck_assert_int_eq(forecast_charge(begin(true), &f, KEY), OK);
    ck_assert_uint_eq(f.loads, 1);
    harness_abort(h);
    return f.has_large_key;
}

START_TEST(work_budget__is_shared_by_all_kinds_of_work)
{
    struct txn *t = begin(false);

    ck_assert_int_eq(work_charge(t, WORK_ROW, WORK_ROWS_MAX / 2), OK);
    ck_assert_int_eq(work_charge(t, WORK_BYTE, WORK_BUDGET_NS / WORK_BYTE / 2), OK);
    ck_assert_int_eq(work_charge(t, WORK_STEP, 1), ERR_COLD);
}
END_TEST

START_TEST(work_budget__is_not_used_up_by_checks_or_refusals)
{
    struct txn *t = begin(false);

    ck_assert_int_eq(work_check(t, WORK_ROW, WORK_ROWS_MAX), OK);
    ck_assert_int_eq(work_charge(t, WORK_READ, UINT64_C(1) << 63), ERR_COLD); /* the product would overflow to 0 */
    ck_assert_int_eq(work_charge_unbounded(t), ERR_COLD);
    ck_assert_int_eq(work_charge(t, WORK_ROW, WORK_ROWS_MAX), OK);
}
END_TEST

START_TEST(work_budget__is_renewed_for_each_transaction)
{
    ck_assert_int_eq(work_charge(begin(false), WORK_ROW, WORK_ROWS_MAX), OK);
    harness_abort(h);
    ck_assert_int_eq(work_charge(begin(false), WORK_ROW, WORK_ROWS_MAX), OK);
}
END_TEST

START_TEST(work_budget__has_no_limit_after_a_change_or_on_a_pool_thread)
{
    struct txn *t = begin(false);

    txn_changed(t, txn_create(t, KEY, OBJ_STRING));
    ck_assert_int_eq(work_charge_unbounded(t), OK);
    harness_end_as(h, "SOME WORDS");
    ck_assert_int_eq(work_charge_unbounded(begin(true)), OK);
}
END_TEST

START_TEST(work_budget__adds_up_walks_that_are_short_one_by_one)
{
    struct element_walk w;
    struct obj *o = NULL;

    fill(SMALL);
    ck_assert_int_eq(txn_read(begin(false), KEY, OBJ_SET, &o), OK);
    for (int i = 0; i < WORK_ROWS_MAX / SMALL; i++) {
        ck_assert_int_eq(element_walk_begin(h->txn, o, &w), OK);
        element_walk_end(&w);
    }
    ck_assert_int_eq(element_walk_begin(h->txn, o, &w), ERR_COLD);
}
END_TEST

START_TEST(forecast__charges_nothing_for_a_key_in_memory)
{
    struct forecast f = {.needs_record = true, .reads_if_small = WORK_UNBOUNDED, .reads_if_large = WORK_UNBOUNDED};

    fill(LARGE);
    ck_assert_int_eq(forecast_charge(begin(false), &f, KEY), OK);
    ck_assert_int_eq(work_check(h->txn, WORK_ROW, WORK_ROWS_MAX), OK);
}
END_TEST

START_TEST(forecast__allows_a_few_reads_of_a_key_on_disk)
{
    struct forecast f = {.reads_if_small = 1, .reads_if_large = WORK_UNBOUNDED};
    struct txn *t;

    ck_assert(!fill_on_disk(SMALL));
    t = begin(false);
    for (int i = 0; i < WORK_READS_MAX; i++)
        ck_assert_int_eq(forecast_charge(t, &f, KEY), OK);
    ck_assert_int_eq(forecast_charge(t, &f, KEY), ERR_COLD);
}
END_TEST

START_TEST(forecast__refuses_a_walk_over_a_large_key_on_disk)
{
    struct forecast f = {.reads_if_large = WORK_UNBOUNDED};

    ck_assert(fill_on_disk(LARGE));
    ck_assert_int_eq(forecast_charge(begin(false), &f, KEY), ERR_COLD);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, work_budget__is_shared_by_all_kinds_of_work);
    tcase_add_test(tests, work_budget__is_not_used_up_by_checks_or_refusals);
    tcase_add_test(tests, work_budget__is_renewed_for_each_transaction);
    tcase_add_test(tests, work_budget__has_no_limit_after_a_change_or_on_a_pool_thread);
    tcase_add_test(tests, work_budget__adds_up_walks_that_are_short_one_by_one);
    tcase_add_test(tests, forecast__charges_nothing_for_a_key_in_memory);
    tcase_add_test(tests, forecast__allows_a_few_reads_of_a_key_on_disk);
    tcase_add_test(tests, forecast__refuses_a_walk_over_a_large_key_on_disk);
    return suite_run("work_budget", tests);
}
