/*
 * test_num.c - the quick ways to read and write numbers give what the C library gives.
 */
#include "base/num.h"
#include "base/rng.h"
#include "tests/unit/suite.h"

#include <check.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { ROUNDS = 20000 };

START_TEST(num__writes_integers_around_every_power_of_ten)
{
    uint64_t power = 1;

    for (int i = 0; i <= 20; i++, power = i < 20 ? power * 10 : UINT64_MAX)
        for (uint64_t less = 0; less < 2; less++) {
            char text[NUM_TEXT_MAX], wanted[NUM_TEXT_MAX];

            text[num_format_u64(text, power - less)] = '\0';
            snprintf(wanted, sizeof wanted, "%" PRIu64, power - less);
            ck_assert_str_eq(text, wanted);
        }
}
END_TEST

START_TEST(num__reads_decimals_as_strtod_does)
{
    static const char signs[] = "0001234567890123456789..-";
    struct rng rng;

    rng_seed(&rng, suite_seed(5));
    for (int i = 0; i < ROUNDS; i++) {
        char text[20] = "", *end;
        double value = 0, wanted;
        bool read;

        for (size_t k = 1 + rng_below(&rng, sizeof text - 1); k-- > 0;)
            text[k] = signs[rng_below(&rng, sizeof signs - 1)];
        wanted = strtod(text, &end);
        read = num_parse_double(slice_str(text), &value);
        ck_assert_msg(read == (*end == '\0') && (!read || (value == wanted && !signbit(value) == !signbit(wanted))), "%s", text);
    }
}
END_TEST

START_TEST(num__writes_doubles_with_the_fewest_digits)
{
    static const char *const texts[] = {"0.1", "-2.5", "0.30000000000000004", "1e+23", "5e-324", "1.5e-310", "3.141592653589793",
                                        "1.7976931348623157e+308", "100.001", "123456789012.345"};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        char text[NUM_TEXT_MAX];

        text[num_format_double(text, strtod(texts[i], NULL))] = '\0';
        ck_assert_str_eq(text, texts[i]);
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("num");

    tcase_add_test(tests, num__writes_integers_around_every_power_of_ten);
    tcase_add_test(tests, num__reads_decimals_as_strtod_does);
    tcase_add_test(tests, num__writes_doubles_with_the_fewest_digits);
    return suite_run("num", tests);
}
