/*
 * test_write_delay.c - which writes wait, and how long, while compaction is behind.
 */
#include "tests/unit/suite.h"

#include "engine/set/writer/write_delay.h"

static const struct write_size small = {.bytes = 40};

START_TEST(write_delay__grows_with_the_bytes_or_elements_of_a_write_up_to_its_limit)
{
    atomic_size_t none = 0;

    ck_assert_uint_eq(write_delay_us(100, small, &none), 100);
    ck_assert_uint_eq(write_delay_us(100, (struct write_size){.bytes = 1 << 20}, &none), 6500);
    ck_assert_uint_eq(write_delay_us(100, (struct write_size){.bytes = 200000, .elements = 6400}, &none), 10100);
    ck_assert_uint_eq(write_delay_us(100000, (struct write_size){.bytes = (size_t)4 << 30}, &none), WRITE_DELAY_US_MAX);
    ck_assert_uint_eq(write_delay_us(0, (struct write_size){.bytes = 1 << 20}, &none), 0);
}
END_TEST

START_TEST(write_delay__spares_only_the_first_small_writes_of_a_period)
{
    atomic_size_t exempt = WRITE_DELAY_EXEMPT_BYTES;

    for (int i = 0; i < 32; i++)
        ck_assert_uint_eq(write_delay_us(100000, small, &exempt), 0);
    ck_assert_uint_eq(write_delay_us(100000, small, &exempt), 100000);
}
END_TEST

START_TEST(write_delay__of_a_large_write_leaves_the_exemption_to_small_ones)
{
    atomic_size_t exempt = WRITE_DELAY_EXEMPT_BYTES;

    ck_assert_uint_gt(write_delay_us(100, (struct write_size){.bytes = 1 << 20}, &exempt), 0);
    ck_assert_uint_eq(write_delay_us(100, small, &exempt), 0);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, write_delay__grows_with_the_bytes_or_elements_of_a_write_up_to_its_limit);
    tcase_add_test(tests, write_delay__spares_only_the_first_small_writes_of_a_period);
    tcase_add_test(tests, write_delay__of_a_large_write_leaves_the_exemption_to_small_ones);
    return suite_run("write_delay", tests);
}
