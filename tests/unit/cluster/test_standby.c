/*
 * test_standby.c - which nodes are standby nodes, what they must not do, and how they spread over the shards.
 */
#include "base/alloc.h"
#include "cluster/bus/message.h"
#include "cluster/report.h"
#include "sites.h"
#include "tests/unit/suite.h"

static struct sites s;

static void open_sites(void)
{
    sites_open(&s, true);
}

static void close_sites(void)
{
    sites_close(&s);
}

static struct node *self(unsigned node)
{
    return sites_core(&s, node)->myself;
}

static void expect_refusal(unsigned node, enum cluster_command_type type, const char *words, const char *reason)
{
    const struct world_reply reply = world_command(s.world, node, type, words);

    ck_assert_msg(!reply.ok && strstr(reply.text, reason) != NULL, "the reply is %s", reply.text);
}

static void expect_undisturbed_masters(void)
{
    for (unsigned i = EAST; i < EAST + SHARDS; i++)
        ck_assert(node_is_voter(self(i)) && sites_core(&s, i)->ok && s.nodes[i].state_changes == 0);
}

static void publish(unsigned node, unsigned count, size_t size)
{
    uint8_t *bytes = xcalloc(1, size);
    const struct cluster_event event = {.type = CLUSTER_EVENT_PUBLISH, .channel = slice_str("news"), .bytes = slice_of(bytes, size)};

    for (unsigned i = 0; i < count; i++)
        world_event(s.world, node, &event);
    free(bytes);
    sites_run(&s, CLUSTER_TICK_MS);
}

START_TEST(standby__only_standby_nodes_show_the_standby_to_clients)
{
    const bool shows = _i == 1;
    const struct cluster *c = sites_core(&s, shows ? WEST + 1 : EAST);
    const size_t count = shows ? 2 * SHARDS : SHARDS;
    struct report_shards shards;
    struct report_slots slots;
    struct report_counts counts;
    struct buf text = {0};

    report_nodes(c, 0, &text);
    ck_assert_int_eq(report_replicas(c, slice_str(self(EAST)->id), 0, &text), OK);
    ck_assert(slice_contains(buf_slice(&text), self(WEST)->id) == shows);
    ck_assert(!slice_contains(buf_slice(&text), "standby") && !slice_contains(buf_slice(&text), "region"));
    report_region_nodes(c, 0, &text);
    ck_assert(slice_contains(buf_slice(&text), ",,region=west slave,standby "));
    report_shards(c, &shards);
    report_slots(c, &slots);
    report_counts(c, &counts);
    ck_assert(shards.node_count == count && slots.node_count == count && counts.known_nodes == count);
    report_shards_free(&shards);
    report_slots_free(&slots);
    buf_free(&text);
}
END_TEST

START_TEST(standby__a_running_cluster_gets_regions_one_node_at_a_time)
{
    close_sites();
    sites_open(&s, false);
    for (unsigned i = 0; i < 2 * SHARDS; i++) {
        unsigned node = _i == 0 ? i : 2 * SHARDS - 1 - i;

        sites_set_region(&s, node, node < WEST ? "east" : "west");
    }
    for (unsigned i = 0; i < 2 * SHARDS; i++) {
        const struct region_status status = region_status(sites_core(&s, i));

        ck_assert(status.generation == 1 && status.standby == (i >= WEST) && status.standby_nodes == SHARDS && status.standby_copies == 1);
    }
    expect_undisturbed_masters();
}
END_TEST

START_TEST(standby__no_region_is_active_while_masters_are_in_both)
{
    close_sites();
    sites_open(&s, false);
    for (unsigned i = 0; i < 2 * SHARDS; i++)
        sites_set_region(&s, i, i % 2 == 0 ? "east" : "west");
    ck_assert(sites_core(&s, EAST)->generation == 0 && sites_core(&s, EAST)->standby_count == 0);
    expect_undisturbed_masters();
}
END_TEST

START_TEST(standby__a_wrong_directive_in_the_file_changes_no_role)
{
    static const char *const wrong[] = {"west", "", "", "north"};
    const unsigned node = _i < 2 ? EAST : WEST;
    const char *right = s.nodes[node].region;

    s.nodes[node].region = wrong[_i];
    world_restart(s.world, node);
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert_str_eq(self(node)->region, right);
    ck_assert(node_is_voter(self(EAST)) && sites_core(&s, EAST)->ok && node_is_standby(self(WEST)));
}
END_TEST

START_TEST(standby__regions_can_be_removed_without_a_trace)
{
    for (unsigned i = WEST; i < WEST + SHARDS; i++) {
        sites_command(&s, i, CLUSTER_CMD_RESET, "");
        sites_command_on(&s, EAST, CLUSTER_CMD_FORGET, i);
        ck_assert(sites_core(&s, i)->generation == 0 && !node_is_standby(self(i)));
    }
    for (unsigned i = EAST; i < EAST + SHARDS; i++)
        sites_set_region(&s, i, "");
    for (unsigned i = EAST; i < EAST + SHARDS; i++) {
        const struct slice file = buf_slice(&world_node(s.world, i)->durable);

        ck_assert(!slice_contains(file, "activation") && !slice_contains(file, "region"));
    }
    expect_undisturbed_masters();
}
END_TEST

START_TEST(standby__a_cut_link_stops_neither_region)
{
    sites_meet(&s, WEST_EXTRA, WEST);
    sites_meet(&s, WEST_OTHER, WEST);
    sites_cut(&s);
    sites_run(&s, SITES_SETTLE_MS);
    world_restart(s.world, WEST);
    ck_assert(sites_core(&s, WEST)->ok && sites_core(&s, WEST + 1)->ok);
    ck_assert(node_is(sites_view(&s, WEST + 1, EAST), NODE_PFAIL)); /* not FAIL, although the two spares would be a quorum */
    sites_heal(&s);
    expect_undisturbed_masters();
}
END_TEST

START_TEST(standby__never_replaces_a_failed_master)
{
    const uint64_t epoch = sites_core(&s, WEST)->current_epoch;

    world_lose(s.world, EAST, WORLD_KILLED);
    sites_run(&s, SITES_SETTLE_MS);
    expect_refusal(WEST, CLUSTER_CMD_FAILOVER, "takeover", "standby");
    ck_assert(sites_follows(&s, WEST, EAST) && sites_core(&s, WEST)->current_epoch == epoch);
}
END_TEST

START_TEST(standby__gets_no_vote_if_it_asks)
{
    world_ask_for_votes(s.world, WEST);
    sites_run(&s, SITES_TIMEOUT_MS);
    ck_assert_uint_gt(sites_core(&s, EAST + 1)->bus->received[CODEC_AUTH_REQUEST], 0);
    ck_assert_uint_eq(sites_core(&s, WEST)->bus->received[CODEC_AUTH_ACK], 0);
}
END_TEST

START_TEST(standby__does_not_delay_an_election_by_its_offset_and_follows_the_winner)
{
    s.nodes[WEST].offset++;
    sites_add_replica(&s, EAST_EXTRA, EAST);
    world_lose(s.world, EAST, WORLD_KILLED);
    sites_run(&s, SITES_TIMEOUT_MS * 3 / 2);
    ck_assert(node_is_voter(self(EAST_EXTRA)) && sites_follows(&s, WEST, EAST_EXTRA));
}
END_TEST

START_TEST(standby__is_no_successor)
{
    ck_assert(!cluster_can_step_down(sites_core(&s, EAST)) && !cluster_has_successor(sites_core(&s, EAST)));
}
END_TEST

START_TEST(standby__a_master_that_has_lost_its_data_does_not_serve_beside_the_only_copy)
{
    s.nodes[EAST].copy_id++;
    s.nodes[EAST].offset = 0;
    world_restart(s.world, EAST);
    sites_run(&s, 2 * (msec_t)SITES_SETTLE_MS);
    ck_assert(!sites_core(&s, EAST)->ok && sites_follows(&s, WEST, EAST));
    sites_command(&s, EAST, CLUSTER_CMD_FAILOVER, "takeover");
    ck_assert(sites_core(&s, EAST)->ok);
}
END_TEST

START_TEST(standby__a_spare_takes_neither_slots_nor_replicas)
{
    char words[CLUSTER_NAME_SIZE];

    sites_meet(&s, WEST_EXTRA, EAST);
    sites_run(&s, SITES_SETTLE_MS);
    snprintf(words, sizeof words, "0 node %s", self(WEST_EXTRA)->id);
    expect_refusal(EAST, CLUSTER_CMD_SETSLOT, words, "not a master");
    expect_refusal(WEST_EXTRA, CLUSTER_CMD_SETSLOT, words, "standby");
    expect_refusal(WEST_EXTRA, CLUSTER_CMD_ADDSLOTS, "0", "standby");
    expect_refusal(WEST, CLUSTER_CMD_REPLICATE, self(WEST_EXTRA)->id, "standby");
}
END_TEST

START_TEST(standby__a_spare_moves_before_a_surplus_copy_and_the_last_copy_stays)
{
    sites_add_replica(&s, WEST_OTHER, EAST);
    sites_meet(&s, WEST_EXTRA, WEST);
    world_lose(s.world, WEST + 1, WORLD_KILLED);
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert(sites_follows(&s, WEST_EXTRA, EAST + 1) && sites_follows(&s, WEST, EAST) && sites_follows(&s, WEST_OTHER, EAST));
    world_lose(s.world, WEST + 2, WORLD_KILLED);
    world_lose(s.world, WEST_EXTRA, WORLD_KILLED);
    sites_run(&s, 2 * (msec_t)SITES_SETTLE_MS);
    ck_assert(sites_follows(&s, WEST, EAST) && sites_follows(&s, WEST_OTHER, EAST)); /* the others may only be restarting */
    sites_run(&s, (msec_t)5 * 60 * 1000);
    ck_assert(sites_follows(&s, WEST, EAST) != sites_follows(&s, WEST_OTHER, EAST));
}
END_TEST

START_TEST(standby__the_wait_for_one_shard_does_not_count_for_another)
{
    sites_add_replica(&s, WEST_OTHER, EAST);
    world_lose(s.world, WEST + 1, WORLD_KILLED);
    sites_run(&s, SITES_SETTLE_MS);
    sites_command_on(&s, WEST + 2, CLUSTER_CMD_REPLICATE, EAST + 1);
    sites_run(&s, 1500);
    ck_assert(sites_follows(&s, WEST, EAST) && sites_follows(&s, WEST_OTHER, EAST));
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert(sites_follows(&s, WEST, EAST + 2) != sites_follows(&s, WEST_OTHER, EAST + 2));
}
END_TEST

START_TEST(standby__nodes_that_join_during_a_cut_meet_after_it)
{
    sites_cut(&s);
    sites_add_replica(&s, EAST_EXTRA, EAST);
    sites_meet(&s, WEST_EXTRA, WEST);
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert(node_is_standby(self(WEST_EXTRA)));
    ck_assert_uint_eq(sites_core(&s, EAST_EXTRA)->node_count - sites_core(&s, EAST_EXTRA)->standby_count, SHARDS + 1);
    sites_heal(&s);
    for (unsigned i = 0; i <= WEST_EXTRA; i++)
        ck_assert(sites_core(&s, i)->node_count == WEST_EXTRA + 1 && sites_core(&s, i)->standby_count == SHARDS + 1);
}
END_TEST

START_TEST(standby__does_not_bring_back_a_node_that_was_forgotten_during_a_cut)
{
    sites_add_replica(&s, EAST_EXTRA, EAST);
    sites_cut(&s);
    if (_i == 0)
        world_lose(s.world, EAST_EXTRA, WORLD_KILLED);
    else
        sites_command(&s, EAST_EXTRA, CLUSTER_CMD_RESET, "");
    sites_command_on(&s, EAST, CLUSTER_CMD_FORGET, EAST_EXTRA);
    sites_run(&s, BLACKLIST_TTL_MS + SITES_SETTLE_MS);
    sites_heal(&s);
    ck_assert_ptr_null(sites_view(&s, EAST, EAST_EXTRA));
}
END_TEST

START_TEST(standby__published_messages_beyond_the_window_are_dropped_only_between_the_regions)
{
    enum { FITTING = 8, BURST = FITTING + 2 };

    publish(EAST, BURST, MESSAGE_WINDOW_BYTES / FITTING);
    ck_assert(s.nodes[EAST + 1].delivered == BURST && s.nodes[WEST].delivered == FITTING);
    publish(EAST, 1, 1);
    ck_assert_uint_eq(s.nodes[WEST].delivered, FITTING + 1);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("standby");

    tcase_add_checked_fixture(tests, open_sites, close_sites);
    tcase_add_loop_test(tests, standby__only_standby_nodes_show_the_standby_to_clients, 0, 2);
    tcase_add_loop_test(tests, standby__a_running_cluster_gets_regions_one_node_at_a_time, 0, 2);
    tcase_add_test(tests, standby__no_region_is_active_while_masters_are_in_both);
    tcase_add_loop_test(tests, standby__a_wrong_directive_in_the_file_changes_no_role, 0, 4);
    tcase_add_test(tests, standby__regions_can_be_removed_without_a_trace);
    tcase_add_test(tests, standby__a_cut_link_stops_neither_region);
    tcase_add_test(tests, standby__never_replaces_a_failed_master);
    tcase_add_test(tests, standby__gets_no_vote_if_it_asks);
    tcase_add_test(tests, standby__does_not_delay_an_election_by_its_offset_and_follows_the_winner);
    tcase_add_test(tests, standby__is_no_successor);
    tcase_add_test(tests, standby__a_master_that_has_lost_its_data_does_not_serve_beside_the_only_copy);
    tcase_add_test(tests, standby__a_spare_takes_neither_slots_nor_replicas);
    tcase_add_test(tests, standby__a_spare_moves_before_a_surplus_copy_and_the_last_copy_stays);
    tcase_add_test(tests, standby__the_wait_for_one_shard_does_not_count_for_another);
    tcase_add_test(tests, standby__nodes_that_join_during_a_cut_meet_after_it);
    tcase_add_loop_test(tests, standby__does_not_bring_back_a_node_that_was_forgotten_during_a_cut, 0, 2);
    tcase_add_test(tests, standby__published_messages_beyond_the_window_are_dropped_only_between_the_regions);
    return suite_run("standby", tests);
}
