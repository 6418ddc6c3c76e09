/*
 * test_term.c - a master or a replica of a synchronous shard wins a term, or loses it.
 */
#include "sync_scene.h"
#include "tests/unit/suite.h"

static bool is_master(const struct sync_scene *s)
{
    return node_is_master(s->l.core->myself);
}

/* b has run for longer than any lease from before its start. Its driver never calls its data whole. */
static void open_replica(struct sync_scene *s, const char *record)
{
    sync_scene_open(s, (struct sync_setup){.me = 'b', .record = record});
    sync_scene_run(s, SYNC_LEASE_MAX_MS, "acde");
}

static void fail_master(struct sync_scene *s)
{
    lab_say_fail(&s->l, sync_scene_peer(s, 'c'), sync_scene_peer(s, 'a'));
}

static const char *offer(struct sync_scene *s, const struct sync_record *record)
{
    return sync_scene_event(s, (struct sync_event){.type = SYNC_EVENT_RECORD, .member = sync_scene_member('a'), .record = record});
}

START_TEST(term__a_restarted_master_leads_only_when_a_record_of_a_new_term_is_stored)
{
    struct sync_scene s;
    const struct sync_event announce = {.type = SYNC_EVENT_ANNOUNCE, .member = sync_scene_member('b'), .promise = 1};

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .record = "1.3 on ab acd"});
    sync_scene_report(&s, 0, 0);
    sync_scene_accept(&s, "b"); /* it is no witness */
    ck_assert(s.view.standing && s.view.promise == 2 && s.view.term == 0);
    sync_scene_accept(&s, "c");
    ck_assert(s.view.term == 2 && !s.view.leading);
    ck_assert_str_eq(sync_scene_event(&s, announce), "NOTERM this master has no term yet");
    sync_scene_accept(&s, "d");
    ck_assert(s.view.leading);
    ck_assert_str_eq(sync_scene_waits(&s), "b");
    ck_assert_str_eq(sync_scene_event(&s, announce), "OK");
    lab_close(&s.l);
}
END_TEST

START_TEST(term__a_restarted_master_begins_a_history_only_if_another_node_has_had_a_term)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .record = "1.3 on ab acd"});
    if (_i == 1) {
        sync_scene_refuse(&s, 'c', 2, "2.0 on ba acd");
        sync_scene_run(&s, 2 * SYNC_LEASE_MAX_MS, "cde");
    }
    sync_scene_report(&s, 0, 0);
    sync_scene_accept(&s, "c");
    ck_assert(is_master(&s) && s.view.term != 0);
    ck_assert_int_eq(lab_action(&s.l, CLUSTER_TERM_REGAINED, 0) != NULL, _i);
    lab_close(&s.l);
}
END_TEST

START_TEST(term__a_failover_goes_from_votes_to_term_to_claim_without_a_tick)
{
    struct sync_scene s;

    open_replica(&s, "1.0 on ab acd");
    fail_master(&s);
    sync_scene_vote(&s, "cd");
    ck_assert(!is_master(&s) && s.view.promise == 2);
    ck_assert_uint_lt(sync_scene_place(&s, CLUSTER_PERSIST), sync_scene_place(&s, CLUSTER_SYNC));
    ck_assert_uint_lt(sync_scene_place(&s, CLUSTER_SYNC), sync_scene_place(&s, CLUSTER_SEND));
    sync_scene_report(&s, 0, 0);
    sync_scene_accept(&s, "c");
    ck_assert(!is_master(&s));
    sync_scene_accept(&s, "d");
    ck_assert(is_master(&s) && s.l.core->myself->slot_count == 5001 && s.l.core->myself->config_epoch == 4);
    ck_assert_uint_lt(sync_scene_place(&s, CLUSTER_PROMOTE), sync_scene_place(&s, CLUSTER_SYNC));
    ck_assert_uint_lt(sync_scene_place(&s, CLUSTER_SYNC), sync_scene_place(&s, CLUSTER_MAP));
    sync_scene_accept(&s, "cd");
    ck_assert_str_eq(sync_scene_text(&s.view.record), "2.1 on b acd");
    sync_scene_accept(&s, "cd");
    ck_assert(s.view.leading && s.view.wait_count == 0);
    lab_close(&s.l);
}
END_TEST

START_TEST(term__the_winner_waits_for_its_lease_unless_the_holder_has_promised)
{
    struct sync_scene s;

    open_replica(&s, "1.0 on ab acd");
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FAILOVER, "takeover"), "OK");
    sync_scene_accept(&s, "cd");
    ck_assert(!is_master(&s)); /* the last report is older than the promise */
    sync_scene_report(&s, 500, 'a');
    lab_ticks(&s.l, 400);
    ck_assert(!is_master(&s));
    if (_i == 0)
        lab_ticks(&s.l, 100);
    else
        sync_scene_accept(&s, "a");
    ck_assert(is_master(&s));
    lab_close(&s.l);
}
END_TEST

START_TEST(term__a_replica_that_has_just_started_waits_for_a_lease_that_it_may_have_granted)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = "1.0 on ab acd"});
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FAILOVER, "takeover"), "OK");
    sync_scene_accept(&s, "cd");
    sync_scene_run(&s, SYNC_LEASE_MAX_MS - 2 * CLUSTER_TICK_MS, "cd");
    ck_assert(!is_master(&s));
    sync_scene_run(&s, CLUSTER_TICK_MS, "cd");
    ck_assert(is_master(&s));
    lab_close(&s.l);
}
END_TEST

START_TEST(term__a_replica_that_was_dropped_unknowingly_finds_out_and_stays_a_replica)
{
    struct sync_scene s;

    open_replica(&s, "1.0 on ab acd");
    fail_master(&s);
    sync_scene_vote(&s, "cd");
    sync_scene_refuse(&s, 'c', 1, "1.1 on a acd");
    sync_scene_accept(&s, "d");
    sync_scene_run(&s, 5 * LAB_TIMEOUT_MS, "cde");
    ck_assert(!is_master(&s) && !s.view.member && !s.view.standing && s.view.promise == 2);
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FAILOVER, "force"), "ERR not in the in-sync set");
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FAILOVER, "takeover"), "ERR not in the in-sync set");
    lab_close(&s.l);
}
END_TEST

START_TEST(term__a_replica_that_was_added_unknowingly_finds_out_and_stands)
{
    struct sync_scene s;

    open_replica(&s, "1.0 on a acd");
    fail_master(&s);
    ck_assert_ptr_null(lab_sent(&s.l, CODEC_AUTH_REQUEST, 0));
    s.probes['c' - 'a'].record = sync_scene_record("1.1 on ab acd");
    sync_scene_answer_probe(&s, "c");
    ck_assert_ptr_nonnull(lab_sent(&s.l, CODEC_AUTH_REQUEST, 0));
    lab_close(&s.l);
}
END_TEST

START_TEST(term__a_master_stops_before_it_promises_and_leaves_the_candidate_a_node_timeout)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1);
    ck_assert_int_eq(sync_scene_ask(&s, 'b', 3, "2.0 on ab acd").verdict, CODEC_VERDICT_ACCEPTED);
    ck_assert(!s.view.leading && s.view.term == 0);
    ck_assert_uint_lt(sync_scene_place(&s, CLUSTER_SYNC), sync_scene_place(&s, CLUSTER_SEND));
    sync_scene_run(&s, LAB_TIMEOUT_MS - CLUSTER_TICK_MS, "bcde");
    ck_assert(!s.view.standing);
    sync_scene_run(&s, CLUSTER_TICK_MS, "bcde");
    ck_assert(s.view.standing && s.view.promise == 4);
    lab_close(&s.l);
}
END_TEST

START_TEST(term__a_replica_with_a_greater_promise_makes_the_master_take_a_new_term)
{
    struct sync_scene s;
    struct sync_event announce = {.type = SYNC_EVENT_ANNOUNCE, .member = sync_scene_member('b'), .promise = SYNC_TERM_MAX};

    sync_scene_open_leader(&s, 1);
    ck_assert_str_ne(sync_scene_event(&s, announce), "OK");
    ck_assert(s.view.leading);
    announce.promise = 5;
    ck_assert_str_eq(sync_scene_event(&s, announce), "NOTERM this master has no term yet");
    ck_assert(!s.view.leading && s.view.standing && s.view.promise == 6);
    lab_close(&s.l);
}
END_TEST

START_TEST(term__a_candidate_that_is_cut_off_keeps_asking_for_the_same_one)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .record = "1.0 on ab acd"});
    sync_scene_run(&s, 10 * LAB_TIMEOUT_MS, "");
    ck_assert(s.view.standing && s.view.promise == 2);
    lab_close(&s.l);
}
END_TEST

START_TEST(term__a_candidate_tries_the_next_one_when_this_one_is_promised_to_another)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .record = "1.0 on ab acd"});
    sync_scene_refuse(&s, 'c', 2, "1.0 on ab acd");
    sync_scene_run(&s, 1000, "bcde");
    ck_assert(s.view.standing && s.view.promise == 3);
    lab_close(&s.l);
}
END_TEST

START_TEST(record__a_replica_takes_no_stream_from_an_old_term_another_set_or_without_a_record)
{
    struct sync_scene s;
    struct sync_record record = sync_scene_record("2.0 on ab acd"), other = record;

    open_replica(&s, "1.0 on ab acd");
    ck_assert_str_eq(offer(&s, &record), "OK");
    ck_assert(lab_action(&s.l, CLUSTER_PERSIST, 0)->sync);
    other.origin++;
    other.term = 50;
    ck_assert_str_eq(offer(&s, &other), "ERR the master has no term of this node's in-sync set");
    ck_assert_str_eq(offer(&s, NULL), "ERR the master has no term of this node's in-sync set");
    sync_scene_ask(&s, 'e', 3, "2.0 on ab acd");
    ck_assert_str_eq(offer(&s, &record), "ERR this node has promised a later term");
    ck_assert(s.view.member);
    lab_close(&s.l);
}
END_TEST

START_TEST(record__a_replica_gives_up_its_copy_id_before_it_takes_data_without_a_term)
{
    struct sync_scene s;
    struct sync_record off = sync_scene_record("1.1 off ab acd");

    open_replica(&s, _i == 0 ? "1.0 starting ab acd" : "1.0 on ab acd");
    ck_assert_str_eq(offer(&s, _i == 0 ? NULL : &off), "OK");
    ck_assert_int_eq(s.view.state, SYNC_OFF);
    sync_scene_restart(&s);
    ck_assert_int_eq(sync_scene_store(&s, 'a', "2.0 on ab acd").verdict, CODEC_VERDICT_ADOPTED);
    ck_assert(s.view.state == SYNC_ON && !s.view.member);
    lab_close(&s.l);
}
END_TEST

START_TEST(reset__makes_any_node_the_only_member_and_witness_after_its_lease)
{
    struct sync_scene s;

    open_replica(&s, "1.0 on a acd");
    ck_assert_str_eq(sync_scene_event(&s, (struct sync_event){.type = SYNC_EVENT_RESET}), "OK");
    sync_scene_report(&s, 200, 'a');
    ck_assert(!is_master(&s));
    lab_ticks(&s.l, 200);
    ck_assert(is_master(&s) && s.l.core->myself->slot_count == 5001 && s.l.core->myself->config_epoch > 3);
    ck_assert(s.view.leading && s.view.term == 1001 && s.view.member && s.view.record.member_count == 1);
    lab_close(&s.l);
}
END_TEST

START_TEST(term__a_failover_that_cannot_get_one_is_refused)
{
    struct sync_scene s;

    open_replica(&s, "1.0 on ab acd");
    sync_scene_run(&s, 2 * LAB_TIMEOUT_MS, _i == 0 ? "de" : "cde");
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FAILOVER, "takeover"),
                     _i == 0 ? "ERR A majority of the shard's witnesses is unreachable. If they are gone for good, use SYNCSET RESET"
                             : "OK");
    lab_close(&s.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, term__a_restarted_master_leads_only_when_a_record_of_a_new_term_is_stored);
    tcase_add_loop_test(tests, term__a_restarted_master_begins_a_history_only_if_another_node_has_had_a_term, 0, 2);
    tcase_add_test(tests, term__a_failover_goes_from_votes_to_term_to_claim_without_a_tick);
    tcase_add_loop_test(tests, term__the_winner_waits_for_its_lease_unless_the_holder_has_promised, 0, 2);
    tcase_add_test(tests, term__a_replica_that_has_just_started_waits_for_a_lease_that_it_may_have_granted);
    tcase_add_test(tests, term__a_replica_that_was_dropped_unknowingly_finds_out_and_stays_a_replica);
    tcase_add_test(tests, term__a_replica_that_was_added_unknowingly_finds_out_and_stands);
    tcase_add_test(tests, term__a_master_stops_before_it_promises_and_leaves_the_candidate_a_node_timeout);
    tcase_add_test(tests, term__a_replica_with_a_greater_promise_makes_the_master_take_a_new_term);
    tcase_add_test(tests, term__a_candidate_that_is_cut_off_keeps_asking_for_the_same_one);
    tcase_add_test(tests, term__a_candidate_tries_the_next_one_when_this_one_is_promised_to_another);
    tcase_add_test(tests, record__a_replica_takes_no_stream_from_an_old_term_another_set_or_without_a_record);
    tcase_add_loop_test(tests, record__a_replica_gives_up_its_copy_id_before_it_takes_data_without_a_term, 0, 2);
    tcase_add_test(tests, reset__makes_any_node_the_only_member_and_witness_after_its_lease);
    tcase_add_loop_test(tests, term__a_failover_that_cannot_get_one_is_refused, 0, 2);
    return suite_run("term", tests);
}
