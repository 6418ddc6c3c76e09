/*
 * test_adoption.c - what an activation does to nodes that are present, late, new or unrelated.
 */
#include "cluster/region/adoption.h"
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

/* The nodes from `active` on serve, and those from `standby` on are their standby copies. */
static void expect_roles(unsigned active, unsigned standby, uint64_t generation)
{
    for (unsigned i = 0; i < SHARDS; i++) {
        ck_assert(node_is_voter(self(active + i)) && sites_core(&s, active + i)->ok && !node_is_standby(self(active + i)));
        ck_assert(sites_follows(&s, standby + i, active + i) && node_is_standby(self(standby + i)));
        ck_assert(sites_core(&s, active + i)->generation == generation && sites_core(&s, standby + i)->generation == generation);
    }
}

static void promote_west(unsigned shards)
{
    sites_cut(&s);
    sites_run(&s, SITES_SETTLE_MS);
    sites_activate(&s, WEST, shards);
    sites_run(&s, SITES_TIMEOUT_MS);
}

static void isolate(unsigned node)
{
    bool side[NODES] = {false};

    side[node] = true;
    network_split(world_network(s.world), side);
}

START_TEST(adoption__new_masters_serve_within_two_ticks_and_roles_survive_a_restart)
{
    sites_activate(&s, WEST, SHARDS);
    sites_run(&s, 2 * (msec_t)CLUSTER_TICK_MS);
    expect_roles(WEST, EAST, 2);
    for (unsigned i = 0; i < NODES; i++)
        world_restart(s.world, i);
    sites_run(&s, SITES_SETTLE_MS);
    expect_roles(WEST, EAST, 2);
}
END_TEST

START_TEST(adoption__a_new_master_does_not_serve_alone)
{
    isolate(WEST);
    sites_activate(&s, WEST, SHARDS);
    ck_assert(node_is_voter(self(WEST)) && !sites_core(&s, WEST)->ok);
}
END_TEST

START_TEST(adoption__the_old_region_gives_way_whatever_its_epochs_are)
{
    promote_west(SHARDS);
    for (unsigned i = 0; i < 4 * SHARDS; i++) {
        sites_command(&s, EAST + i % SHARDS, CLUSTER_CMD_BUMPEPOCH, "");
        sites_run(&s, SITES_TIMEOUT_MS / 2);
    }
    ck_assert_uint_gt(self(EAST)->config_epoch, sites_core(&s, WEST)->current_epoch);
    s.nodes[WEST].state_changes = 0;
    sites_heal(&s);
    expect_roles(WEST, EAST, 2);
    ck_assert_uint_eq(s.nodes[WEST].state_changes, 0);
}
END_TEST

START_TEST(adoption__a_region_that_was_forgotten_gives_way_too)
{
    promote_west(SHARDS);
    for (unsigned i = 0; i < SHARDS; i++)
        sites_command_on(&s, WEST, CLUSTER_CMD_FORGET, EAST + i);
    sites_run(&s, SITES_SETTLE_MS);
    sites_heal(&s);
    expect_roles(WEST, EAST, 2);
    ck_assert_uint_eq(sites_core(&s, WEST)->node_count, SHARDS);
}
END_TEST

START_TEST(adoption__is_provisional_until_most_of_the_old_region_has_followed)
{
    promote_west(SHARDS);
    for (unsigned i = 1; i < SHARDS; i++)
        world_lose(s.world, EAST + i, WORLD_KILLED);
    sites_heal(&s);
    for (unsigned restarts = 0; restarts < 2; restarts++) {
        ck_assert(sites_follows(&s, EAST, WEST) && !sites_core(&s, EAST)->ok);
        world_restart(s.world, EAST);
        sites_run(&s, SITES_SETTLE_MS);
    }
    world_restart(s.world, EAST + 1);
    sites_run(&s, 3 * (msec_t)SITES_SETTLE_MS);
    ck_assert(sites_core(&s, EAST)->ok && sites_core(&s, EAST + 1)->ok);
}
END_TEST

/* The stranger may belong to a removed promotion with the same number, and the list of removed nodes has yet to arrive. */
START_TEST(adoption__welcomes_no_stranger_during_its_first_node_timeout)
{
    struct codec_header stranger = {.sender = "0123456789012345678901234567890123456789", .region = "west"};
    struct codec_extensions extensions = {.has_shard_id = true};
    struct cluster *demoted = sites_core(&s, EAST);

    memcpy(extensions.shard_id, self(EAST)->shard_id, sizeof extensions.shard_id);
    sites_activate(&s, WEST, SHARDS);
    sites_run(&s, 2 * (msec_t)CLUSTER_TICK_MS);
    for (unsigned i = 0; i < SHARDS; i++)
        world_lose(s.world, WEST + i, WORLD_KILLED);
    sites_run(&s, 2 * (msec_t)CLUSTER_TICK_MS);
    ck_assert(node_is_standby(demoted->myself) && !adoption_welcomes(demoted, &stranger, &extensions));
    sites_run(&s, SITES_TIMEOUT_MS);
    ck_assert(adoption_welcomes(demoted, &stranger, &extensions));
}
END_TEST

START_TEST(adoption__a_new_master_drops_only_the_slots_that_it_was_not_given)
{
    uint8_t *keys = s.nodes[WEST + 1].keys;
    const slot_t slots[] = {0, SLOTS / 2};

    bit_set(keys, slots[0]);
    bit_set(keys, slots[1]);
    world_event(s.world, WEST + 1, &(struct cluster_event){.type = CLUSTER_EVENT_ARRIVING, .slots = &slots[1], .slot_count = 1});
    promote_west(SHARDS);
    ck_assert(!bit_get(keys, slots[0]) && bit_get(keys, slots[1]));
}
END_TEST

START_TEST(adoption__a_node_may_skip_generations)
{
    const unsigned changes = 2 + (unsigned)_i;

    sites_add_replica(&s, EAST_EXTRA, EAST);
    sites_command(&s, EAST_EXTRA, CLUSTER_CMD_FAILOVER, "takeover");
    sites_run(&s, SITES_TIMEOUT_MS);
    isolate(EAST_EXTRA);
    for (unsigned i = 0; i < changes; i++) {
        sites_activate(&s, i % 2 == 0 ? WEST : EAST, SHARDS);
        sites_run(&s, SITES_TIMEOUT_MS);
    }
    sites_heal(&s);
    expect_roles(_i == 0 ? EAST : WEST, _i == 0 ? WEST : EAST, 1 + changes);
    ck_assert(sites_follows(&s, EAST_EXTRA, _i == 0 ? EAST : WEST) && node_is_standby(self(EAST_EXTRA)) == (_i == 1));
}
END_TEST

START_TEST(adoption__a_master_that_was_replaced_before_it_adopted_never_serves)
{
    sites_add_replica(&s, WEST_EXTRA, EAST + 1);
    isolate(WEST + 1);
    sites_activate(&s, WEST, SHARDS);
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert(node_is_voter(self(WEST_EXTRA)));
    network_heal(world_network(s.world));
    for (msec_t ms = 0; ms < SITES_SETTLE_MS; ms++) {
        sites_run(&s, 1);
        ck_assert(!node_is_voter(self(WEST + 1)) || !sites_core(&s, WEST + 1)->ok);
    }
    ck_assert(sites_follows(&s, WEST + 1, WEST_EXTRA));
}
END_TEST

START_TEST(adoption__a_master_whose_copy_has_changed_counts_as_having_lost_data)
{
    sites_add_replica(&s, WEST_EXTRA, EAST + 1);
    sites_activate(&s, WEST, SHARDS);
    s.nodes[WEST + 1].copy_id++;
    s.nodes[WEST + 1].offset = 0;
    world_restart(s.world, WEST + 1);
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert(node_is_voter(self(WEST_EXTRA)) && sites_follows(&s, WEST + 1, WEST_EXTRA));
}
END_TEST

START_TEST(adoption__a_former_master_finds_a_new_master_that_it_has_never_met)
{
    bit_set(s.nodes[EAST].keys, 0);
    sites_cut(&s);
    sites_command_on(&s, EAST, CLUSTER_CMD_FORGET, WEST);
    sites_run(&s, BLACKLIST_TTL_MS);
    promote_west(SHARDS);
    sites_heal(&s);
    expect_roles(WEST, EAST, 2);
}
END_TEST

START_TEST(adoption__the_master_of_a_vanished_shard_keeps_its_keys_until_the_operator_decides)
{
    const unsigned last = EAST + SHARDS - 1;

    bit_set(s.nodes[last].keys, SLOTS - 1);
    promote_west(SHARDS - 1);
    sites_heal(&s);
    world_restart(s.world, last);
    world_lose(s.world, EAST, WORLD_KILLED);
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert(node_is_master(self(last)) && self(last)->slot_count == 0 && sites_core(&s, last)->importing_count == 0);
    ck_assert(bit_get(s.nodes[last].keys, SLOTS - 1) && node_is_voter(self(WEST + SHARDS - 1)->master));
    if (_i == 0)
        sites_command_on(&s, last, CLUSTER_CMD_REPLICATE, WEST);
    else
        sites_command(&s, last, CLUSTER_CMD_RESET, "");
    ck_assert(_i == 0 ? sites_follows(&s, last, WEST) : !bit_get(s.nodes[last].keys, SLOTS - 1));
}
END_TEST

START_TEST(adoption__a_new_node_joins_a_later_generation)
{
    static const char *const regions[] = {"east", "west", ""};
    const bool is_standby = _i / 2 == 0;

    sites_activate(&s, WEST, SHARDS);
    sites_set_region(&s, WEST_EXTRA, regions[_i / 2]);
    sites_meet(&s, _i % 2 == 0 ? WEST_EXTRA : WEST, _i % 2 == 0 ? WEST : WEST_EXTRA);
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert(sites_core(&s, WEST_EXTRA)->generation == 2 && sites_core(&s, WEST_EXTRA)->ok);
    for (unsigned i = 0; i < 2 * SHARDS; i++)
        ck_assert(node_is_standby(sites_view(&s, i, WEST_EXTRA)) == is_standby);
}
END_TEST

START_TEST(adoption__a_reset_node_does_not_resume_the_role_that_the_activation_gave_it)
{
    promote_west(SHARDS);
    sites_command(&s, WEST, CLUSTER_CMD_RESET, "");
    sites_meet(&s, WEST, WEST + 1);
    ck_assert(sites_core(&s, WEST)->generation == 2 && self(WEST)->slot_count == 0);
}
END_TEST

START_TEST(adoption__meeting_an_unrelated_cluster_demotes_nobody)
{
    sites_activate(&s, WEST, SHARDS);
    sites_command(&s, EAST_EXTRA, CLUSTER_CMD_ADDSLOTSRANGE, "0 16383");
    sites_meet(&s, EAST_EXTRA, WEST);
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert(self(EAST_EXTRA)->slot_count == SLOTS && sites_core(&s, EAST_EXTRA)->ok);
    expect_roles(WEST, EAST, 2);
}
END_TEST

START_TEST(adoption__a_malformed_activation_is_refused)
{
#define A "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define B "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
#define SHARD(id, master, slots) ";" id ":" master ":0:7:" slots
    static const char *const malformed[] = {
        "",
        "0:west:5",
        "1::5",
        "1:we st:5",
        "2:west:5",
        "1:west:5" SHARD(A, A, "0-9"),
        "1000001:west:5" SHARD(A, A, "0-9"),
        "2:west:18446744073709551615" SHARD(A, A, "0-9"),
        "2:west:5" SHARD(A, "a", "0-9"),
        "2:west:5" SHARD(A, A, "16384"),
        "2:west:5" SHARD(A, A, "0-9") SHARD(B, B, "9"),
        "2:west:5" SHARD(A, A, "0-9") SHARD(A, B, "10"),
        "2:west:5" SHARD(A, A, "0-9") SHARD(B, A, "10"),
    };
    struct activation a;

    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++)
        ck_assert_msg(!activation_parse(slice_str(malformed[i]), &a), "%s", malformed[i]);
    ck_assert(activation_parse(slice_str("2:west:5" SHARD(A, A, "0-9") SHARD(B, B, "")), &a));
    activation_fini(&a);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("adoption");

    tcase_add_checked_fixture(tests, open_sites, close_sites);
    tcase_add_test(tests, adoption__new_masters_serve_within_two_ticks_and_roles_survive_a_restart);
    tcase_add_test(tests, adoption__a_new_master_does_not_serve_alone);
    tcase_add_test(tests, adoption__the_old_region_gives_way_whatever_its_epochs_are);
    tcase_add_test(tests, adoption__a_region_that_was_forgotten_gives_way_too);
    tcase_add_test(tests, adoption__is_provisional_until_most_of_the_old_region_has_followed);
    tcase_add_test(tests, adoption__welcomes_no_stranger_during_its_first_node_timeout);
    tcase_add_test(tests, adoption__a_new_master_drops_only_the_slots_that_it_was_not_given);
    tcase_add_loop_test(tests, adoption__a_node_may_skip_generations, 0, 2);
    tcase_add_test(tests, adoption__a_master_that_was_replaced_before_it_adopted_never_serves);
    tcase_add_test(tests, adoption__a_master_whose_copy_has_changed_counts_as_having_lost_data);
    tcase_add_test(tests, adoption__a_former_master_finds_a_new_master_that_it_has_never_met);
    tcase_add_loop_test(tests, adoption__the_master_of_a_vanished_shard_keeps_its_keys_until_the_operator_decides, 0, 2);
    tcase_add_loop_test(tests, adoption__a_new_node_joins_a_later_generation, 0, 6);
    tcase_add_test(tests, adoption__a_reset_node_does_not_resume_the_role_that_the_activation_gave_it);
    tcase_add_test(tests, adoption__meeting_an_unrelated_cluster_demotes_nobody);
    tcase_add_test(tests, adoption__a_malformed_activation_is_refused);
    return suite_run("adoption", tests);
}
