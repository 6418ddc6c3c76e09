/*
 * test_stall.c - when waits and probes make a stall, end it, or prove a node's health.
 */
#include "cluster/model/health.h"
#include "server/watchdog/stall.h"
#include "tests/unit/suite.h"

enum { PATIENCE_MS = 1000, STEP_MS = 100, RESERVE_BYTES = 1000 };

static struct stall stall;
static struct stall_sample sample = {.now_ms = 1000000,
                                     .patience_ms = PATIENCE_MS,
                                     .reserve_bytes = RESERVE_BYTES,
                                     .probe = {.is_complete = true, .free_bytes = UINT64_MAX}};

/* Lets time pass, with a new probe at each step or without any. Returns the causes at the end. */
static unsigned pass(msec_t ms, bool probes)
{
    for (; ms > 0; ms -= STEP_MS) {
        sample.now_ms += STEP_MS;
        if (probes)
            sample.probe.began_ms = sample.now_ms;
        stall_judge(&stall, &sample);
    }
    return stall_causes(&stall);
}

START_TEST(stall__begins_when_any_kind_of_wait_reaches_the_patience)
{
    sample.waits_ms[_i] = PATIENCE_MS - 1;
    ck_assert_uint_eq(pass(5000, true), 0);
    sample.waits_ms[_i] = PATIENCE_MS;
    ck_assert_uint_ne(pass(STEP_MS, true) & HEALTH_STALLED, 0);
    sample.patience_ms = 0;
    ck_assert_uint_eq(pass(STEP_MS, true), 0);
}
END_TEST

START_TEST(stall__ends_only_with_a_later_probe_that_is_fast)
{
    sample.waits_ms[PROGRESS_EVENT_LOOP] = PATIENCE_MS;
    ck_assert_uint_eq(pass(STEP_MS, true), HEALTH_WORKERS_STALLED);
    sample.waits_ms[PROGRESS_EVENT_LOOP] = 0;
    ck_assert_uint_eq(pass(5000, false), HEALTH_WORKERS_STALLED);
    sample.probe.slowest_ms = PATIENCE_MS - 1;
    ck_assert_uint_eq(pass(5000, true), HEALTH_WORKERS_STALLED);
    sample.probe.slowest_ms = 1;
    ck_assert_uint_eq(pass(STEP_MS, true), 0);
}
END_TEST

START_TEST(stall__does_not_flicker_between_slow_operations)
{
    for (msec_t ms = PATIENCE_MS; ms < 10000; ms += STEP_MS) {
        sample.waits_ms[PROGRESS_STORE_READ] = ms % (PATIENCE_MS + STEP_MS);
        ck_assert_uint_eq(pass(STEP_MS, true), HEALTH_STORE_STALLED);
    }
    ck_assert_int_eq(stall.proof_ms, 0);
}
END_TEST

START_TEST(stall__needs_probes_that_fail_for_the_whole_patience)
{
    sample.probe.failed = 1U << PROGRESS_LOG_SYNC;
    ck_assert_uint_eq(pass(PATIENCE_MS, true), 0);
    sample.probe.failed = 0;
    ck_assert_uint_eq(pass(STEP_MS, true), 0);
    sample.probe.failed = 1U << PROGRESS_LOG_SYNC;
    ck_assert_uint_eq(pass(PATIENCE_MS, true), 0);
    ck_assert_uint_eq(pass(STEP_MS, true), HEALTH_LOG_STALLED);
}
END_TEST

START_TEST(proof__needs_a_fast_complete_probe_with_room_and_no_other_wait)
{
    sample.probe.slowest_ms = _i == 1 ? PATIENCE_MS / 3 : 0;
    sample.probe.is_complete = _i != 2;
    sample.probe.free_bytes = _i == 3 ? RESERVE_BYTES + 1 : UINT64_MAX;
    sample.waits_ms[PROGRESS_EVENT_LOOP] = _i == 4 ? PATIENCE_MS / 3 : 0;
    ck_assert_uint_eq(pass(5000, true), 0);
    ck_assert_int_eq(stall.proof_ms, _i == 0 ? sample.now_ms : 0);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("stall");

    tcase_add_loop_test(tests, stall__begins_when_any_kind_of_wait_reaches_the_patience, 0, PROGRESS_KINDS);
    tcase_add_test(tests, stall__ends_only_with_a_later_probe_that_is_fast);
    tcase_add_test(tests, stall__does_not_flicker_between_slow_operations);
    tcase_add_test(tests, stall__needs_probes_that_fail_for_the_whole_patience);
    tcase_add_loop_test(tests, proof__needs_a_fast_complete_probe_with_room_and_no_other_wait, 0, 5);
    return suite_run("stall", tests);
}
