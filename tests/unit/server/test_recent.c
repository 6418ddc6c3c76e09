/*
 * test_recent.c - what INFO events and INFO history remember, and their bounds.
 */
#include "base/log.h"
#include "server/stat/recent.h"
#include "server/stat/trend.h"
#include "tests/unit/suite.h"

static struct buf text;

static const char *section(void (*write)(void *context, struct buf *out), void *context)
{
    buf_clear(&text);
    write(context, &text);
    buf_append_byte(&text, 0);
    return (const char *)text.data;
}

static size_t count_of(const char *in, const char *part)
{
    size_t count = 0;

    for (const char *at = strstr(in, part); at != NULL; at = strstr(at + 1, part))
        count++;
    return count;
}

static void be_quiet(void)
{
    log_level_set(LOG_NOTHING);
}

static void clean_up(void)
{
    buf_free(&text);
}

START_TEST(events__keep_the_latest_whatever_the_log_level_is)
{
    struct recent *r = recent_new();
    const char *lines;

    for (int i = 0; i < RECENT_KEPT + 3; i++)
        log_event(LOG_NOTICE, "backup_saved taken_ms=%d", i);
    lines = section(recent_write, r);
    ck_assert_uint_eq(count_of(lines, "\r\n"), RECENT_KEPT);
    ck_assert_ptr_eq(strstr(lines, "event_3:"), lines);
    ck_assert_ptr_nonnull(strstr(lines, " backup backup_saved taken_ms=3\r\nevent_4:"));
    recent_free(r);
    log_event(LOG_NOTICE, "backup_saved taken_ms=0"); /* must not reach the freed ring */
}
END_TEST

START_TEST(events__leave_out_what_could_name_a_key)
{
    struct recent *r = recent_new();

    log_event(LOG_WARNING, "damage_skips_change key=secret");
    log_event(LOG_WARNING, "store_damaged file=000007.sst error=\"secret\"");
    log_event(LOG_WARNING, "slot_migration name=a operation=export state=failed slots=1 keys=2 message=\"secret\"");
    ck_assert_uint_eq(count_of(section(recent_write, r), "\r\n"), 2);
    ck_assert_uint_eq(count_of(section(recent_write, r), "secret"), 0);
    recent_free(r);
}
END_TEST

START_TEST(events__are_one_bounded_line_each)
{
    struct recent *r = recent_new();
    const char *line;

    log_event(LOG_WARNING, "archive_failed error=\"a,b\r\nrole:master\xff%900s\"", "");
    line = strstr(section(recent_write, r), "archive_failed");
    ck_assert_ptr_nonnull(strstr(line, "\"a;b??role:master? "));
    ck_assert_uint_eq(strlen(line), RECENT_TEXT_MAX + strlen("\r\n"));
    recent_free(r);
}
END_TEST

static void sample(struct trend *t, msec_t now_ms, uint64_t commands)
{
    trend_sample(t, now_ms, (const uint64_t[TREND_COUNTERS]){[TREND_COMMANDS] = commands});
}

START_TEST(history__has_one_rate_a_step_across_pauses_and_resets)
{
    struct trend *t = trend_new();

    sample(t, 1000, 500);
    sample(t, 2900, 600);
    ck_assert_ptr_nonnull(strstr(section(trend_write, t), "history_commands_per_sec:\r\n"));
    sample(t, 3000, 700);
    sample(t, 9000, 760); /* the process stood still for three steps */
    sample(t, 11000, 14); /* the counter was reset */
    ck_assert_ptr_nonnull(strstr(section(trend_write, t), "history_commands_per_sec:100 10 10 10 7\r\n"));
    trend_free(t);
}
END_TEST

START_TEST(history__forgets_the_oldest_steps)
{
    struct trend *t = trend_new();
    uint64_t total = 0;

    for (msec_t step = 0; step <= TREND_STEPS + 5; step++) {
        total += (uint64_t)step * TREND_STEP_MS / 1000;
        sample(t, step * TREND_STEP_MS, total);
    }
    ck_assert_ptr_nonnull(strstr(section(trend_write, t), "history_commands_per_sec:6 7 8 "));
    ck_assert_uint_eq(count_of(section(trend_write, t), " "), (size_t)TREND_COUNTERS * (TREND_STEPS - 1));
    trend_free(t);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("recent");

    tcase_add_checked_fixture(tests, be_quiet, clean_up);
    tcase_add_test(tests, events__keep_the_latest_whatever_the_log_level_is);
    tcase_add_test(tests, events__leave_out_what_could_name_a_key);
    tcase_add_test(tests, events__are_one_bounded_line_each);
    tcase_add_test(tests, history__has_one_rate_a_step_across_pauses_and_resets);
    tcase_add_test(tests, history__forgets_the_oldest_steps);
    return suite_run("recent", tests);
}
