/*
 * test_wal_retention.c - which segments of the log are kept, and for whom.
 */
#include "wal_fixture.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log_listener.h"
#include "persistence/segment.h"
#include "tests/unit/suite.h"

START_TEST(wal__keeps_what_recovery_needs_whatever_its_size)
{
    options.retain_bytes = 0;
    open_log();
    help_select(&expected, 0);
    fill_slowly(40);
    wal_keep(wal);
    reads_back(0);
    wal_trim(wal, wal_tail(wal) / 2);
    wal_keep(wal);
    struct wal_figures figures;
    wal_figures(wal, &figures);
    ck_assert_uint_gt(figures.first, 0);
    ck_assert_uint_lt(figures.first, wal_tail(wal) / 2);
    reads_back(figures.first);
    ck_assert_int_eq(help_read(wal, figures.first - 1, &got), ERR_RANGE);
    close_log();
    open_log();
    reads_back(figures.first);
}
END_TEST

START_TEST(wal__keeps_what_is_trimmed_up_to_a_size_and_an_age)
{
    struct wal_figures figures;

    options.retain_bytes = 6000;
    open_log();
    fill_slowly(60);
    wal_trim(wal, wal_tail(wal) + 1);
    wal_keep(wal);
    wal_figures(wal, &figures);
    ck_assert_uint_le(figures.bytes, 6000);
    ck_assert_uint_gt(figures.bytes, 3000);
    wal_retention_set(wal, UINT64_MAX, 60000);
    wal_keep(wal);
    lsn_t first = figures.first;
    wal_figures(wal, &figures);
    ck_assert_uint_eq(figures.first, first);
    disk->now_ms += 60001;
    wal_keep(wal);
    wal_figures(wal, &figures);
    ck_assert_uint_eq(figures.segments, 1);
}
END_TEST

START_TEST(wal__trims_nothing_in_front_of_a_hold)
{
    struct wal_figures figures;

    options.retain_bytes = 0;
    open_log();
    fill_slowly(60);
    lsn_t middle = wal_tail(wal) / 2;
    int hold = wal_hold(wal, middle);
    ck_assert_int_ge(hold, 0);
    wal_trim(wal, wal_tail(wal));
    wal_keep(wal);
    wal_figures(wal, &figures);
    ck_assert_uint_le(figures.first, middle);
    ck_assert_uint_gt(figures.first, 0);
    wal_hold_drop(wal, hold);
    wal_keep(wal);
    wal_figures(wal, &figures);
    ck_assert_uint_gt(figures.first, middle);
}
END_TEST

START_TEST(wal__warns_before_the_disk_is_full)
{
    disk->free_bytes = options.space_reserve + 1000;
    open_log();
    ck_assert(!wal_space_low(wal));
    fill(20);
    ck_assert(wal_space_low(wal));
}
END_TEST

START_TEST(wal__keeps_nothing_for_replicas_while_the_disk_is_nearly_full)
{
    struct wal_figures figures;

    open_log();
    fill_slowly(60);
    wal_trim(wal, wal_tail(wal));
    wal_keep(wal);
    wal_figures(wal, &figures);
    ck_assert_uint_eq(figures.first, 0);
    disk->free_bytes = options.space_reserve - 1;
    close_log();
    open_log();
    ck_assert(wal_space_low(wal));
    wal_trim(wal, wal_tail(wal));
    wal_keep(wal);
    wal_figures(wal, &figures);
    ck_assert_uint_gt(figures.first, 0);
}
END_TEST

/* Fills a log of which neither recovery nor ordinary replicas need anything, and returns its size. */
static uint64_t fill_unneeded(void)
{
    struct wal_figures figures;

    options.retain_bytes = 0;
    open_log();
    fill_slowly(60);
    wal_keep(wal);
    wal_figures(wal, &figures);
    return figures.bytes;
}

static struct wal_figures keep_for_standby(lsn_t from, uint64_t bytes_max)
{
    struct wal_figures figures;

    wal_standby_retention_set(wal, from, bytes_max);
    wal_trim(wal, wal_tail(wal));
    wal_keep(wal);
    wal_figures(wal, &figures);
    return figures;
}

START_TEST(wal__keeps_what_the_standby_needs_and_no_more)
{
    const uint64_t bytes = fill_unneeded();
    const lsn_t middle = wal_tail(wal) / 2;

    ck_assert_uint_eq(keep_for_standby(0, bytes).first, 0);
    ck_assert_uint_gt(keep_for_standby(middle, bytes).first, 0);
    ck_assert_uint_le(keep_for_standby(middle, bytes).first, middle);
    ck_assert_uint_gt(keep_for_standby(middle, 0).first, middle);
}
END_TEST

START_TEST(wal__keeps_at_most_the_limit_for_the_standby)
{
    const uint64_t bytes = fill_unneeded();
    const struct wal_figures figures = keep_for_standby(0, bytes * 3 / 4);

    ck_assert_uint_le(figures.bytes, bytes * 3 / 4);
    ck_assert_uint_gt(figures.segments, 1);
}
END_TEST

START_TEST(wal__gives_the_standby_up_before_space_is_low)
{
    const uint64_t bytes = fill_unneeded();

    disk->free_bytes = options.space_reserve + bytes * 3 / 4;
    close_log();
    open_log();
    ck_assert(!wal_space_low(wal));
    ck_assert_uint_gt(keep_for_standby(0, UINT64_MAX).first, 0);
    ck_assert_uint_gt(keep_for_standby(0, UINT64_MAX).segments, 1);
}
END_TEST

static void count_release(void *context, const char *text)
{
    *(unsigned *)context += strstr(text, "standby_log_released") != NULL;
}

/* How often the log warns while it is shortened. */
static unsigned warnings_of(lsn_t from, uint64_t bytes_max)
{
    unsigned count = 0;

    log_listener_set(&count, count_release);
    keep_for_standby(from, bytes_max);
    log_listener_remove(&count);
    return count;
}

START_TEST(wal__warns_once_when_it_passes_the_position_of_the_standby)
{
    const uint64_t bytes = fill_unneeded();
    const lsn_t from = wal_tail(wal) / 4;

    ck_assert_uint_eq(warnings_of(from, bytes), 0);
    ck_assert_uint_eq(warnings_of(from, bytes / 2), 1);
    ck_assert_uint_eq(warnings_of(from, 1), 0);
}
END_TEST

/* After a restart the position is 0, which lies before the first segment. */
START_TEST(wal__warns_once_when_the_position_of_the_standby_is_unknown)
{
    const uint64_t bytes = fill_unneeded();

    ck_assert_uint_gt(keep_for_standby(wal_tail(wal) / 4, bytes).first, 0);
    ck_assert_uint_eq(warnings_of(0, bytes / 2), 1);
    ck_assert_uint_eq(warnings_of(0, 1), 0);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, wal__keeps_what_recovery_needs_whatever_its_size);
    tcase_add_test(tests, wal__keeps_what_is_trimmed_up_to_a_size_and_an_age);
    tcase_add_test(tests, wal__trims_nothing_in_front_of_a_hold);
    tcase_add_test(tests, wal__warns_before_the_disk_is_full);
    tcase_add_test(tests, wal__keeps_nothing_for_replicas_while_the_disk_is_nearly_full);
    tcase_add_test(tests, wal__keeps_what_the_standby_needs_and_no_more);
    tcase_add_test(tests, wal__keeps_at_most_the_limit_for_the_standby);
    tcase_add_test(tests, wal__gives_the_standby_up_before_space_is_low);
    tcase_add_test(tests, wal__warns_once_when_it_passes_the_position_of_the_standby);
    tcase_add_test(tests, wal__warns_once_when_the_position_of_the_standby_is_unknown);
    return suite_run("wal_retention", tests);
}
