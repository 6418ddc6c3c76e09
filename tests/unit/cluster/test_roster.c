/*
 * test_roster.c - the master of a term changes its record.
 */
#include "cluster/model/announce.h"
#include "cluster/model/slots.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/witness_choice.h"
#include "sync_scene.h"
#include "tests/unit/suite.h"

#define RECORD(s) sync_scene_text(&(s).view.record)

static const char *tell(struct sync_scene *s, enum sync_event_type type, char letter)
{
    return sync_scene_event(s, (struct sync_event){.type = type, .member = sync_scene_member(letter), .term = s->view.term});
}

static void drop_b(struct sync_scene *s)
{
    lab_ticks(&s->l, CLUSTER_TICK_MS);
    ck_assert_str_eq(tell(s, SYNC_EVENT_DROP, 'b'), "OK");
    sync_scene_answer_probe(s, "c");
    sync_scene_accept(s, "c");
}

/* The listed peers accept everything for a while. */
static void settle(struct sync_scene *s, const char *letters)
{
    for (int round = 0; round < 10; round++) {
        for (const char *at = letters; *at != '\0'; at++)
            if (s->requests[*at - 'a'].request != 0)
                sync_scene_accept(s, (const char[]){*at, '\0'});
        sync_scene_run(s, CLUSTER_TICK_MS, letters);
    }
}

START_TEST(start__the_mode_is_on_when_witnesses_are_in_place_and_every_replica_has_the_record)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .directive = true});
    ck_assert(s.view.state == SYNC_STARTING && s.view.leading && s.view.member);
    settle(&s, "cde");
    ck_assert(s.view.state == SYNC_STARTING && !s.view.changing && s.view.record.witness_count == 3);
    ck_assert(sync_record_has_witness(&s.view.record, sync_scene_member('c').node));
    ck_assert(sync_record_has_witness(&s.view.record, sync_scene_member('d').node));
    sync_scene_accept(&s, "b");
    ck_assert(s.view.state == SYNC_STARTING && s.view.record.mark == SYNC_ON);
    sync_scene_accept(&s, "c");
    ck_assert_int_eq(s.view.state, SYNC_ON);
    lab_close(&s.l);
}
END_TEST

/* Such a replica may have left the set since, for a master whose epoch lies in between. */
START_TEST(start__a_replica_counts_only_if_it_knew_the_masters_present_epoch)
{
    struct sync_scene s;
    bool answers_before = _i == 0;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .directive = true});
    if (answers_before)
        settle(&s, "b");
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_BUMPEPOCH, ""), "BUMPED 4");
    settle(&s, answers_before ? "cde" : "bcde");
    ck_assert(s.view.record.mark == SYNC_STARTING && !s.view.changing && s.view.record.witness_count == 3);
    sync_scene_peer(&s, 'a')->config_epoch = 4;
    s.requests['b' - 'a'].request = 0;
    settle(&s, "bcde");
    ck_assert_int_eq(s.view.state, SYNC_ON);
    lab_close(&s.l);
}
END_TEST

START_TEST(start__nodes_without_the_flag_get_no_requests_and_such_a_replica_keeps_the_shard_starting)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .directive = true, .old_peers = "bc"});
    settle(&s, "bcde");
    ck_assert(s.requests['b' - 'a'].request == 0 && s.requests['c' - 'a'].request == 0);
    ck_assert_str_eq(RECORD(s), "1.2 starting a ade");
    lab_close(&s.l);
}
END_TEST

START_TEST(start__a_master_that_was_replaced_without_a_record_keeps_the_shard_starting)
{
    struct sync_scene s;
    const struct cluster_replication whole = {.master = sync_scene_peer(&s, 'a')->id, .whole = true};

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .directive = true});
    lab_step(&s.l, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &whole});
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FAILOVER, "takeover"), "OK");
    settle(&s, "cde");
    ck_assert(s.view.state == SYNC_STARTING && !s.view.changing);
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FORGET, sync_scene_peer(&s, 'a')->id), "OK");
    settle(&s, "cde");
    ck_assert_int_eq(s.view.state, SYNC_ON);
    lab_close(&s.l);
}
END_TEST

START_TEST(start__a_replica_that_is_downgraded_after_its_answer_no_longer_counts)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .directive = true});
    settle(&s, "b");
    ck_assert(!sync_is_old_replica(lab_node(&s.l, sync_scene_peer(&s, 'b'))));
    sync_scene_peer(&s, 'b')->mflags = 0;
    lab_pong(&s.l, sync_scene_peer(&s, 'b'));
    ck_assert(sync_is_old_replica(lab_node(&s.l, sync_scene_peer(&s, 'b'))));
    ck_assert_ptr_nonnull(lab_action(&s.l, CLUSTER_MAP, 0));
    settle(&s, "cde");
    ck_assert(s.view.record.mark == SYNC_STARTING && !s.view.changing && s.view.record.witness_count == 3);
    lab_close(&s.l);
}
END_TEST

/* It may have become a replica of this master, and taken its data, without a message of it arriving. */
START_TEST(start__a_silent_node_of_another_shard_keeps_the_shard_starting_until_it_answers_or_is_forgotten)
{
    struct sync_scene s;
    bool is_forgotten = _i == 1;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .directive = true, .silent_peer = 'e'});
    for (int i = 0; i < 5; i++)
        settle(&s, "bcd");
    ck_assert(s.view.record.mark == SYNC_STARTING && !s.view.changing && s.view.record.witness_count == 3);
    if (is_forgotten)
        ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FORGET, sync_scene_peer(&s, 'e')->id), "OK");
    else
        lab_step(&s.l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_UP, .link = sync_scene_peer(&s, 'e')->out});
    for (int i = 0; i < 5; i++)
        settle(&s, is_forgotten ? "bcd" : "bcde");
    ck_assert_int_eq(s.view.state, SYNC_ON);
    lab_close(&s.l);
}
END_TEST

START_TEST(drop__needs_a_fresh_majority_and_ends_the_wait_only_when_it_is_stored)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1);
    lab_ticks(&s.l, CLUSTER_TICK_MS);
    ck_assert_str_eq(tell(&s, SYNC_EVENT_DROP, 'b'), "OK");
    sync_scene_run(&s, 500, "bcde");
    ck_assert_str_eq(RECORD(s), "2.0 on ab acd");
    sync_scene_answer_probe(&s, "c");
    ck_assert_str_eq(RECORD(s), "2.1 on a acd");
    ck_assert_str_eq(sync_scene_waits(&s), "b");
    sync_scene_accept(&s, "d");
    ck_assert(s.view.wait_count == 0 && s.view.members_dropped == 1);
    lab_close(&s.l);
}
END_TEST

START_TEST(drop__is_taken_back_when_the_member_catches_up_first)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1);
    lab_ticks(&s.l, CLUSTER_TICK_MS);
    tell(&s, SYNC_EVENT_DROP, 'b');
    ck_assert_str_eq(tell(&s, SYNC_EVENT_READY, 'b'), "OK");
    sync_scene_answer_probe(&s, "cd");
    ck_assert_str_eq(RECORD(s), "2.0 on ab acd");
    lab_close(&s.l);
}
END_TEST

START_TEST(drop__is_not_taken_back_once_it_is_proposed)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1);
    lab_ticks(&s.l, CLUSTER_TICK_MS);
    tell(&s, SYNC_EVENT_DROP, 'b');
    sync_scene_answer_probe(&s, "c");
    ck_assert_str_eq(tell(&s, SYNC_EVENT_READY, 'b'), "ERR the replica cannot join, because it is being dropped");
    sync_scene_accept(&s, "c");
    ck_assert_str_eq(RECORD(s), "2.1 on a acd");
    lab_close(&s.l);
}
END_TEST

START_TEST(drop__the_core_drops_a_member_that_fails_is_forgotten_or_has_another_copy_id)
{
    struct sync_scene s;
    struct sync_event announce = {.type = SYNC_EVENT_ANNOUNCE, .member = sync_scene_member('b')};

    sync_scene_open_leader(&s, 1);
    lab_ticks(&s.l, CLUSTER_TICK_MS);
    announce.member.copy++;
    if (_i == 0)
        lab_say_fail(&s.l, sync_scene_peer(&s, 'c'), sync_scene_peer(&s, 'b'));
    else if (_i == 1)
        lab_command(&s.l, CLUSTER_CMD_FORGET, announce.member.node);
    else
        sync_scene_event(&s, announce);
    sync_scene_answer_probe(&s, "d");
    ck_assert_str_eq(RECORD(s), "2.1 on a acd");
    lab_close(&s.l);
}
END_TEST

START_TEST(drop__never_goes_below_the_minimum_but_a_new_copy_replaces_the_old_one)
{
    struct sync_scene s;
    struct sync_event ready = {.type = SYNC_EVENT_READY, .member = sync_scene_member('b'), .term = 2};

    sync_scene_open_leader(&s, 2);
    tell(&s, SYNC_EVENT_DROP, 'b');
    settle(&s, "bcde");
    ck_assert_str_eq(RECORD(s), "2.0 on ab acd");
    ready.member.copy++;
    ck_assert_str_eq(sync_scene_event(&s, ready), "OK");
    ck_assert_str_eq(sync_scene_waits(&s), "bb");
    sync_scene_accept(&s, "c");
    ck_assert(s.view.wait_count == 1 && sync_member_equal(&s.view.waits[0], &ready.member) && s.view.enough_copies);
    lab_close(&s.l);
}
END_TEST

START_TEST(join__is_waited_for_at_once_and_proposed_only_when_the_last_change_is_stored)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1);
    drop_b(&s);
    ck_assert_str_eq(tell(&s, SYNC_EVENT_READY, 'b'), "OK");
    ck_assert_str_eq(tell(&s, SYNC_EVENT_READY, 'e'), "OK");
    ck_assert_str_eq(sync_scene_waits(&s), "be");
    ck_assert_str_eq(RECORD(s), "2.2 on ab acd");
    tell(&s, SYNC_EVENT_DROP, 'e');
    ck_assert_str_eq(sync_scene_waits(&s), "b");
    tell(&s, SYNC_EVENT_READY, 'e');
    sync_scene_accept(&s, "c");
    ck_assert_str_eq(RECORD(s), "2.3 on abe acd");
    lab_close(&s.l);
}
END_TEST

START_TEST(join__is_refused_for_an_unknown_node_one_that_never_fails_over_and_another_term)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1);
    drop_b(&s);
    ck_assert_str_eq(tell(&s, SYNC_EVENT_READY, 'z'), "ERR the replica cannot join, because it is not a known node");
    ck_assert_str_eq(sync_scene_event(&s, (struct sync_event){.type = SYNC_EVENT_READY, .member = sync_scene_member('b'), .term = 1}),
                     "NOTERM this node does not hold that term");
    node_set_flags(s.l.core, lab_node(&s.l, sync_scene_peer(&s, 'b')), NODE_NOFAILOVER, 0);
    ck_assert_str_eq(tell(&s, SYNC_EVENT_READY, 'b'), "ERR the replica cannot join, because it has cluster-replica-no-failover set");
    ck_assert_uint_eq(s.view.wait_count, 0);
    lab_close(&s.l);
}
END_TEST

START_TEST(witnesses__a_failed_one_is_replaced_in_two_changes_each_stored_by_its_own_majority)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1);
    sync_scene_peer(&s, 'e')->mflags = 0;
    lab_pong(&s.l, sync_scene_peer(&s, 'e'));
    lab_say_fail(&s.l, sync_scene_peer(&s, 'c'), sync_scene_peer(&s, 'd'));
    sync_scene_run(&s, CLUSTER_TICK_MS, "bce");
    sync_scene_accept(&s, "c");
    ck_assert_str_eq(RECORD(s), "2.1 on ab acdb");
    sync_scene_accept(&s, "b");
    ck_assert_str_eq(RECORD(s), "2.2 on ab acb");
    lab_close(&s.l);
}
END_TEST

START_TEST(off__only_the_event_ends_the_mode_and_only_when_the_record_is_stored)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1); /* its directive is off */
    settle(&s, "bcde");
    ck_assert_int_eq(s.view.state, SYNC_ON);
    ck_assert_str_eq(sync_scene_event(&s, (struct sync_event){.type = SYNC_EVENT_TURN_OFF}), "OK");
    ck_assert_str_eq(RECORD(s), "2.1 stopping ab acd");
    sync_scene_accept(&s, "c");
    ck_assert(s.view.state == SYNC_ON && s.view.stopping && s.view.leading && s.view.wait_count == 1);
    sync_scene_accept(&s, "c");
    ck_assert(s.view.state == SYNC_OFF && s.view.turned_off);
    memset(s.requests, 0, sizeof s.requests);
    sync_scene_restart(&s);
    ck_assert_int_eq(s.view.state, SYNC_OFF);
    ck_assert_str_eq(sync_scene_text(&s.requests['b' - 'a'].record), "2.2 off ab acd");
    lab_close(&s.l);
}
END_TEST

START_TEST(off__a_master_that_has_been_replaced_does_not_end_the_mode)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1);
    ck_assert_str_eq(sync_scene_event(&s, (struct sync_event){.type = SYNC_EVENT_TURN_OFF}), "OK");
    if (_i == 0)
        sync_scene_refuse(&s, 'c', 3, "2.0 on ab acd");
    else
        sync_scene_restart(&s);
    ck_assert(s.view.state == SYNC_ON && s.view.stopping && !s.view.leading && s.view.member);
    sync_scene_store(&s, 'b', "5.0 on ba acd");
    ck_assert(s.view.state == SYNC_ON && !s.view.stopping && s.view.member);
    lab_close(&s.l);
}
END_TEST

START_TEST(off__held_replies_are_not_released_if_the_term_is_lost_in_the_last_step)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1);
    sync_scene_event(&s, (struct sync_event){.type = SYNC_EVENT_TURN_OFF});
    sync_scene_accept(&s, "c");
    sync_scene_refuse(&s, 'c', 3, "2.1 stopping ab acd");
    ck_assert(s.view.state == SYNC_OFF && !s.view.turned_off);
    lab_close(&s.l);
}
END_TEST

START_TEST(off__the_winner_of_a_term_finishes_it_after_storing_its_own_record)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .record = "1.1 stopping ab acd"});
    sync_scene_report(&s, 0, 0);
    sync_scene_accept(&s, "c");
    ck_assert_str_eq(RECORD(s), "2.0 stopping ab acd");
    sync_scene_accept(&s, "c");
    sync_scene_accept(&s, "c");
    ck_assert_str_eq(RECORD(s), "2.1 off ab acd");
    ck_assert_int_eq(s.view.state, SYNC_OFF);
    lab_close(&s.l);
}
END_TEST

START_TEST(off__turning_the_mode_on_again_begins_another_set)
{
    struct sync_scene s;
    struct cluster_config config;

    sync_scene_open_leader(&s, 1);
    sync_scene_event(&s, (struct sync_event){.type = SYNC_EVENT_TURN_OFF});
    config = s.l.core->config;
    config.sync_replication = true;
    lab_step(&s.l, &(struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = &config});
    sync_scene_accept(&s, "c");
    sync_scene_accept(&s, "c");
    ck_assert(lab_action(&s.l, CLUSTER_SYNC, 0)->view->turned_off);
    ck_assert(s.view.state == SYNC_STARTING && s.view.term == 1 && s.view.record.origin != sync_scene_record("1.0 on a a").origin);
    ck_assert_int_eq(sync_scene_ask(&s, 'b', 0, "2.0 on ab acd").record.serial, 2); /* a replica that was away hears of the end */
    lab_close(&s.l);
}
END_TEST

START_TEST(witnesses__a_forgotten_one_is_replaced_at_once)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1);
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FORGET, sync_scene_peer(&s, 'd')->id), "OK");
    ck_assert(s.view.changing && s.view.record.witness_count == 4);
    lab_close(&s.l);
}
END_TEST

START_TEST(witnesses__with_two_nodes_the_master_is_the_only_one)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .directive = true, .old_peers = "cde"});
    settle(&s, "bcde");
    ck_assert_str_eq(RECORD(s), "1.1 on a a");
    lab_close(&s.l);
}
END_TEST

/* Twelve more voters, of which only the last three are in other zones, or at other addresses, than the rest. */
START_TEST(witnesses__are_seven_voters_spread_over_zones_and_addresses)
{
    enum { VOTERS = 12, APART = 3 };
    struct sync_scene s;
    struct sync_record record = sync_scene_record("2.0 on ab acd");
    struct node *added[VOTERS];
    struct link answering = {.connected = true, .pongs = 1};
    unsigned count = record.witness_count;

    sync_scene_open_leader(&s, 1);
    for (unsigned i = 0; i < VOTERS; i++) {
        struct cluster_announce announce = {.zone = "zone-a"};
        char ip[CLUSTER_IP_SIZE] = "10.0.1.a";

        if (i >= VOTERS - APART)
            *(_i == 0 ? &announce.zone[5] : &ip[7]) = (char)('a' + i);
        added[i] = node_add(s.l.core, NULL, NODE_MASTER);
        added[i]->sync.capable = true;
        added[i]->out = &answering;
        node_set_address(s.l.core, added[i], ip, 7000, 0, 17000);
        if (_i == 0)
            announce_set(s.l.core, added[i], &announce);
        slots_assign(s.l.core, (slot_t)i, added[i]);
    }
    while (witness_choice_step(s.l.core, &record) == WITNESSES_CHANGED) {
        ck_assert(record.witness_count == count + 1 || record.witness_count == count - 1);
        count = record.witness_count;
    }
    ck_assert_uint_eq(record.witness_count, 7);
    for (unsigned i = VOTERS - APART; i < VOTERS; i++)
        ck_assert(sync_record_has_witness(&record, added[i]->id));
    lab_close(&s.l);
}
END_TEST

START_TEST(witnesses__a_lost_majority_is_replaced_only_with_the_consent_of_every_member)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1);
    lab_say_fail(&s.l, sync_scene_peer(&s, 'e'), sync_scene_peer(&s, 'c'));
    lab_say_fail(&s.l, sync_scene_peer(&s, 'e'), sync_scene_peer(&s, 'd'));
    settle(&s, "e");
    ck_assert(s.view.changing && s.view.record.serial == 1);
    settle(&s, "be");
    ck_assert(!s.view.changing && s.view.record.witness_count == 3 && s.view.witnesses_reachable == 3);
    lab_close(&s.l);
}
END_TEST

START_TEST(witnesses__a_replica_takes_the_place_of_a_voter_in_a_crowded_zone)
{
    struct sync_scene s;
    struct sync_record record = sync_scene_record("2.0 on ab acd");
    const struct cluster_announce crowded = {.zone = "crowded"};

    sync_scene_open_leader(&s, 1);
    announce_set(s.l.core, s.l.core->myself, &crowded);
    for (const char *letter = "bc"; *letter != '\0'; letter++)
        announce_set(s.l.core, lab_node(&s.l, sync_scene_peer(&s, *letter)), &crowded);
    ck_assert_int_eq(witness_choice_step(s.l.core, &record), WITNESSES_CHANGED);
    ck_assert_int_eq(witness_choice_step(s.l.core, &record), WITNESSES_CHANGED);
    ck_assert_int_eq(witness_choice_step(s.l.core, &record), WITNESSES_IN_PLACE);
    ck_assert_str_eq(sync_scene_text(&record), "2.0 on ab ade");
    record = sync_scene_record("2.0 on ab bde"); /* on the way to the list above, the zone would hold two of four */
    ck_assert_int_eq(witness_choice_step(s.l.core, &record), WITNESSES_IN_PLACE);
    lab_close(&s.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, start__the_mode_is_on_when_witnesses_are_in_place_and_every_replica_has_the_record);
    tcase_add_loop_test(tests, start__a_replica_counts_only_if_it_knew_the_masters_present_epoch, 0, 2);
    tcase_add_test(tests, start__nodes_without_the_flag_get_no_requests_and_such_a_replica_keeps_the_shard_starting);
    tcase_add_test(tests, start__a_master_that_was_replaced_without_a_record_keeps_the_shard_starting);
    tcase_add_test(tests, start__a_replica_that_is_downgraded_after_its_answer_no_longer_counts);
    tcase_add_loop_test(tests, start__a_silent_node_of_another_shard_keeps_the_shard_starting_until_it_answers_or_is_forgotten, 0, 2);
    tcase_add_test(tests, drop__needs_a_fresh_majority_and_ends_the_wait_only_when_it_is_stored);
    tcase_add_test(tests, drop__is_taken_back_when_the_member_catches_up_first);
    tcase_add_test(tests, drop__is_not_taken_back_once_it_is_proposed);
    tcase_add_loop_test(tests, drop__the_core_drops_a_member_that_fails_is_forgotten_or_has_another_copy_id, 0, 3);
    tcase_add_test(tests, drop__never_goes_below_the_minimum_but_a_new_copy_replaces_the_old_one);
    tcase_add_test(tests, join__is_waited_for_at_once_and_proposed_only_when_the_last_change_is_stored);
    tcase_add_test(tests, join__is_refused_for_an_unknown_node_one_that_never_fails_over_and_another_term);
    tcase_add_test(tests, witnesses__a_failed_one_is_replaced_in_two_changes_each_stored_by_its_own_majority);
    tcase_add_test(tests, off__only_the_event_ends_the_mode_and_only_when_the_record_is_stored);
    tcase_add_loop_test(tests, off__a_master_that_has_been_replaced_does_not_end_the_mode, 0, 2);
    tcase_add_test(tests, off__held_replies_are_not_released_if_the_term_is_lost_in_the_last_step);
    tcase_add_test(tests, off__the_winner_of_a_term_finishes_it_after_storing_its_own_record);
    tcase_add_test(tests, off__turning_the_mode_on_again_begins_another_set);
    tcase_add_test(tests, witnesses__a_forgotten_one_is_replaced_at_once);
    tcase_add_test(tests, witnesses__with_two_nodes_the_master_is_the_only_one);
    tcase_add_loop_test(tests, witnesses__are_seven_voters_spread_over_zones_and_addresses, 0, 2);
    tcase_add_test(tests, witnesses__a_lost_majority_is_replaced_only_with_the_consent_of_every_member);
    tcase_add_test(tests, witnesses__a_replica_takes_the_place_of_a_voter_in_a_crowded_zone);
    return suite_run("roster", tests);
}
