/*
 * test_progress.c - which threads the observer counts as waiting. The tests invent the elapsed time.
 */
#include "base/background.h"
#include "base/clock.h"
#include "base/progress.h"
#include "tests/unit/suite.h"

enum { STEP_MS = 100, STEPS = 20 };

static struct background thread, tester;
static struct progress_observer *observer;

static void set_up(void)
{
    observer = progress_observer_new();
}

static void tear_down(void)
{
    background_stop(&thread);
    progress_observer_free(observer);
}

/* Each wake-up begins another read of so many bytes, or without them another turn of a loop. */
static void sleep_at_marks(void *bytes)
{
    do {
        if (bytes != NULL)
            progress_begin(PROGRESS_STORE_READ, *(uint64_t *)bytes);
        else
            progress_loop_turn();
        background_wake(&tester);
    } while (background_wait(&thread, BACKGROUND_FOREVER));
}

static void start(uint64_t *bytes)
{
    ck_assert(background_start(&thread, "sleeper", sleep_at_marks, bytes) == OK);
    ck_assert(background_wait(&tester, BACKGROUND_FOREVER));
}

static msec_t observe(enum progress_kind kind)
{
    msec_t waits_ms[PROGRESS_KINDS];

    clock_nap_ms(1);
    progress_observe(observer, STEP_MS, waits_ms);
    return waits_ms[kind];
}

static void observe_until_waiting(enum progress_kind kind)
{
    while (observe(kind) < (msec_t)STEPS * STEP_MS)
        continue;
}

START_TEST(progress__counts_a_wait_until_the_next_mark_or_the_end_of_the_thread)
{
    static uint64_t bytes;
    const enum progress_kind kind = _i == 0 ? PROGRESS_STORE_READ : PROGRESS_EVENT_LOOP;

    start(_i == 0 ? &bytes : NULL);
    observe_until_waiting(kind);
    background_wake(&thread);
    ck_assert(background_wait(&tester, BACKGROUND_FOREVER));
    ck_assert_int_eq(observe(kind), 0);
    observe_until_waiting(kind);
    background_stop(&thread);
    ck_assert_int_eq(observe(kind), 0);
}
END_TEST

START_TEST(progress__gives_a_large_operation_more_time)
{
    static uint64_t bytes = (uint64_t)STEPS * STEP_MS * PROGRESS_BYTES_PER_MS;

    start(&bytes);
    for (int i = 0; i < STEPS; i++)
        ck_assert_int_eq(observe(PROGRESS_STORE_READ), 0);
    observe_until_waiting(PROGRESS_STORE_READ);
}
END_TEST

/* The observer's own thread is running whenever it looks. */
START_TEST(progress__does_not_count_a_thread_that_computes)
{
    progress_loop_turn();
    for (int i = 0; i < STEPS; i++)
        ck_assert_int_eq(observe(PROGRESS_EVENT_LOOP), 0);
    progress_begin(PROGRESS_LOG_SYNC, 0);
    for (int i = 0; i < STEPS; i++)
        ck_assert_int_eq(observe(PROGRESS_LOG_SYNC), 0);
}
END_TEST

START_TEST(progress__does_not_count_a_loop_while_the_log_is_being_written)
{
    start(NULL);
    progress_begin(PROGRESS_LOG_WRITE, 0);
    for (int i = 0; i < STEPS; i++)
        ck_assert_int_eq(observe(PROGRESS_EVENT_LOOP), 0);
    progress_end();
    observe_until_waiting(PROGRESS_EVENT_LOOP);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("progress");

    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_loop_test(tests, progress__counts_a_wait_until_the_next_mark_or_the_end_of_the_thread, 0, 2);
    tcase_add_test(tests, progress__gives_a_large_operation_more_time);
    tcase_add_test(tests, progress__does_not_count_a_thread_that_computes);
    tcase_add_test(tests, progress__does_not_count_a_loop_while_the_log_is_being_written);
    return suite_run("progress", tests);
}
