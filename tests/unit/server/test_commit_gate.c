/*
 * test_commit_gate.c - when output may leave a node of a synchronous shard: positions, leases, eras, and who is woken.
 */
#include "server/node/commit_gate.h"

#include <check.h>
#include <pthread.h>

#include "base/clock.h"
#include "tests/unit/persistence/wal_fixture.h"
#include "tests/unit/suite.h"

enum { HOUR_MS = 3600 * 1000 };

static struct commit_gate *gate;
static struct {
    unsigned wakes, syncs;
    lsn_t woken_to;
} calls;

static void on_wake(void *context, lsn_t position)
{
    (void)context;
    calls.wakes++;
    calls.woken_to = position;
}

static void on_sync(void *context)
{
    (void)context;
    calls.syncs++;
}

static void open_gate(void)
{
    setup();
    options.fsync = WAL_FSYNC_NO;
    open_log();
    gate = commit_gate_new(wal);
    memset(&calls, 0, sizeof calls);
}

static void close_gate(void)
{
    commit_gate_free(gate);
    teardown();
}

/* Runs a write as a command does. */
static struct commit_ticket write_one(void)
{
    struct commit_ticket ticket = {0};

    ck_assert_int_eq(commit_gate_admit(gate, &ticket.era), COMMIT_ADMITTED);
    (void)help_set(wal, 0, 1, 10, NULL);
    ticket.position = wal_tail(wal);
    return ticket;
}

static enum commit_verdict verdict(struct commit_ticket ticket)
{
    struct commit_view view;

    commit_gate_look(gate, &view);
    return commit_view_judge(&view, ticket);
}

static enum commit_admission admission(void)
{
    era_t era;

    return commit_gate_admit(gate, &era);
}

static void sync_own(void)
{
    ck_assert_int_eq(commit_gate_sync(gate, wal_tail(wal)), OK);
}

START_TEST(gate__follows_appendfsync_while_it_is_off)
{
    struct commit_ticket ticket = write_one();

    ck_assert_int_eq(verdict(ticket), COMMIT_HOLD);
    sync_own();
    ck_assert_int_eq(verdict(ticket), COMMIT_RELEASE);
    ck_assert_uint_lt(wal_durable(wal), ticket.position);
    wal_fsync_policy_set(wal, WAL_FSYNC_ALWAYS);
    ck_assert_int_eq(verdict(ticket), COMMIT_HOLD);
    commit_gate_end_term(gate);
    ck_assert_int_eq(commit_gate_await_ticket(gate, ticket, 0), OK);
    ck_assert_uint_eq(wal_durable(wal), ticket.position);
}
END_TEST

START_TEST(gate__remembers_what_a_master_has_committed_until_it_is_promoted_again)
{
    struct commit_ticket ticket;

    commit_gate_set_mode(gate, COMMIT_MASTER);
    ticket = write_one();
    sync_own();
    commit_gate_advance(gate, ticket.position, COMMIT_LEASE_FOREVER);
    ck_assert_uint_eq(commit_gate_position_as_master(gate), ticket.position);
    commit_gate_end_term(gate);
    commit_gate_set_mode(gate, COMMIT_REPLICA);
    commit_gate_advance(gate, ticket.position + 1, 0);
    ck_assert_uint_eq(commit_gate_position_as_master(gate), ticket.position);
    commit_gate_set_mode(gate, COMMIT_NO_TERM);
    ck_assert_uint_eq(commit_gate_position_as_master(gate), 0);
}
END_TEST

START_TEST(gate__commits_only_what_the_master_and_all_others_have_synced)
{
    struct commit_ticket first, second;

    commit_gate_set_mode(gate, COMMIT_MASTER);
    first = write_one();
    commit_gate_advance(gate, first.position, COMMIT_LEASE_FOREVER);
    ck_assert_int_eq(verdict(first), COMMIT_HOLD);
    second = write_one();
    sync_own();
    ck_assert_uint_eq(commit_gate_position(gate), first.position);
    ck_assert_int_eq(verdict(first), COMMIT_RELEASE);
    ck_assert_int_eq(verdict(second), COMMIT_HOLD);
    commit_gate_advance(gate, COMMIT_NO_OTHERS, COMMIT_LEASE_FOREVER);
    ck_assert_int_eq(verdict(second), COMMIT_RELEASE);
}
END_TEST

START_TEST(gate__waits_for_a_joining_member_without_taking_back_a_commit)
{
    struct commit_ticket before, after;

    commit_gate_set_mode(gate, COMMIT_MASTER);
    commit_gate_advance(gate, COMMIT_NO_OTHERS, COMMIT_LEASE_FOREVER);
    before = write_one();
    sync_own();
    commit_gate_advance(gate, 0, COMMIT_LEASE_FOREVER);
    after = write_one();
    sync_own();
    ck_assert_uint_eq(commit_gate_position(gate), before.position);
    ck_assert_int_eq(verdict(after), COMMIT_HOLD);
}
END_TEST

START_TEST(gate__holds_committed_output_until_the_lease_is_renewed)
{
    struct commit_ticket ticket;

    commit_gate_set_mode(gate, COMMIT_MASTER);
    ticket = write_one();
    sync_own();
    commit_gate_advance(gate, ticket.position, commit_gate_now_us());
    ck_assert_uint_eq(commit_gate_position(gate), ticket.position);
    ck_assert_int_eq(verdict(ticket), COMMIT_HOLD);
    ck_assert_int_eq(verdict((struct commit_ticket){0, ticket.position}), COMMIT_RELEASE);
    ck_assert_int_eq(admission(), COMMIT_ADMITTED);
    commit_gate_advance(gate, ticket.position, commit_gate_now_us() + HOUR_MS * INT64_C(1000));
    ck_assert_int_eq(verdict(ticket), COMMIT_RELEASE);
}
END_TEST

START_TEST(gate__never_releases_output_of_an_ended_term)
{
    static const enum commit_mode between[] = {COMMIT_NO_TERM, COMMIT_REPLICA, COMMIT_REPLICA_DOWN, COMMIT_MASTER};
    struct commit_ticket ticket;

    commit_gate_set_mode(gate, COMMIT_MASTER);
    ticket = write_one();
    if (between[_i] == COMMIT_MASTER)
        commit_gate_end_term(gate);
    commit_gate_set_mode(gate, between[_i]);
    ck_assert_int_eq(verdict(ticket), COMMIT_DROP);
    commit_gate_set_mode(gate, COMMIT_MASTER);
    commit_gate_advance(gate, COMMIT_NO_OTHERS, COMMIT_LEASE_FOREVER);
    sync_own();
    ck_assert_uint_eq(commit_gate_position(gate), ticket.position);
    ck_assert_int_eq(verdict(ticket), COMMIT_DROP);
    commit_gate_set_mode(gate, COMMIT_OFF);
    ck_assert_int_eq(verdict(ticket), COMMIT_DROP);
}
END_TEST

START_TEST(gate__keeps_output_when_the_mode_is_turned_on_or_off)
{
    struct commit_ticket ticket = write_one();

    sync_own();
    commit_gate_set_mode(gate, COMMIT_NO_TERM);
    ck_assert_int_eq(verdict(ticket), COMMIT_HOLD);
    commit_gate_set_mode(gate, COMMIT_MASTER);
    ck_assert_int_eq(verdict(ticket), COMMIT_HOLD);
    commit_gate_set_mode(gate, COMMIT_OFF);
    ck_assert_int_eq(verdict(ticket), COMMIT_RELEASE);
}
END_TEST

START_TEST(gate__starts_a_term_without_what_was_acknowledged_before)
{
    struct commit_ticket ticket;

    commit_gate_set_mode(gate, COMMIT_REPLICA);
    commit_gate_advance(gate, 1000000, COMMIT_LEASE_FOREVER);
    commit_gate_set_mode(gate, COMMIT_NO_TERM);
    commit_gate_advance(gate, COMMIT_NO_OTHERS, COMMIT_LEASE_FOREVER);
    commit_gate_set_mode(gate, COMMIT_MASTER);
    ticket = write_one();
    sync_own();
    ck_assert_uint_eq(commit_gate_position(gate), 0);
    ck_assert_int_eq(verdict(ticket), COMMIT_HOLD);
}
END_TEST

START_TEST(gate__refuses_commands_without_a_term_and_while_stalled)
{
    commit_gate_set_stalled(gate, true);
    ck_assert_int_eq(admission(), COMMIT_ADMITTED);
    commit_gate_set_mode(gate, COMMIT_NO_TERM);
    ck_assert_int_eq(admission(), COMMIT_REFUSED_NO_TERM);
    commit_gate_set_mode(gate, COMMIT_MASTER);
    commit_gate_set_stalled(gate, true);
    ck_assert_int_eq(admission(), COMMIT_REFUSED_STALLED);
    ck_assert_uint_ne(commit_gate_state(gate) & COMMIT_STATE_MAY_REFUSE, 0);
    commit_gate_set_stalled(gate, false);
    ck_assert_int_eq(admission(), COMMIT_ADMITTED);
}
END_TEST

START_TEST(gate__lets_a_replica_without_a_stream_read_only_a_committed_log)
{
    struct commit_ticket ticket;

    commit_gate_set_mode(gate, COMMIT_REPLICA);
    ticket = write_one();
    commit_gate_advance(gate, ticket.position - 1, 0);
    ck_assert_int_eq(verdict(ticket), COMMIT_HOLD);
    commit_gate_set_mode(gate, COMMIT_REPLICA_DOWN);
    ck_assert_int_eq(verdict(ticket), COMMIT_DROP);
    ck_assert_int_eq(admission(), COMMIT_REFUSED_NO_MASTER);
    commit_gate_set_mode(gate, COMMIT_REPLICA);
    commit_gate_advance(gate, ticket.position, 0);
    commit_gate_set_mode(gate, COMMIT_REPLICA_DOWN);
    ck_assert_int_eq(commit_gate_admit(gate, &ticket.era), COMMIT_ADMITTED);
    ck_assert_int_eq(verdict(ticket), COMMIT_RELEASE);
    commit_gate_end_term(gate);
    ck_assert_int_eq(admission(), COMMIT_REFUSED_NO_MASTER);
}
END_TEST

START_TEST(gate__announces_each_commit_once)
{
    struct commit_ticket ticket;

    commit_gate_set_mode(gate, COMMIT_MASTER);
    commit_gate_advance(gate, 0, COMMIT_LEASE_FOREVER);
    commit_gate_set_holder(gate, &(struct commit_gate_holder){on_wake, on_sync, NULL});
    ticket = write_one();
    commit_gate_advance(gate, ticket.position, COMMIT_LEASE_FOREVER);
    ck_assert(calls.syncs == 1 && calls.wakes == 0);
    sync_own();
    sync_own();
    commit_gate_advance(gate, ticket.position, COMMIT_LEASE_FOREVER);
    ck_assert(calls.syncs == 1 && calls.wakes == 1);
    ck_assert_uint_eq(calls.woken_to, ticket.position);
    commit_gate_end_term(gate);
    ck_assert_uint_eq(calls.wakes, 2);
    ck_assert_uint_eq(calls.woken_to, UINT64_MAX);
}
END_TEST

START_TEST(gate__asks_for_the_sync_of_a_sole_member_that_no_client_waits_for)
{
    commit_gate_set_mode(gate, COMMIT_MASTER);
    commit_gate_set_holder(gate, &(struct commit_gate_holder){on_wake, on_sync, NULL});
    (void)write_one();
    commit_gate_advance(gate, COMMIT_NO_OTHERS, COMMIT_LEASE_FOREVER);
    ck_assert_uint_eq(calls.syncs, 1);
    sync_own();
    commit_gate_advance(gate, COMMIT_NO_OTHERS, COMMIT_LEASE_FOREVER);
    ck_assert_uint_eq(calls.syncs, 1);
}
END_TEST

struct waiter {
    struct commit_ticket ticket;
    enum err result;
};

static void *wait_for_commit(void *waiter)
{
    struct waiter *w = waiter;

    w->result = commit_gate_await_ticket(gate, w->ticket, clock_steady_ms() + HOUR_MS);
    return NULL;
}

enum ending { BY_COMMIT, BY_TURNING_OFF, BY_END_OF_TERM, BY_STOP, ENDINGS };

START_TEST(gate__ends_a_wait_by_a_commit_the_end_of_the_term_or_a_stop)
{
    struct waiter w;
    pthread_t thread;

    commit_gate_set_mode(gate, COMMIT_MASTER);
    w.ticket = write_one();
    ck_assert_int_eq(pthread_create(&thread, NULL, wait_for_commit, &w), 0);
    while (wal_durable(wal) < w.ticket.position) /* the waiter syncs the own log */
        clock_nap_ms(1);
    if (_i == BY_COMMIT)
        commit_gate_advance(gate, w.ticket.position, COMMIT_LEASE_FOREVER);
    else if (_i == BY_STOP)
        commit_gate_stop(gate);
    else
        commit_gate_set_mode(gate, _i == BY_TURNING_OFF ? COMMIT_OFF : COMMIT_NO_TERM);
    pthread_join(thread, NULL);
    ck_assert_int_eq(w.result, _i == BY_COMMIT || _i == BY_TURNING_OFF ? OK : ERR_CLOSED);
}
END_TEST

START_TEST(gate__gives_up_a_wait_at_its_deadline)
{
    commit_gate_set_mode(gate, COMMIT_MASTER);
    ck_assert_int_eq(commit_gate_await(gate, write_one().position, clock_steady_ms() + 5), ERR_AGAIN);
}
END_TEST

int main(void)
{
    TCase *t = tcase_create("commit_gate");

    tcase_add_checked_fixture(t, open_gate, close_gate);
    tcase_set_timeout(t, 60);
    tcase_add_test(t, gate__follows_appendfsync_while_it_is_off);
    tcase_add_test(t, gate__remembers_what_a_master_has_committed_until_it_is_promoted_again);
    tcase_add_test(t, gate__commits_only_what_the_master_and_all_others_have_synced);
    tcase_add_test(t, gate__waits_for_a_joining_member_without_taking_back_a_commit);
    tcase_add_test(t, gate__holds_committed_output_until_the_lease_is_renewed);
    tcase_add_loop_test(t, gate__never_releases_output_of_an_ended_term, 0, 4);
    tcase_add_test(t, gate__keeps_output_when_the_mode_is_turned_on_or_off);
    tcase_add_test(t, gate__starts_a_term_without_what_was_acknowledged_before);
    tcase_add_test(t, gate__refuses_commands_without_a_term_and_while_stalled);
    tcase_add_test(t, gate__lets_a_replica_without_a_stream_read_only_a_committed_log);
    tcase_add_test(t, gate__announces_each_commit_once);
    tcase_add_test(t, gate__asks_for_the_sync_of_a_sole_member_that_no_client_waits_for);
    tcase_add_loop_test(t, gate__ends_a_wait_by_a_commit_the_end_of_the_term_or_a_stop, 0, ENDINGS);
    tcase_add_test(t, gate__gives_up_a_wait_at_its_deadline);
    return suite_run("commit_gate", t);
}
