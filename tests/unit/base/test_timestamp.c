/*
 * test_timestamp.c - one instant in every notation that is accepted, and text that must not become a time.
 */
#include "base/timestamp.h"
#include "tests/unit/suite.h"

static const msec_t MIDNIGHT_MS = 1709164800000; /* 2024-02-29 00:00:00 UTC */

START_TEST(timestamp__reads_dates_times_and_zones)
{
    static const struct {
        const char *text;
        msec_t after_midnight_ms;
    } rows[] = {
        {"2024-02-29", 0},
        {" 2024-2-29 UTC ", 0},
        {"2024-02-29T00:01", 60000},
        {"2024-02-29 0:00:01", 1000},
        {"2024-02-29t00:00:01.5z", 1500},
        {"2024-02-29T00:00:01,123456789+00:00", 1123},
        {"2024-02-28 23:59:59.9995 GMT", 0},
        {"2024-02-29 00:00:00+00", 0},
        {"2024-02-29T02:00:00+02:00", 0},
        {"2024-02-29 05:30:00 +0530", 0},
        {"2024-02-28 16:00-08", 0},
        {"2024-02-29 02:00 UTC+2", 0},
    };
    msec_t time_ms;

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        ck_assert_msg(timestamp_parse(rows[i].text, &time_ms) && time_ms == MIDNIGHT_MS + rows[i].after_midnight_ms, "%s", rows[i].text);
}
END_TEST

START_TEST(timestamp__refuses_what_is_ambiguous_or_does_not_exist)
{
    static const char *const texts[] = {
        "", "2023-02-29", "2024-04-31", "2024-00-10", "2024-13-01", "24-02-29", "01/02/2024", "2024-02-29T", "2024-02-29 10",
        "2024-02-29-10", "2024-02-29 24:00", "2024-02-29 10:60", "2024-02-29 10:00:00.", "2024-02-29 10:00 PM", "2024-02-29 10:00 CET",
        "2024-02-29 10:00+15", "2024-02-29 10:00+02:", "2024-02-29 10:00+020",
    };
    msec_t time_ms;

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        ck_assert_msg(!timestamp_parse(texts[i], &time_ms), "%s", texts[i]);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("timestamp");

    tcase_add_test(tests, timestamp__reads_dates_times_and_zones);
    tcase_add_test(tests, timestamp__refuses_what_is_ambiguous_or_does_not_exist);
    return suite_run("timestamp", tests);
}
