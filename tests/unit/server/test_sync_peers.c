/*
 * test_sync_peers.c - whom a synchronous master waits for, when it asks to drop a member, and when it lets a replica join.
 */
#include "server/replication/sync/sync_peers.h"
#include "tests/unit/suite.h"

enum { MS = 1000, TIMEOUT_US = 1000 * MS, LINK = 7, NO_REQUEST = -1 };

static const struct sync_member replica = {"bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb", 2};
static struct sync_peers all;
static struct sync_moment now;

static void begin(void)
{
    now = (struct sync_moment){.now_us = 5000 * MS, .timeout_us = TIMEOUT_US, .log_end = 100};
    sync_peers_begin_term(&all, now.log_end);
}

static void begin_with_member(void)
{
    sync_peers_set_waits(&all, &replica, 1, now.now_us);
    (void)sync_peers_connect(&all, &replica, LINK, now.now_us);
}

static void acknowledge(lsn_t synced)
{
    sync_peers_acknowledge(&all, LINK, &(struct sync_ack){synced, now.now_us, 1000});
}

/* Lets time pass, and returns the type of the request that follows. */
static int tick(int64_t us)
{
    struct sync_event request;

    now.now_us += us;
    sync_peers_tick(&all, &now);
    sync_peers_note_end(&all, now.log_end);
    return sync_peers_request(&all, &now, &request) ? (int)request.type : NO_REQUEST;
}

static lsn_t position(void)
{
    lsn_t found;
    int64_t lease_until_us;

    sync_peers_bound(&all, &found, &lease_until_us);
    return found;
}

static int64_t lease(void)
{
    lsn_t unused;
    int64_t lease_until_us;

    sync_peers_bound(&all, &unused, &lease_until_us);
    return lease_until_us;
}

START_TEST(bound__is_zero_until_every_member_has_answered_in_this_term)
{
    ck_assert_uint_eq(position(), UINT64_MAX);
    begin_with_member();
    acknowledge(100);
    ck_assert_uint_eq(position(), 100);
    sync_peers_begin_term(&all, 100);
    sync_peers_set_waits(&all, &replica, 1, now.now_us);
    acknowledge(100);
    ck_assert_uint_eq(position(), 0);
    ck_assert_int_eq(lease(), 0);
}
END_TEST

START_TEST(bound__ignores_another_copy_of_a_member)
{
    const struct sync_member wiped = {"bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb", 3};

    sync_peers_set_waits(&all, &replica, 1, now.now_us);
    (void)sync_peers_connect(&all, &wiped, LINK, now.now_us);
    acknowledge(100);
    ck_assert_uint_eq(position(), 0);
}
END_TEST

START_TEST(lease__counts_nine_tenths_from_the_beat_and_a_second_at_most)
{
    begin_with_member();
    sync_peers_acknowledge(&all, LINK, &(struct sync_ack){100, now.now_us, 500});
    ck_assert_int_eq(lease(), now.now_us + 450 * MS);
    sync_peers_acknowledge(&all, LINK, &(struct sync_ack){100, now.now_us, INT64_MAX});
    ck_assert_int_eq(lease(), now.now_us + 900 * MS);
}
END_TEST

START_TEST(member__is_dropped_after_the_timeout_and_kept_if_it_answers_again)
{
    begin_with_member();
    acknowledge(100);
    ck_assert_int_eq(tick(TIMEOUT_US), NO_REQUEST);
    ck_assert_int_eq(tick(1), SYNC_EVENT_DROP);
    ck_assert_int_eq(tick(MS), NO_REQUEST);
    ck_assert_uint_eq(position(), 100);
    ck_assert(!sync_peers_stalled(&all, &now));
    (void)tick(SYNC_STALL_GRACE_US);
    ck_assert(sync_peers_stalled(&all, &now));
    acknowledge(100);
    ck_assert_int_eq(tick(MS), SYNC_EVENT_READY);
}
END_TEST

START_TEST(member__that_was_dropped_joins_again_only_after_a_new_answer)
{
    begin_with_member();
    acknowledge(100);
    sync_peers_set_waits(&all, NULL, 0, now.now_us);
    for (int i = 0; i < 8; i++)
        ck_assert_int_eq(tick(100 * MS), NO_REQUEST);
    acknowledge(100);
    ck_assert_int_eq(tick(MS), SYNC_EVENT_READY);
}
END_TEST

START_TEST(member__is_dropped_if_it_answers_beats_but_stays_behind)
{
    int request = NO_REQUEST;

    begin_with_member();
    for (int i = 0; i < 12 && request == NO_REQUEST; i++) {
        acknowledge(50);
        request = tick(100 * MS);
    }
    ck_assert_int_eq(request, SYNC_EVENT_DROP);
}
END_TEST

START_TEST(member__is_dropped_at_once_when_its_newest_link_closes)
{
    begin_with_member();
    (void)sync_peers_connect(&all, &replica, LINK + 1, now.now_us);
    sync_peers_disconnect(&all, LINK);
    ck_assert_int_eq(tick(MS), NO_REQUEST);
    sync_peers_disconnect(&all, LINK + 1);
    ck_assert_int_eq(tick(MS), SYNC_EVENT_DROP);
}
END_TEST

START_TEST(member__is_not_blamed_for_a_pause_of_the_master)
{
    begin_with_member();
    acknowledge(100);
    sync_peers_excuse(&all, 5 * TIMEOUT_US, now.now_us + 5 * TIMEOUT_US);
    ck_assert_int_eq(tick(5 * TIMEOUT_US), NO_REQUEST);
    ck_assert_int_lt(lease(), now.now_us);
}
END_TEST

START_TEST(member__never_gets_a_snapshot_older_than_what_it_has)
{
    sync_peers_set_waits(&all, &replica, 1, now.now_us);
    ck_assert_uint_eq(sync_peers_connect(&all, &replica, LINK, now.now_us), 100);
    acknowledge(150);
    ck_assert_uint_eq(sync_peers_connect(&all, &replica, LINK + 1, now.now_us), 150);
}
END_TEST

static void start_joining(void)
{
    (void)sync_peers_connect(&all, &replica, LINK, now.now_us);
    (void)tick(MS);
    acknowledge(100);
    ck_assert_uint_eq(position(), UINT64_MAX);
    now.log_end = 200;
    ck_assert_int_eq(tick(MS), NO_REQUEST);
    ck_assert_uint_eq(position(), 100);
}

START_TEST(replica__is_awaited_first_and_ready_when_it_has_the_end_of_that_moment)
{
    start_joining();
    acknowledge(199);
    ck_assert_int_eq(tick(MS), NO_REQUEST);
    acknowledge(200);
    ck_assert_int_eq(tick(MS), SYNC_EVENT_READY);
    ck_assert_uint_eq(position(), 200);
    sync_peers_answered(&all, &(struct sync_event){.member = replica}, now.now_us); /* no view names it: refused */
    ck_assert_uint_eq(position(), UINT64_MAX);
}
END_TEST

START_TEST(replica__that_is_late_while_it_joins_is_no_longer_awaited)
{
    start_joining();
    ck_assert_int_eq(tick(TIMEOUT_US + 1), NO_REQUEST);
    ck_assert_uint_eq(position(), UINT64_MAX);
}
END_TEST

START_TEST(replica__starts_from_nothing_on_a_new_link)
{
    start_joining();
    acknowledge(200);
    ck_assert_uint_eq(sync_peers_connect(&all, &replica, LINK + 1, now.now_us), 0);
    ck_assert_int_eq(tick(MS), NO_REQUEST);
    ck_assert_int_eq(tick(MS), NO_REQUEST);
    ck_assert_uint_eq(position(), UINT64_MAX);
}
END_TEST

START_TEST(replica__that_grants_no_lease_is_never_awaited)
{
    (void)sync_peers_connect(&all, &replica, LINK, now.now_us);
    for (int i = 0; i < 5; i++) {
        sync_peers_acknowledge(&all, LINK, &(struct sync_ack){100, now.now_us, 0});
        ck_assert_int_eq(tick(MS), NO_REQUEST);
        ck_assert_uint_eq(position(), UINT64_MAX);
    }
}
END_TEST

START_TEST(table__keeps_room_for_the_members_however_many_replicas_connect)
{
    struct sync_member waits[SYNC_WAITS_MAX];

    for (uint64_t i = 1; i <= 10 * SYNC_PEERS_MAX; i++) {
        struct sync_member other = replica;

        other.copy = 1000 + i;
        (void)sync_peers_connect(&all, &other, i, now.now_us);
    }
    for (uint64_t round = 0; round < 3; round++) {
        for (size_t i = 0; i < SYNC_WAITS_MAX; i++) {
            waits[i] = replica;
            waits[i].copy = round * SYNC_WAITS_MAX + i;
        }
        sync_peers_set_waits(&all, waits, SYNC_WAITS_MAX, now.now_us);
        ck_assert_uint_le(all.count, SYNC_PEERS_MAX);
        for (size_t i = 0; i < SYNC_WAITS_MAX; i++)
            (void)sync_peers_connect(&all, &waits[i], 5000 + waits[i].copy, now.now_us);
    }
    ck_assert_uint_eq(position(), 0);
}
END_TEST

START_TEST(member__is_not_blamed_for_beats_that_a_stuttering_master_sends_late)
{
    begin_with_member();
    for (int i = 0; i < 100; i++) {
        sync_peers_excuse(&all, 1400 * MS, now.now_us + 1500 * MS);
        ck_assert_int_eq(tick(1500 * MS), NO_REQUEST);
        sync_peers_acknowledge(&all, LINK, &(struct sync_ack){100, now.now_us - 3000 * MS, 1000});
    }
}
END_TEST

START_TEST(member__is_dropped_if_its_answers_take_longer_than_the_timeout)
{
    int request = NO_REQUEST;

    begin_with_member();
    for (int i = 0; i < 12 && request == NO_REQUEST; i++) {
        request = tick(100 * MS);
        sync_peers_acknowledge(&all, LINK, &(struct sync_ack){100, now.now_us - 2 * TIMEOUT_US, 1000});
    }
    ck_assert_int_eq(request, SYNC_EVENT_DROP);
}
END_TEST

START_TEST(member__that_gave_up_on_a_frozen_master_gets_time_to_reconnect)
{
    begin_with_member();
    sync_peers_disconnect(&all, LINK);
    sync_peers_excuse(&all, 90 * TIMEOUT_US, now.now_us + 90 * TIMEOUT_US);
    ck_assert_int_eq(tick(90 * TIMEOUT_US), NO_REQUEST);
    ck_assert_int_eq(tick(SYNC_RECONNECT_US), SYNC_EVENT_DROP);
}
END_TEST

START_TEST(member__is_overdue_from_a_quarter_of_the_timeout_until_its_drop)
{
    lsn_t awaited;

    begin_with_member();
    (void)tick(TIMEOUT_US / 4);
    ck_assert(!sync_peers_overdue(&all, &awaited));
    now.log_end = 200;
    (void)tick(1);
    ck_assert(sync_peers_overdue(&all, &awaited));
    ck_assert_uint_eq(awaited, 100);
    ck_assert_int_eq(tick(TIMEOUT_US), SYNC_EVENT_DROP);
    ck_assert(!sync_peers_overdue(&all, &awaited));
}
END_TEST

START_TEST(member__stays_while_it_is_busy_and_cannot_save_up_that_time)
{
    begin_with_member();
    acknowledge(50);
    for (int i = 0; i < 100; i++) {
        ck_assert_int_eq(tick(500 * MS), NO_REQUEST);
        ck_assert(sync_peers_note_busy(&all, LINK, 900 * MS, now.now_us));
    }
    ck_assert_uint_eq(position(), 50);
    ck_assert_int_eq(tick(TIMEOUT_US + 1), SYNC_EVENT_DROP);
}
END_TEST

START_TEST(member__that_is_busy_far_longer_than_another_one_is_not_excused)
{
    begin_with_member();
    acknowledge(50);
    ck_assert_int_eq(tick(MS), NO_REQUEST);
    ck_assert(sync_peers_note_busy(&all, LINK, (int64_t)20 * TIMEOUT_US, now.now_us));
    all.list[all.count++] = (struct sync_peer){.stage = SYNC_AWAITED, .synced = now.log_end};
    ck_assert(sync_peers_note_busy(&all, LINK, (int64_t)50 * TIMEOUT_US, now.now_us));
    ck_assert(!sync_peers_note_busy(&all, LINK, MS, now.now_us));
}
END_TEST

static void drop_for_silence(void)
{
    acknowledge(100);
    ck_assert_int_eq(tick(TIMEOUT_US + 1), SYNC_EVENT_DROP);
    sync_peers_set_waits(&all, NULL, 0, now.now_us);
}

/* Returns the number of whole timeouts that it took. */
static int64_t rejoin(void)
{
    const int64_t began_us = now.now_us;

    do
        acknowledge(100);
    while (tick(100 * MS) != SYNC_EVENT_READY);
    sync_peers_set_waits(&all, &replica, 1, now.now_us);
    return (now.now_us - began_us) / TIMEOUT_US;
}

static void flap(void)
{
    static const int64_t timeouts[] = {0, 4, 8, 16, 32, 64, 64};

    begin_with_member();
    for (size_t i = 0; i < sizeof timeouts / sizeof *timeouts; i++) {
        drop_for_silence();
        sync_peers_disconnect(&all, LINK);
        (void)sync_peers_connect(&all, &replica, LINK, now.now_us);
        ck_assert_int_eq(rejoin(), timeouts[i]);
    }
}

START_TEST(backoff__doubles_with_each_drop_and_is_forgotten_after_a_quiet_time)
{
    flap();
    now.now_us += (int64_t)SYNC_BACKOFF_TIMEOUTS_MAX * TIMEOUT_US;
    flap();
}
END_TEST

START_TEST(backoff__counts_a_drop_that_is_stored_after_the_replica_has_answered_again)
{
    flap();
    ck_assert_int_eq(tick(TIMEOUT_US + 1), SYNC_EVENT_DROP);
    acknowledge(100);
    ck_assert_int_eq(tick(100 * MS), SYNC_EVENT_READY);
    sync_peers_set_waits(&all, NULL, 0, now.now_us);
    ck_assert_int_eq(rejoin(), SYNC_BACKOFF_TIMEOUTS_MAX);
}
END_TEST

START_TEST(backoff__does_not_follow_a_restart)
{
    flap();
    for (int i = 0; i < 5; i++) {
        sync_peers_disconnect(&all, LINK);
        ck_assert_int_eq(tick(2 * TIMEOUT_US), SYNC_EVENT_DROP);
        sync_peers_set_waits(&all, NULL, 0, now.now_us);
        (void)sync_peers_connect(&all, &replica, LINK, now.now_us);
        ck_assert_int_eq(rejoin(), 0);
    }
}
END_TEST

START_TEST(backoff__ends_when_another_member_is_silent_and_cannot_be_dropped)
{
    const struct sync_member other = {"cccccccccccccccccccccccccccccccccccccccc", 3};

    flap();
    drop_for_silence();
    sync_peers_set_waits(&all, &other, 1, now.now_us);
    ck_assert_int_eq(rejoin(), 1);
}
END_TEST

int main(void)
{
    TCase *c = tcase_create("all");

    tcase_add_checked_fixture(c, begin, NULL);
    tcase_add_test(c, bound__is_zero_until_every_member_has_answered_in_this_term);
    tcase_add_test(c, bound__ignores_another_copy_of_a_member);
    tcase_add_test(c, lease__counts_nine_tenths_from_the_beat_and_a_second_at_most);
    tcase_add_test(c, member__is_dropped_after_the_timeout_and_kept_if_it_answers_again);
    tcase_add_test(c, member__that_was_dropped_joins_again_only_after_a_new_answer);
    tcase_add_test(c, member__is_dropped_if_it_answers_beats_but_stays_behind);
    tcase_add_test(c, member__is_dropped_at_once_when_its_newest_link_closes);
    tcase_add_test(c, member__is_not_blamed_for_a_pause_of_the_master);
    tcase_add_test(c, member__never_gets_a_snapshot_older_than_what_it_has);
    tcase_add_test(c, replica__is_awaited_first_and_ready_when_it_has_the_end_of_that_moment);
    tcase_add_test(c, replica__that_is_late_while_it_joins_is_no_longer_awaited);
    tcase_add_test(c, replica__starts_from_nothing_on_a_new_link);
    tcase_add_test(c, replica__that_grants_no_lease_is_never_awaited);
    tcase_add_test(c, table__keeps_room_for_the_members_however_many_replicas_connect);
    tcase_add_test(c, member__is_not_blamed_for_beats_that_a_stuttering_master_sends_late);
    tcase_add_test(c, member__is_dropped_if_its_answers_take_longer_than_the_timeout);
    tcase_add_test(c, member__that_gave_up_on_a_frozen_master_gets_time_to_reconnect);
    tcase_add_test(c, member__is_overdue_from_a_quarter_of_the_timeout_until_its_drop);
    tcase_add_test(c, member__stays_while_it_is_busy_and_cannot_save_up_that_time);
    tcase_add_test(c, member__that_is_busy_far_longer_than_another_one_is_not_excused);
    tcase_add_test(c, backoff__doubles_with_each_drop_and_is_forgotten_after_a_quiet_time);
    tcase_add_test(c, backoff__does_not_follow_a_restart);
    tcase_add_test(c, backoff__ends_when_another_member_is_silent_and_cannot_be_dropped);
    tcase_add_test(c, backoff__counts_a_drop_that_is_stored_after_the_replica_has_answered_again);
    return suite_run("sync_peers", c);
}
