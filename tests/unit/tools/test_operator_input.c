/*
 * test_operator_input.c - what people type or save for cairn-snapshot: times, log entries, URLs, files with a byte-order mark.
 */
#include "base/bom.h"
#include "tests/unit/suite.h"
#include "tools/cli/link_url.h"
#include "tools/snapshot/common/moment.h"

static const msec_t NOW_MS = 1709164800123; /* 2024-02-29 00:00:00.123 UTC */

START_TEST(moment__reads_names_and_relative_times)
{
    static const struct {
        const char *text;
        msec_t ago_ms;
    } rows[] = {
        {"now", 0},
        {" Now ", 0},
        {"10 minutes ago", 600000},
        {"1h 30m ago", 5400000},
        {"1.5hours ago", 5400000},
        {"An hour ago", 3600000},
        {"1 week 2 days 3 s ago", 777603000},
        {"20240229-000000-123", 0},
        {"20240229-000000", 123},
        {"2024-02-29", 123},
        {"@1709164799.5", 623},
    };
    char text[MOMENT_TEXT_MAX];
    struct moment m;

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        ck_assert_msg(moment_parse(rows[i].text, NOW_MS, &m) && m.time_ms == NOW_MS - rows[i].ago_ms, "%s", rows[i].text);
    ck_assert_str_eq(moment_format(NOW_MS, text), "2024-02-29T00:00:00.123Z");
}
END_TEST

START_TEST(moment__refuses_what_is_unclear)
{
    static const char *const texts[] = {
        "", "ago", "10 ago", "10 minutes", "-1 hour ago", "1 month ago", "minutes ago", "1 hour ago now", "now 1", "999999999 weeks ago",
        "1709164800", "20240230-000000", "20240229-0000", "20240229-000000-1", "@", "@1x", "1969-12-31", "12:00",
    };
    struct moment m;

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        ck_assert_msg(!moment_parse(texts[i], NOW_MS, &m), "%s", texts[i]);
}
END_TEST

START_TEST(url__sets_only_what_it_names)
{
    struct link_options o = {.host = "127.0.0.1", .port = "6379", .user = "given"};
    char strings[LINK_URL_BYTES_MAX];

    ck_assert_int_eq(link_url_parse("rediss://:p@ss%2f@[::1]", strings, &o), OK);
    ck_assert_str_eq(o.host, "::1");
    ck_assert_str_eq(o.port, "6379");
    ck_assert_str_eq(o.user, "given");
    ck_assert_str_eq(o.password, "p@ss/");
    ck_assert(o.tls);
}
END_TEST

START_TEST(bom__refuses_half_characters_of_utf16)
{
    const struct slice files[] = {SLICE_LITERAL("\xFF\xFEx"), SLICE_LITERAL("\xFF\xFE\x3D\xD8"), SLICE_LITERAL("\xFE\xFF\xDD\x11"),
                                  SLICE_LITERAL("\xFF\xFE\x3D\xD8x\0")};
    struct buf text = {0};

    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        ck_assert(!bom_decode(files[i], &text));
    buf_free(&text);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("operator_input");

    tcase_add_test(tests, moment__reads_names_and_relative_times);
    tcase_add_test(tests, moment__refuses_what_is_unclear);
    tcase_add_test(tests, url__sets_only_what_it_names);
    tcase_add_test(tests, bom__refuses_half_characters_of_utf16);
    return suite_run("operator_input", tests);
}
