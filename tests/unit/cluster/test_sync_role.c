/*
 * test_sync_role.c - the record outranks the slot map, and a node that may have lost data is no member.
 */
#include "cluster/sync/sync_role.h"
#include "sync_scene.h"
#include "tests/unit/suite.h"

static const struct node *me(const struct sync_scene *s)
{
    return s->l.core->myself;
}

/* The peer says that it is a master with these slots. */
static void claim(struct sync_scene *s, char letter, uint64_t epoch, unsigned first, unsigned end)
{
    struct peer *p = sync_scene_peer(s, letter);

    p->master = NULL;
    p->config_epoch = p->current_epoch = epoch;
    for (unsigned slot = first; slot < end; slot++)
        bit_set(p->slots, slot);
    lab_say(&s->l, p, CODEC_PING);
}

START_TEST(map__the_master_of_the_term_keeps_its_slots_and_beats_a_rival_once_the_witnesses_confirm_it)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1);
    s.l.keys[0] = 1;
    claim(&s, 'b', 9, 0, 5001);
    ck_assert(me(&s)->slot_count == 5001 && me(&s)->config_epoch == 1);
    ck_assert_ptr_null(lab_action(&s.l, CLUSTER_SLOT_LOST, 0));
    sync_scene_accept(&s, "c");
    ck_assert_uint_gt(me(&s)->config_epoch, 9);
    ck_assert_ptr_nonnull(lab_sent(&s.l, CODEC_PONG, 0));
    lab_close(&s.l);
}
END_TEST

START_TEST(map__a_replaced_master_follows_its_successor_even_if_that_claims_only_some_slots)
{
    struct sync_scene s;

    sync_scene_open_leader(&s, 1);
    s.l.keys[0] = 1;
    claim(&s, 'b', 9, 0, 100);
    sync_scene_refuse(&s, 'c', 3, "3.0 on ba acd");
    ck_assert(!s.view.leading && me(&s)->config_epoch == 1);
    if (_i == 0)
        lab_pong(&s.l, sync_scene_peer(&s, 'b'));
    else
        lab_say_update(&s.l, sync_scene_peer(&s, 'c'), sync_scene_peer(&s, 'b'));
    ck_assert_str_eq(lab_action(&s.l, CLUSTER_REPLICATE, 0)->node, sync_scene_peer(&s, 'b')->id);
    ck_assert(lab_action(&s.l, CLUSTER_SLOT_LOST, 0) == NULL && s.view.member);
    lab_close(&s.l);
}
END_TEST

START_TEST(map__members_replace_a_master_that_is_no_member_although_it_is_up)
{
    struct sync_scene s;
    const struct cluster_action *request = NULL;
    struct codec_header h;

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = "2.1 on b bcd"});
    sync_scene_run(&s, 1000, "acde");
    ck_assert_uint_eq(s.l.core->failover->election.at, 0); /* a newer record may still come */
    for (int ticks = 0; request == NULL && ticks < 30; ticks++) {
        lab_ticks(&s.l, CLUSTER_TICK_MS);
        request = lab_sent(&s.l, CODEC_AUTH_REQUEST, 0);
    }
    ck_assert_ptr_nonnull(request);
    codec_read_header(request->bytes, &h);
    ck_assert(h.mflags & CODEC_MFLAG_FORCE_ACK);
    lab_close(&s.l);
}
END_TEST

START_TEST(map__a_shard_that_loses_its_last_slot_stays_together)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = "ab"[_i], .record = "1.0 on ab acd"});
    claim(&s, 'c', 9, 0, 5001);
    ck_assert_ptr_null(lab_action(&s.l, CLUSTER_REPLICATE, 0));
    ck_assert(s.view.member && s.l.core->owner[0] == lab_node(&s.l, sync_scene_peer(&s, 'c')));
    lab_close(&s.l);
}
END_TEST

START_TEST(map__a_failed_master_without_slots_is_replaced_by_the_term_alone)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = "1.0 on ab acd"});
    claim(&s, 'c', 9, 0, 5001);
    lab_say_fail(&s.l, sync_scene_peer(&s, 'c'), sync_scene_peer(&s, 'a'));
    ck_assert(s.view.standing && lab_sent(&s.l, CODEC_AUTH_REQUEST, 0) == NULL);
    sync_scene_accept(&s, "cd");
    sync_scene_run(&s, SYNC_LEASE_MAX_MS, "cd");
    ck_assert(node_is_master(me(&s)) && s.view.term == 2);
    lab_close(&s.l);
}
END_TEST

START_TEST(copy__a_master_that_has_lost_data_never_stands_and_asks_a_member_to_take_over)
{
    struct sync_scene s;
    struct codec_header h;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .record = "1.0 on ab acd", .copy_id = SCENE_COPY + 1});
    lab_ticks(&s.l, CLUSTER_TICK_MS);
    ck_assert_uint_eq(lab_sent(&s.l, CODEC_MFSTART, 0)->link, sync_scene_peer(&s, 'b')->out);
    codec_read_header(lab_sent(&s.l, CODEC_MFSTART, 0)->bytes, &h);
    ck_assert(h.mflags & CODEC_MFLAG_FORCE_ACK);
    sync_scene_run(&s, 10 * LAB_TIMEOUT_MS, "bcde");
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FAILOVER, "takeover"), "ERR not in the in-sync set");
    ck_assert(cluster_data_lost(s.l.core) && !s.view.member && s.view.promise == 1);
    sync_scene_event(&s, (struct sync_event){.type = SYNC_EVENT_RESET});
    sync_scene_report(&s, 0, 0);
    ck_assert(!cluster_data_lost(s.l.core) && s.view.leading);
    lab_close(&s.l);
}
END_TEST

static const char *give_up_data(struct sync_scene *s, int how)
{
    if (how == 0)
        return lab_reply(&s->l, CLUSTER_CMD_REPLICATE, sync_scene_peer(s, 'c')->id);
    return lab_reply(&s->l, CLUSTER_CMD_RESET, "soft");
}

START_TEST(copy__a_member_that_gives_up_its_data_takes_a_new_id_first)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = "1.0 on ab acd"});
    s.l.keys[0] = 1;
    ck_assert_str_eq(give_up_data(&s, _i), "OK");
    ck_assert(!s.view.member && s.view.self.copy != SCENE_COPY);
    ck_assert(lab_action(&s.l, CLUSTER_PERSIST, 0)->sync);
    ck_assert(sync_scene_place(&s, CLUSTER_PERSIST) < sync_scene_place(&s, _i == 0 ? CLUSTER_REPLICATE : CLUSTER_FLUSH_DATA));
    ck_assert_str_ne(me(&s)->shard_id, SCENE_SHARD);
    lab_close(&s.l);
}
END_TEST

START_TEST(copy__a_member_that_crashes_during_a_reset_drops_its_keys_and_claims_no_slot)
{
    struct sync_scene s;
    struct lab again = {.keys = {1}};

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = "1.0 on ab acd"});
    s.l.keys[0] = 1;
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_RESET, "hard"), "OK");
    ck_assert(!cluster_slot_dropping(s.l.core, 0));
    buf_append_byte(&s.l.persisted, 0);
    lab_open_with(&again, (const char *)s.l.persisted.data, true);
    ck_assert_uint_eq(again.core->myself->slot_count, 0);
    ck_assert_ptr_nonnull(lab_action(&again, CLUSTER_SLOT_LOST, 0));
    lab_close(&again);
    lab_close(&s.l);
}
END_TEST

START_TEST(copy__the_last_member_refuses_to_give_up_its_data)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = "2.1 on b bcd"});
    s.l.keys[0] = 1;
    ck_assert_ptr_nonnull(strstr(give_up_data(&s, _i), "the last member"));
    ck_assert(s.view.member);
    lab_close(&s.l);
}
END_TEST

START_TEST(handover__a_master_steps_down_only_for_a_member)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'a', .record = _i == 0 ? "1.0 on a acd" : "1.0 on ab acd"});
    ck_assert_int_eq(cluster_can_step_down(s.l.core), _i);
    lab_close(&s.l);
}
END_TEST

START_TEST(handover__a_member_needs_only_the_term_to_replace_a_master_that_has_lost_data)
{
    struct sync_scene s;

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = _i == 0 ? "1.0 on a acd" : "1.0 on ab acd"});
    sync_scene_peer(&s, 'a')->mflags |= CODEC_MFLAG_FORCE_ACK;
    lab_say(&s.l, sync_scene_peer(&s, 'a'), CODEC_MFSTART);
    ck_assert_int_eq(s.view.standing, _i);
    ck_assert_ptr_null(lab_sent(&s.l, CODEC_AUTH_REQUEST, 0));
    lab_close(&s.l);
}
END_TEST

START_TEST(copy__a_node_that_left_the_set_and_came_back_is_not_promoted_with_its_old_data)
{
    struct sync_scene s;
    const struct cluster_replication old = {.master = sync_scene_peer(&s, 'a')->id, .offset = 7, .whole = true, .unconfirmed = true};

    sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = "1.0 on ab acd"});
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_REPLICATE, sync_scene_peer(&s, 'c')->id), "OK");
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_REPLICATE, sync_scene_peer(&s, 'a')->id), "OK");
    lab_step(&s.l, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &old});
    ck_assert_str_eq(lab_reply(&s.l, CLUSTER_CMD_FAILOVER, "takeover"),
                     "ERR The data of this replica is not complete, it cannot become a master");
    lab_close(&s.l);
}
END_TEST

START_TEST(vote__a_candidate_that_missed_its_masters_last_epoch_is_sent_it)
{
    struct sync_scene s;
    struct peer *a = sync_scene_peer(&s, 'a');

    sync_scene_open(&s, (struct sync_setup){.me = 'd', .old_peers = _i == 0 ? "b" : ""});
    claim(&s, 'a', 9, 0, 5001);
    lab_say_fail(&s.l, sync_scene_peer(&s, 'c'), a);
    a->config_epoch = 1;
    sync_scene_peer(&s, 'b')->current_epoch = 10;
    lab_say(&s.l, sync_scene_peer(&s, 'b'), CODEC_AUTH_REQUEST);
    ck_assert_ptr_null(lab_sent(&s.l, CODEC_AUTH_ACK, 0));
    ck_assert_ptr_nonnull(lab_sent(&s.l, CODEC_UPDATE, 0));
    lab_close(&s.l);
}
END_TEST

START_TEST(migration__a_member_stays_if_the_set_would_be_left_without_a_spare_copy)
{
    static const struct {
        const char *record;
        int min_copies;
        bool may;
    } cases[] = {{"1.0 on ab acd", 1, false}, {"1.0 on abe acd", 1, true}, {"1.0 on abe acd", 3, false}, {"1.0 on ae acd", 2, true}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct sync_scene s;
        const struct cluster_replication up = {.master = sync_scene_peer(&s, 'a')->id, .whole = true, .link_up = true};

        sync_scene_open(&s, (struct sync_setup){.me = 'b', .record = cases[i].record, .min_copies = cases[i].min_copies});
        lab_step(&s.l, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &up});
        ck_assert_int_eq(sync_role_may_migrate(s.l.core), cases[i].may);
        lab_close(&s.l);
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, map__the_master_of_the_term_keeps_its_slots_and_beats_a_rival_once_the_witnesses_confirm_it);
    tcase_add_loop_test(tests, map__a_replaced_master_follows_its_successor_even_if_that_claims_only_some_slots, 0, 2);
    tcase_add_test(tests, map__members_replace_a_master_that_is_no_member_although_it_is_up);
    tcase_add_loop_test(tests, map__a_shard_that_loses_its_last_slot_stays_together, 0, 2);
    tcase_add_test(tests, map__a_failed_master_without_slots_is_replaced_by_the_term_alone);
    tcase_add_test(tests, copy__a_master_that_has_lost_data_never_stands_and_asks_a_member_to_take_over);
    tcase_add_loop_test(tests, copy__a_member_that_gives_up_its_data_takes_a_new_id_first, 0, 2);
    tcase_add_loop_test(tests, copy__the_last_member_refuses_to_give_up_its_data, 0, 2);
    tcase_add_loop_test(tests, handover__a_master_steps_down_only_for_a_member, 0, 2);
    tcase_add_loop_test(tests, handover__a_member_needs_only_the_term_to_replace_a_master_that_has_lost_data, 0, 2);
    tcase_add_test(tests, copy__a_member_that_crashes_during_a_reset_drops_its_keys_and_claims_no_slot);
    tcase_add_test(tests, copy__a_node_that_left_the_set_and_came_back_is_not_promoted_with_its_old_data);
    tcase_add_loop_test(tests, vote__a_candidate_that_missed_its_masters_last_epoch_is_sent_it, 0, 2);
    tcase_add_test(tests, migration__a_member_stays_if_the_set_would_be_left_without_a_spare_copy);
    return suite_run("sync_role", tests);
}
