/*
 * test_background.c - the stoppable thread, the rate limiter and the duty cycle. A lost wake-up makes a test time out.
 */
#include "base/background.h"
#include "base/clock.h"
#include "base/duty_cycle.h"
#include "base/rate_limit.h"
#include "tests/unit/suite.h"

#include <sys/resource.h>
#include <unistd.h>

enum { ROUNDS = 500, SHORT_MS = 10, SECOND_US = 1000000 };

static struct background thread, tester;
static int count; /* not atomic, so that the thread sanitizer checks the ordering */

static void answer_each_wake_up(void *unused)
{
    (void)unused;
    while (background_wait(&thread, BACKGROUND_FOREVER)) {
        count++;
        background_wake(&tester);
    }
}

static void sleep_until_stopped(void *unused)
{
    (void)unused;
    background_wake(&tester);
    count += !background_sleep(&thread, BACKGROUND_FOREVER);
}

static void count_once(void *unused)
{
    (void)unused;
    count++;
}

static void report_lower_priority(void *nice)
{
    (void)background_lower_priority(); /* it is refused if the tests run with a still lower priority */
    *(int *)nice = getpriority(PRIO_PROCESS, (id_t)gettid());
}

START_TEST(background__never_loses_a_wake_up)
{
    background_wake(&thread);
    ck_assert_int_eq(background_start(&thread, "test", answer_each_wake_up, NULL), OK);
    for (int i = 1; i <= ROUNDS; i++) {
        ck_assert(background_wait(&tester, BACKGROUND_FOREVER));
        ck_assert_int_eq(count, i);
        background_wake(&thread);
    }
    background_stop(&thread);
}
END_TEST

START_TEST(background__counts_several_wake_ups_as_one)
{
    msec_t began_ms = clock_steady_ms();

    background_wake(&tester);
    background_wake(&tester);
    ck_assert(background_wait(&tester, BACKGROUND_FOREVER));
    ck_assert(background_wait(&tester, SHORT_MS));
    ck_assert_int_ge(clock_steady_ms() - began_ms, SHORT_MS);
}
END_TEST

START_TEST(background__sleeps_through_a_wake_up_and_keeps_it)
{
    msec_t began_ms = clock_steady_ms();

    background_wake(&tester);
    ck_assert(background_sleep(&tester, SHORT_MS));
    ck_assert_int_ge(clock_steady_ms() - began_ms, SHORT_MS);
    ck_assert(background_wait(&tester, BACKGROUND_FOREVER));
}
END_TEST

START_TEST(background__ends_every_wait_after_a_stop)
{
    background_stop(&tester);
    ck_assert(!background_wait(&tester, BACKGROUND_FOREVER));
    ck_assert(!background_wait(&tester, BACKGROUND_FOREVER));
    ck_assert(!background_sleep(&tester, BACKGROUND_FOREVER));
}
END_TEST

START_TEST(background__runs_one_thread_from_each_start_to_the_next_stop)
{
    for (int i = 1; i <= 2; i++) {
        ck_assert_int_eq(background_start(&thread, "test", sleep_until_stopped, NULL), OK);
        ck_assert_int_eq(background_start(&thread, "test", count_once, NULL), OK);
        ck_assert(background_wait(&tester, BACKGROUND_FOREVER));
        ck_assert(background_is_running(&thread) && !background_is_stopping(&thread));
        background_stop(&thread);
        background_stop(&thread);
        ck_assert(!background_is_running(&thread));
        ck_assert_int_eq(count, i);
    }
}
END_TEST

START_TEST(background__starts_again_after_it_has_returned)
{
    for (int i = 1; i <= 2; i++) {
        ck_assert_int_eq(background_start(&thread, "test", count_once, NULL), OK);
        while (background_is_running(&thread))
            clock_nap_ms(1);
        ck_assert_int_eq(count, i);
    }
    background_stop(&thread);
}
END_TEST

START_TEST(background__lowers_only_its_own_priority)
{
    int own = getpriority(PRIO_PROCESS, 0), other = 0;

    ck_assert_int_eq(background_start(&thread, "test", report_lower_priority, &other), OK);
    background_stop(&thread);
    ck_assert_int_ge(other, 10);
    ck_assert_int_eq(getpriority(PRIO_PROCESS, 0), own);
}
END_TEST

START_TEST(rate_limit__adds_up_amounts_that_take_less_than_a_microsecond)
{
    struct rate_limit r = {0};

    rate_limit_set(&r, 4 * SECOND_US, SECOND_US);
    for (int i = 0; i < 400; i++)
        rate_limit_charge(&r, 1, SECOND_US);
    ck_assert_int_eq(rate_limit_delay_us(&r, SECOND_US), 100);
    ck_assert_int_eq(rate_limit_delay_us(&r, SECOND_US + 101), 0);
}
END_TEST

START_TEST(rate_limit__makes_up_for_no_more_unused_time_than_its_credit)
{
    struct rate_limit all = {0}, bounded = {.credit_us_max = SECOND_US};

    rate_limit_set(&all, 100, 0);
    rate_limit_set(&bounded, 100, 0);
    rate_limit_charge(&all, 1200, 10 * SECOND_US);
    rate_limit_charge(&bounded, 1200, 10 * SECOND_US);
    ck_assert_int_eq(rate_limit_delay_us(&all, 10 * SECOND_US), 2 * SECOND_US);
    ck_assert_int_eq(rate_limit_delay_us(&bounded, 10 * SECOND_US), 11 * SECOND_US);
}
END_TEST

START_TEST(rate_limit__forgets_its_debt_only_when_the_limit_changes)
{
    struct rate_limit r = {0};

    rate_limit_set(&r, 1, 0);
    rate_limit_charge(&r, 60, 0);
    rate_limit_set(&r, 1, SECOND_US);
    ck_assert_int_eq(rate_limit_delay_us(&r, SECOND_US), 59 * SECOND_US);
    rate_limit_set(&r, 0, SECOND_US);
    rate_limit_charge(&r, UINT64_MAX, SECOND_US);
    ck_assert_int_eq(rate_limit_delay_us(&r, SECOND_US), 0);
}
END_TEST

START_TEST(duty_cycle__rests_in_proportion_to_the_work_up_to_a_maximum)
{
    struct duty_cycle d = {.percent = 25, .rest_ms_max = 1000};

    ck_assert(duty_cycle_may_work(&d, 0));
    duty_cycle_charge(&d, 0, 100);
    ck_assert(!duty_cycle_may_work(&d, 399) && duty_cycle_may_work(&d, 400));
    duty_cycle_charge(&d, 400, 9000);
    ck_assert(!duty_cycle_may_work(&d, 9999) && duty_cycle_may_work(&d, 10000));
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("background");

    tcase_add_test(tests, background__never_loses_a_wake_up);
    tcase_add_test(tests, background__counts_several_wake_ups_as_one);
    tcase_add_test(tests, background__sleeps_through_a_wake_up_and_keeps_it);
    tcase_add_test(tests, background__ends_every_wait_after_a_stop);
    tcase_add_test(tests, background__runs_one_thread_from_each_start_to_the_next_stop);
    tcase_add_test(tests, background__starts_again_after_it_has_returned);
    tcase_add_test(tests, background__lowers_only_its_own_priority);
    tcase_add_test(tests, rate_limit__adds_up_amounts_that_take_less_than_a_microsecond);
    tcase_add_test(tests, rate_limit__makes_up_for_no_more_unused_time_than_its_credit);
    tcase_add_test(tests, rate_limit__forgets_its_debt_only_when_the_limit_changes);
    tcase_add_test(tests, duty_cycle__rests_in_proportion_to_the_work_up_to_a_maximum);
    return suite_run("background", tests);
}
