/*
 * test_sweep_regions.c - eviction by region empties whole pages, which eviction by the clock does not.
 */
#include "tests/unit/engine/harness.h"
#include "tests/unit/suite.h"

#include "base/clock.h"
#include "engine/set/set_priv.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS = 150000, VALUE_BYTES = 200, PAGE_BYTES = 4096, BUDGET = 256 << 20 };

static struct harness *h;

/* All keys are in memory and clean afterwards. */
static void open_with(unsigned keys, size_t value_bytes)
{
    uint8_t *value = calloc(1, value_bytes);

    ck_assert_ptr_nonnull(value);
    h = harness_open(BUDGET);
    for (unsigned i = 0; i < keys; i++) {
        char key[32];

        (void)snprintf(key, sizeof key, "key:%u", i);
        harness_put(h, key, slice_of(value, value_bytes));
    }
    ck_assert_int_eq(set_drain(h->set), OK);
    free(value);
}

static int by_number(const void *a, const void *b)
{
    uintptr_t x = *(const uintptr_t *)a, y = *(const uintptr_t *)b;

    return (x > y) - (x < y);
}

/* In how many pages an object begins. */
static size_t pages_in_use(void)
{
    static uintptr_t pages[KEYS];
    size_t count = 0, different = 0;

    for (unsigned number = 0; number < SLOTS; number++) {
        const struct table *table = &set_space(h->set, 0)->slots[number].table;

        pthread_mutex_lock(&h->set->locks[number]);
        for (uint32_t i = 0; i < table->capacity; i++)
            if (table_at(table, i) != NULL)
                pages[count++] = (uintptr_t)table_at(table, i) / PAGE_BYTES;
        pthread_mutex_unlock(&h->set->locks[number]);
    }
    qsort(pages, count, sizeof *pages, by_number);
    for (size_t i = 0; i < count; i++)
        different += i == 0 || pages[i] != pages[i - 1];
    return different;
}

/* Lets the background thread evict half of the objects. Returns the percentage of their pages that is still in use. */
static size_t evict_half(void)
{
    size_t before = pages_in_use();
    int64_t half = atomic_load(&h->set->bytes) / 2;

    set_budget(h->set, (uint64_t)half);
    while (atomic_load(&h->set->bytes) > half)
        clock_nap_ms(1);
    ck_assert_int_gt(atomic_load(&h->set->bytes), half / 2);
    return pages_in_use() * 100 / before;
}

START_TEST(sweep__by_the_clock_leaves_nearly_all_pages_in_use)
{
    open_with(KEYS, VALUE_BYTES);
    set_evict_by_region(h->set, true);
    set_evict_by_region(h->set, false);
    ck_assert_uint_gt(evict_half(), 90);
    harness_close(h);
}
END_TEST

START_TEST(sweep__by_region_frees_about_as_many_pages_as_it_evicts)
{
    open_with(KEYS, VALUE_BYTES);
    set_evict_by_region(h->set, true);
    ck_assert_uint_lt(evict_half(), 65);
    harness_close(h);
}
END_TEST

START_TEST(sweep__keeps_to_the_clock_when_objects_are_large)
{
    open_with(1000, 20000);
    set_evict_by_region(h->set, true);
    ck_assert(!atomic_load(&h->set->by_region));
    harness_close(h);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_set_timeout(tests, 120);
    tcase_add_test(tests, sweep__by_the_clock_leaves_nearly_all_pages_in_use);
    tcase_add_test(tests, sweep__by_region_frees_about_as_many_pages_as_it_evicts);
    tcase_add_test(tests, sweep__keeps_to_the_clock_when_objects_are_large);
    return suite_run("sweep_regions", tests);
}
