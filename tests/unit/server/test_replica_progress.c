/*
 * test_replica_progress.c - when a replica counts as busy with a large change, when it has caught up with its master, and whether
 * it has the last writes of a master that is gone.
 */
#include "server/replication/replica/apply_progress.h"
#include "server/replication/replica/last_writes.h"
#include "server/replication/replica/replica_lag.h"
#include "tests/unit/suite.h"

enum { SAMPLE_MS = 50, HOUR_MS = 3600000 };

static const struct apply_sample kinds_of_work[] = {{.cpu_us = 10000}, {.commands = 20}, {.received_bytes = 15000}};
static const struct apply_sample polling = {.cpu_us = 1500};

/* Lets time pass, with this much activity in each sample. Returns how much of it was busy. */
static msec_t run(struct apply_progress *p, msec_t duration_ms, struct apply_sample each)
{
    msec_t busy_ms = 0;

    for (; duration_ms > 0; duration_ms -= SAMPLE_MS)
        busy_ms += apply_progress_take(p, &(struct apply_sample){.now_ms = p->last.now_ms + SAMPLE_MS,
                                                                 .log_end = p->last.log_end + each.log_end,
                                                                 .is_idle = each.is_idle,
                                                                 .received_bytes = p->last.received_bytes + each.received_bytes,
                                                                 .commands = p->last.commands + each.commands,
                                                                 .cpu_us = p->last.cpu_us + each.cpu_us});
    return busy_ms;
}

START_TEST(progress__on_one_change_counts_for_any_time_but_a_hang_after_it_does_not)
{
    struct apply_progress p = {0};

    ck_assert_int_eq(run(&p, HOUR_MS, kinds_of_work[_i]), HOUR_MS);
    ck_assert_int_eq(run(&p, HOUR_MS, polling), APPLY_CREDIT_MAX_MS);
}
END_TEST

START_TEST(progress__excuses_a_wait_of_twice_the_work)
{
    struct apply_progress p = {0};

    ck_assert_int_eq(run(&p, 5000, polling), 0);
    (void)run(&p, 500, kinds_of_work[_i]);
    ck_assert_int_eq(run(&p, 5000, polling), 1000);
}
END_TEST

START_TEST(progress__allows_for_the_sync_of_a_large_value_that_arrived_quickly)
{
    struct apply_progress p = {0};

    (void)run(&p, SAMPLE_MS, (struct apply_sample){.received_bytes = 100000000});
    ck_assert_int_eq(run(&p, 5000, polling), 5000);
}
END_TEST

START_TEST(progress__is_neither_a_backlog_of_small_changes_nor_a_trickle)
{
    struct apply_progress p = {0};

    ck_assert_int_eq(run(&p, 5000, (struct apply_sample){.log_end = 1000000, .received_bytes = 1000000, .cpu_us = 50000}), 0);
    ck_assert_int_eq(run(&p, 5000, (struct apply_sample){.received_bytes = 1000, .commands = 1}), 0);
}
END_TEST

START_TEST(progress__keeps_no_credit_for_a_later_change)
{
    struct apply_progress p = {0};

    (void)run(&p, 5000, kinds_of_work[0]);
    (void)run(&p, SAMPLE_MS, (struct apply_sample){.is_idle = true});
    ck_assert_int_eq(run(&p, 5000, polling), 0);
}
END_TEST

/* For a minute the master writes a byte in each millisecond, and the replica is that far behind. */
static bool follow(struct replica_lag *lag, msec_t behind_ms)
{
    for (int i = 0; i < 600; i++) {
        lag->master_end += 100;
        (void)replica_lag_update(lag, lag->master_end - (lsn_t)behind_ms, (msec_t)lag->master_end);
    }
    return lag->has_caught_up;
}

START_TEST(lag__under_load_is_judged_by_time_and_does_not_flicker)
{
    struct replica_lag lag = {.master_end = 100000};

    ck_assert(!follow(&lag, 3000));
    ck_assert(follow(&lag, 1000));
    ck_assert(follow(&lag, 3000));
    ck_assert(!follow(&lag, 5000));
}
END_TEST

START_TEST(lag__ends_with_the_last_byte_however_long_that_took)
{
    struct replica_lag lag = {.master_end = 1000};

    ck_assert(!replica_lag_update(&lag, 0, 0));
    ck_assert(!replica_lag_update(&lag, 999, 1));
    ck_assert(replica_lag_update(&lag, 1000, HOUR_MS));
}
END_TEST

enum { HEARD_MS = 777, UNIX_MS = 5000 };

static const struct {
    struct stream_end end;
    bool is_idle;
    msec_t until_ms;
} stream_ends[] = {
    {{.was_closed = true, .has_bus = true, .unix_ms = UNIX_MS, .heard_ms = HEARD_MS}, true, LAST_WRITES_ALL},
    {{.was_closed = true, .has_bus = true, .unix_ms = UNIX_MS, .heard_ms = HEARD_MS}, false, HEARD_MS},
    {{.was_closed = true, .has_bus = true, .unix_ms = UNIX_MS, .heard_ms = HEARD_MS, .has_unread = true}, true, HEARD_MS},
    {{.was_closed = true, .has_bus = true, .unix_ms = UNIX_MS, .heard_ms = HEARD_MS, .age_ms = 900}, true, UNIX_MS - 900},
    {{.was_closed = true, .unix_ms = UNIX_MS, .heard_ms = HEARD_MS}, true, UNIX_MS},
    {{.has_bus = true, .unix_ms = UNIX_MS, .heard_ms = HEARD_MS}, true, HEARD_MS},
    {{.has_bus = true, .unix_ms = UNIX_MS}, true, 0},
};

START_TEST(last_writes__are_all_here_only_if_an_idle_master_has_closed_the_stream)
{
    struct last_writes w = {0};

    last_writes_on_log_end(&w, true);
    last_writes_on_log_end(&w, stream_ends[_i].is_idle);
    last_writes_on_stream_end(&w, &stream_ends[_i].end, HOUR_MS);
    ck_assert_int_eq(last_writes_until(&w, 0, HOUR_MS), stream_ends[_i].until_ms);
}
END_TEST

START_TEST(last_writes__forget_the_time_of_a_log_that_may_be_replaced)
{
    struct last_writes w = {0};

    last_writes_on_stream_end(&w, &(struct stream_end){.heard_ms = HEARD_MS}, HOUR_MS);
    last_writes_on_accepted(&w);
    ck_assert_int_eq(last_writes_until(&w, 0, HOUR_MS), 0);
}
END_TEST

START_TEST(last_writes__stay_certain_only_while_every_attempt_to_connect_fails_at_once)
{
    struct last_writes refused = {0}, answered;
    msec_t now_ms = HOUR_MS;

    last_writes_on_log_end(&refused, true);
    last_writes_on_stream_end(&refused, &stream_ends[0].end, now_ms);
    for (int attempt = 0; attempt < 100; attempt++)
        last_writes_on_failed_attempt(&refused, now_ms += 1000);
    ck_assert_int_eq(last_writes_until(&refused, 0, now_ms), LAST_WRITES_ALL);

    answered = refused;
    last_writes_on_input(&answered);
    last_writes_on_failed_attempt(&answered, now_ms);
    ck_assert_int_eq(last_writes_until(&answered, 0, now_ms), UNIX_MS);

    last_writes_on_failed_attempt(&refused, now_ms += 5000);
    last_writes_on_failed_attempt(&refused, now_ms += 1000);
    ck_assert_int_eq(last_writes_until(&refused, 0, now_ms), UNIX_MS);
}
END_TEST

int main(void)
{
    const int kinds = sizeof kinds_of_work / sizeof *kinds_of_work;
    TCase *c = tcase_create("all");

    tcase_add_loop_test(c, progress__on_one_change_counts_for_any_time_but_a_hang_after_it_does_not, 0, kinds);
    tcase_add_loop_test(c, progress__excuses_a_wait_of_twice_the_work, 0, kinds);
    tcase_add_test(c, progress__allows_for_the_sync_of_a_large_value_that_arrived_quickly);
    tcase_add_test(c, progress__is_neither_a_backlog_of_small_changes_nor_a_trickle);
    tcase_add_test(c, progress__keeps_no_credit_for_a_later_change);
    tcase_add_test(c, lag__under_load_is_judged_by_time_and_does_not_flicker);
    tcase_add_test(c, lag__ends_with_the_last_byte_however_long_that_took);
    tcase_add_loop_test(c, last_writes__are_all_here_only_if_an_idle_master_has_closed_the_stream, 0,
                        sizeof stream_ends / sizeof *stream_ends);
    tcase_add_test(c, last_writes__forget_the_time_of_a_log_that_may_be_replaced);
    tcase_add_test(c, last_writes__stay_certain_only_while_every_attempt_to_connect_fails_at_once);
    return suite_run("replica_progress", c);
}
