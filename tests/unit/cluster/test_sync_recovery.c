/*
 * test_sync_recovery.c - a shard gets a working master again, although the cluster knows little or nothing of its last one.
 */
#include "cluster/failover/election.h"
#include "sync_scene.h"
#include "tests/unit/suite.h"

static const struct node *me(const struct sync_scene *s)
{
    return s->l.core->myself;
}

/* A master of the shard's slots whose promotion this node has missed. */
static struct peer lost_master(struct sync_scene *s, uint64_t epoch)
{
    struct peer p = *sync_scene_peer(s, 'a');

    memset(p.id, 'f', CLUSTER_ID_SIZE);
    strcpy(p.ip, "10.0.0.6");
    p.port = 7006;
    p.config_epoch = p.current_epoch = epoch;
    return p;
}

static void ping_as_replica_of(struct sync_scene *s, char letter, const struct peer *master, const char *shard)
{
    struct peer *p = sync_scene_peer(s, letter);
    struct codec_header h;
    struct buf b = {0};

    p->master = master;
    h = lab_header(p, CODEC_PING);
    h.mflags |= CODEC_MFLAG_EXTENSIONS;
    codec_write_header(&b, &h);
    codec_write_extension_shard_id(&b, shard);
    codec_finish(&b, 0, 1);
    lab_deliver(&s->l, p->in, &b);
}

/* ---- The voters do not know the master ---- */

START_TEST(probe__is_accepted_only_if_the_askers_master_is_failing_or_unknown)
{
    struct sync_scene s;
    struct peer unknown;

    sync_scene_open(&s, (struct sync_setup){.me = 'd'});
    ck_assert_int_eq(sync_scene_ask(&s, 'b', 0, "1.0 on ab acd").verdict, CODEC_VERDICT_REFUSED);
    sync_scene_run(&s, 2 * LAB_TIMEOUT_MS, "bce");
    ck_assert_int_eq(sync_scene_ask(&s, 'b', 0, "1.0 on ab acd").verdict, CODEC_VERDICT_ACCEPTED);
    ck_assert_int_eq(sync_scene_ask(&s, 'c', 0, "1.0 on ab acd").verdict, CODEC_VERDICT_REFUSED);
    unknown = lost_master(&s, 9);
    sync_scene_peer(&s, 'e')->master = &unknown;
    ck_assert_int_eq(sync_scene_ask(&s, 'e', 0, "1.0 on fe acd").verdict, CODEC_VERDICT_ACCEPTED);
    lab_close(&s.l);
}
END_TEST

/* The master a is silent, and no FAIL comes. The listed voters say that it is gone. Returns when b stood, or 0. */
static msec_t time_until_standing(struct sync_scene *s, const char *voters)
{
    for (msec_t waited = 0; waited < 20 * LAB_TIMEOUT_MS; waited += CLUSTER_TICK_MS) {
        sync_scene_run(s, CLUSTER_TICK_MS, "cde");
        if (s->view.standing)
            return waited;
        if (s->probes['c' - 'a'].request == 0)
            continue;
        sync_scene_answer_probe(s, "cd");
        sync_scene_accept_probe(s, voters);
    }
    return 0;
}

START_TEST(orphan__takes_over_without_votes_when_most_voters_have_long_held_its_master_as_gone)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = "1.0 on ab acd"});
    ck_assert_int_gt(time_until_standing(&s, "cd"), LAB_TIMEOUT_MS + 2 * election_wait_ms(s.l.core));
    sync_scene_accept(&s, "cd");
    sync_scene_report(&s, 0, 0);
    ck_assert(s.view.term == 2 && me(&s)->slot_count == 5001 && me(&s)->config_epoch > 3);
    lab_close(&s.l);
}
END_TEST

START_TEST(orphan__waits_if_too_few_voters_agree_or_if_it_is_no_member)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = _i == 0 ? "1.0 on ab acd" : "1.0 on a acd"});
    ck_assert_int_eq(time_until_standing(&s, _i == 0 ? "c" : "cd"), 0);
    lab_close(&s.l);
}
END_TEST

/* ---- The new master does not know its predecessor ---- */

START_TEST(slots__a_master_without_any_takes_those_of_the_dead_master_that_its_replica_follows)
{
    struct sync_scene s;
    struct peer dead;

    sync_scene_open_leader(&s, 1);
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FLUSHSLOTS, ""), "OK");
    dead = lost_master(&s, 9);
    bit_set(dead.slots, 5001); /* c has it now */
    ping_as_replica_of(&s, 'b', &dead, SCENE_SHARD);
    ck_assert_uint_eq(me(&s)->slot_count, 5001);
    sync_scene_accept(&s, "c");
    ck_assert_uint_gt(me(&s)->config_epoch, 9);
    lab_close(&s.l);
}
END_TEST

START_TEST(epoch__beats_that_of_a_forgotten_master_unless_its_replica_has_left_the_shard)
{
    struct sync_scene s;
    struct peer dead;

    sync_scene_open_leader(&s, 1);
    dead = lost_master(&s, 9);
    ping_as_replica_of(&s, 'b', &dead, _i == 0 ? dead.id : SCENE_SHARD);
    ck_assert_uint_eq(me(&s)->config_epoch, 1);
    sync_scene_accept(&s, "c");
    ck_assert_int_eq(me(&s)->config_epoch > 9, _i);
    lab_close(&s.l);
}
END_TEST

START_TEST(epoch__is_renewed_by_a_master_that_wins_the_term_back_from_another_node)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .record = _i == 0 ? "2.0 on ab acd" : "2.0 on ba acd"});
    sync_scene_run(&s, LAB_TIMEOUT_MS + SYNC_LEASE_MAX_MS, "bcde");
    for (int round = 0; round < 3; round++)
        sync_scene_accept(&s, "c");
    ck_assert(s.view.leading);
    ck_assert_uint_eq(me(&s)->config_epoch, _i == 0 ? 1 : 4);
    lab_close(&s.l);
}
END_TEST

START_TEST(update__about_a_dead_node_that_is_known_by_gossip_only_takes_no_slot_and_no_key)
{
    struct sync_scene s;
    struct peer dead, *c = sync_scene_peer(&s, 'c');

    if (_i == 0)
        sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = "1.0 on ab acd"});
    else
        sync_scene_open_leader(&s, 1);
    s.l.keys[0] = 1;
    dead = lost_master(&s, 9);
    lab_say_gossip(&s.l, c, &dead, NODE_MASTER | NODE_FAIL);
    lab_say_update(&s.l, c, &dead);
    ck_assert(s.l.core->owner[0]->id[0] == 'a' && !cluster_slot_dropping(s.l.core, 0));
    if (_i == 1) {
        sync_scene_accept(&s, "c");
        ck_assert_uint_gt(me(&s)->config_epoch, 9);
    }
    lab_close(&s.l);
}
END_TEST

START_TEST(follow__a_member_that_is_known_by_gossip_only_leaves_the_shard_id_as_it_is)
{
    struct sync_scene s;
    struct peer winner, *c = sync_scene_peer(&s, 'c');

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = "1.0 on abf acd"});
    winner = lost_master(&s, 9);
    lab_say_gossip(&s.l, c, &winner, NODE_MASTER);
    lab_say_update(&s.l, c, &winner);
    ck_assert_ptr_eq(me(&s)->master, lab_node(&s.l, &winner));
    ck_assert_str_eq(me(&s)->shard_id, SCENE_SHARD);
    lab_close(&s.l);
}
END_TEST

START_TEST(follow__a_replica_learns_the_slots_of_its_new_master_from_its_former_one)
{
    struct sync_scene s;
    struct peer winner;

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = "1.0 on abf acd"});
    winner = lost_master(&s, 9);
    lab_say_gossip(&s.l, sync_scene_peer(&s, 'c'), &winner, NODE_REPLICA);
    sync_scene_peer(&s, 'a')->current_epoch = 9;
    ping_as_replica_of(&s, 'a', &winner, SCENE_SHARD);
    ck_assert_ptr_eq(me(&s)->master, lab_node(&s.l, &winner));
    ck_assert(me(&s)->master->slot_count == 5001 && me(&s)->master->config_epoch == 9);
    lab_close(&s.l);
}
END_TEST

/* ---- The master is no member ---- */

/* The letter of the next replica that is asked to take over within this time, or '-'. */
static char next_asked(struct sync_scene *s, msec_t ms)
{
    for (; ms > 0; ms -= CLUSTER_TICK_MS) {
        const struct cluster_action *request;

        for (const char *at = "bcde"; *at != '\0'; at++)
            lab_pong(&s->l, sync_scene_peer(s, *at));
        lab_ticks(&s->l, CLUSTER_TICK_MS);
        request = lab_sent(&s->l, CODEC_MFSTART, 0);
        if (request != NULL)
            return request->link == sync_scene_peer(s, 'b')->out ? 'b' : 'e';
    }
    return '-';
}

START_TEST(handover__asks_another_member_each_second_until_one_stands)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .record = "1.0 on abe acd", .copy_id = SCENE_COPY + 1});
    sync_scene_peer(&s, 'e')->master = sync_scene_peer(&s, 'a');
    for (const char *expected = "beb"; *expected != '\0'; expected++)
        ck_assert_int_eq(next_asked(&s, 1000), *expected);
    sync_scene_ask(&s, 'b', 2, "1.0 on abe acd");
    ck_assert_int_eq(next_asked(&s, LAB_TIMEOUT_MS - CLUSTER_TICK_MS), '-');
    lab_close(&s.l);
}
END_TEST

START_TEST(handover__is_asked_for_by_a_master_that_was_dropped_while_the_mode_is_starting)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .record = "2.1 starting b acd"});
    ck_assert_int_eq(next_asked(&s, 2 * LAB_TIMEOUT_MS), 'b');
    lab_close(&s.l);
}
END_TEST

START_TEST(handover__is_taken_despite_no_failover_only_by_the_last_master_of_the_record)
{
    struct sync_scene s;
    struct cluster_config config;

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = _i == 0 ? "2.1 starting ab acd" : "2.1 starting b acd"});
    config = s.l.core->config;
    config.replica_no_failover = true;
    lab_step(&s.l, &(struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = &config});
    sync_scene_peer(&s, 'a')->mflags |= CODEC_MFLAG_FORCE_ACK;
    lab_say(&s.l, sync_scene_peer(&s, 'a'), CODEC_MFSTART);
    ck_assert_int_eq(s.view.standing, _i);
    lab_close(&s.l);
}
END_TEST

START_TEST(link__whose_ping_was_lost_is_renewed_although_probes_are_answered_on_it)
{
    struct sync_scene s;
    link_t first;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .record = "1.0 on ab acd", .copy_id = SCENE_COPY + 1});
    first = sync_scene_peer(&s, 'b')->out;
    for (msec_t waited = 0; waited < 3 * LAB_TIMEOUT_MS && sync_scene_peer(&s, 'b')->out == first; waited += CLUSTER_TICK_MS) {
        sync_scene_answer_probe(&s, s.probes['b' - 'a'].request != 0 ? "b" : "");
        sync_scene_run(&s, CLUSTER_TICK_MS, "cde");
    }
    ck_assert_uint_ne(sync_scene_peer(&s, 'b')->out, first);
    lab_close(&s.l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, probe__is_accepted_only_if_the_askers_master_is_failing_or_unknown);
    tcase_add_test(tests, orphan__takes_over_without_votes_when_most_voters_have_long_held_its_master_as_gone);
    tcase_add_loop_test(tests, orphan__waits_if_too_few_voters_agree_or_if_it_is_no_member, 0, 2);
    tcase_add_test(tests, slots__a_master_without_any_takes_those_of_the_dead_master_that_its_replica_follows);
    tcase_add_loop_test(tests, epoch__beats_that_of_a_forgotten_master_unless_its_replica_has_left_the_shard, 0, 2);
    tcase_add_loop_test(tests, epoch__is_renewed_by_a_master_that_wins_the_term_back_from_another_node, 0, 2);
    tcase_add_loop_test(tests, update__about_a_dead_node_that_is_known_by_gossip_only_takes_no_slot_and_no_key, 0, 2);
    tcase_add_test(tests, follow__a_member_that_is_known_by_gossip_only_leaves_the_shard_id_as_it_is);
    tcase_add_test(tests, follow__a_replica_learns_the_slots_of_its_new_master_from_its_former_one);
    tcase_add_test(tests, handover__asks_another_member_each_second_until_one_stands);
    tcase_add_test(tests, handover__is_asked_for_by_a_master_that_was_dropped_while_the_mode_is_starting);
    tcase_add_loop_test(tests, handover__is_taken_despite_no_failover_only_by_the_last_master_of_the_record, 0, 2);
    tcase_add_test(tests, link__whose_ping_was_lost_is_renewed_although_probes_are_answered_on_it);
    return suite_run("sync_recovery", tests);
}
