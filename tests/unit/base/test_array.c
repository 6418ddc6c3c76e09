/*
 * test_array.c - array_sort orders any number of items.
 */
#include "base/array.h"
#include "tests/unit/suite.h"

#include "base/rng.h"

#include <stdio.h>

enum { SEED = 31 };

static const size_t counts[] = {0, 1, 2, 32768, 32769, 65536, 100000, 140000};

static int ascending(const void *left, const void *right)
{
    size_t a = *(const size_t *)left, b = *(const size_t *)right;

    return (a > b) - (a < b);
}

START_TEST(array__sorting_a_permutation_restores_its_order)
{
    size_t count = counts[_i], misplaced = 0, *items = array_grow(NULL, count, sizeof *items);
    struct rng rng;

    rng_seed(&rng, SEED);
    for (size_t i = 0; i < count; i++) {
        size_t other = rng_below(&rng, i + 1);

        items[i] = other < i ? items[other] : 0;
        items[other] = i / 2;
    }
    array_sort(items, count, sizeof *items, ascending);
    for (size_t i = 0; i < count; i++)
        misplaced += items[i] != i / 2;
    ck_assert_uint_eq(misplaced, 0);
    array_free(items);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("array");

    (void)printf("seed %d\n", SEED);
    tcase_set_timeout(tests, 300);
    tcase_add_loop_test(tests, array__sorting_a_permutation_restores_its_order, 0, sizeof counts / sizeof *counts);
    return suite_run("array", tests);
}
