/*
 * test_placement.c - the plan that spreads the masters, and the search for single points of failure, on plain topologies.
 */
#include "base/rng.h"
#include "cluster/placement/risk.h"
#include "cluster/placement/spread_plan.h"
#include "tests/unit/suite.h"

#include <stdio.h>
#include <string.h>

enum { NODES_MAX = 1000, NAME_SIZE = 24, RANDOM_LAYOUTS = 3000 };

static struct topology_node nodes[NODES_MAX];

/* Each word is a shard, and each letter is the zone of one node, with the master first. Node i has the address "hi". */
static struct topology layout(const char *text)
{
    static char names[NODES_MAX][NAME_SIZE], zones[NODES_MAX][2];
    size_t count = 0, master = 0;

    for (; *text != '\0'; text++) {
        if (*text == ' ') {
            master = count;
            continue;
        }
        snprintf(names[count], NAME_SIZE, "h%zu", count);
        zones[count][0] = *text;
        nodes[count] = (struct topology_node){.id = names[count], .address = names[count], .zone = zones[count], .port = 1};
        nodes[count].master = master;
        nodes[count].votes = count == master;
        nodes[count].can_succeed = count != master;
        nodes[count].up = nodes[count].movable = true;
        count++;
    }
    return (struct topology){nodes, count};
}

static void promote(const struct topology *t, size_t replica)
{
    size_t former = nodes[replica].master;

    for (size_t i = 0; i < t->count; i++)
        if (nodes[i].master == former) {
            nodes[i].master = replica;
            nodes[i].votes = i == replica;
        }
}

/* A bit for each zone that holds half of the votes or more. */
static unsigned crowded_zones(const struct topology *t)
{
    unsigned votes[8] = {0}, all = 0, bits = 0;

    for (size_t i = 0; i < t->count; i++) {
        votes[nodes[i].zone[0] - 'a'] += nodes[i].votes;
        all += nodes[i].votes;
    }
    for (unsigned zone = 0; zone < 8; zone++)
        bits |= 2 * votes[zone] >= all ? 1u << zone : 0;
    return bits;
}

static unsigned follow_plan(const struct topology *t)
{
    unsigned steps = 0;

    for (size_t replica; (replica = spread_plan_make(t).replica) != TOPOLOGY_NONE; steps++) {
        unsigned before = crowded_zones(t);

        ck_assert_uint_lt(steps, t->count);
        promote(t, replica);
        ck_assert_uint_eq(crowded_zones(t) & ~before, 0);
    }
    return steps;
}

static void check_reversed_order(const struct topology *t)
{
    static struct topology_node reversed[NODES_MAX];
    size_t last = t->count - 1, replica = spread_plan_make(t).replica;

    for (size_t i = 0; i <= last; i++) {
        reversed[last - i] = nodes[i];
        reversed[last - i].master = last - nodes[i].master;
    }
    ck_assert_uint_eq(spread_plan_make(&(struct topology){reversed, t->count}).replica,
                      replica == TOPOLOGY_NONE ? TOPOLOGY_NONE : last - replica);
}

/* Tries every choice of masters, for shards of two nodes. */
static bool can_be_spread(const char *text)
{
    struct topology t = layout(text);

    for (size_t choice = 0; choice < (size_t)1 << t.count / 2; choice++) {
        for (size_t i = 0; i < t.count; i++)
            nodes[i].votes = (choice >> i / 2 & 1) == i % 2;
        if (crowded_zones(&t) == 0)
            return true;
    }
    return false;
}

START_TEST(plan__spreads_the_masters_whenever_that_is_possible_and_moves_none_otherwise)
{
    struct rng rng;

    rng_seed(&rng, suite_seed(1));
    for (unsigned round = 0; round < RANDOM_LAYOUTS; round++) {
        uint64_t shards = 1 + rng_below(&rng, 7), zones = 2 + rng_below(&rng, 4);
        char text[32] = "";
        struct topology t;
        bool possible;
        unsigned steps;

        for (size_t i = 0; i < 3 * shards; i++)
            text[i] = (char)(i % 3 == 2 ? ' ' : 'a' + rng_below(&rng, zones));
        possible = can_be_spread(text);
        t = layout(text);
        check_reversed_order(&t);
        steps = follow_plan(&t);
        ck_assert_msg(possible ? crowded_zones(&t) == 0 : steps == 0, "layout %s", text);
    }
}
END_TEST

START_TEST(plan__goes_around_a_node_that_is_not_movable)
{
    struct topology t = layout("ba bc ca");

    ck_assert_uint_eq(spread_plan_make(&t).replica, 1);
    nodes[_i].movable = false;
    ck_assert_uint_eq(spread_plan_make(&t).replica, 5);
    ck_assert_uint_eq(follow_plan(&t), 2);
}
END_TEST

START_TEST(plan__spreads_over_machines_if_there_is_one_zone_or_none)
{
    struct topology t = layout("ba bc ca");

    for (size_t i = 0; i < t.count; i++) {
        nodes[i].address = nodes[i].zone;
        nodes[i].zone = _i == 0 ? "" : "only";
    }
    ck_assert_uint_eq(spread_plan_make(&t).replica, 1);
    for (size_t i = 0; i < t.count; i++)
        nodes[i].address = "127.0.0.1";
    ck_assert_uint_eq(spread_plan_make(&t).replica, TOPOLOGY_NONE);
}
END_TEST

START_TEST(plan__moves_no_more_of_500_masters_than_it_must)
{
    char text[3 * NODES_MAX / 2 + 1];
    struct topology t;

    for (size_t i = 0; i + 1 < sizeof text; i++)
        text[i] = "ba bc ca "[i % 9];
    text[sizeof text - 1] = '\0';
    t = layout(text);
    ck_assert_uint_eq(follow_plan(&t), 334 - 249);
}
END_TEST

static void expect_reason(const struct topology *t, struct risk_shard shard, const char *expected)
{
    struct risk risk = risk_assess(t, &shard);
    struct buf text = {0};

    shard.name = "s";
    risk_print(t, &shard, &risk, &text);
    buf_append_byte(&text, '\0');
    ck_assert_str_eq((const char *)text.data, expected);
    buf_free(&text);
}

START_TEST(risk__names_the_node_machine_or_zone_that_an_asynchronous_shard_depends_on)
{
    const struct risk_shard shard = {0};
    struct topology t = layout("ab bc ca");

    expect_reason(&t, shard, "");
    nodes[2].doubted = true;
    expect_reason(&t, shard, "The loss of node h0:1 would stop shard s because it needs 2 votes of masters and would have 1.");
    nodes[1].can_succeed = false;
    expect_reason(&t, shard, "The loss of node h0:1 would stop shard s because no healthy and complete replica could take over.");
    t = layout("ca ba bc");
    expect_reason(&t, shard, "The loss of zone b would stop shard s because it needs 2 votes of masters and would have 1.");
    t = layout("aa aa aa");
    expect_reason(&t, shard, "");
    nodes[1].address = nodes[0].address;
    expect_reason(&t, shard,
                  "The loss of machine h0 in zone a would stop shard s because no healthy and complete replica could take over.");
}
END_TEST

START_TEST(risk__counts_the_members_and_witnesses_of_a_synchronous_shard)
{
    struct risk_shard shard = {.members = {{0, 1}, 2}, .witnesses = {{0, 2, 4}, 3}, .min_copies = 2};
    struct topology t = layout("ab bc ca");

    expect_reason(&t, shard,
                  "The loss of node h0:1 would stop shard s because it needs 2 in-sync copies for sync-min-copies and would have 1.");
    shard.min_copies = 1;
    expect_reason(&t, shard, "");
    shard.witnesses.nodes[1] = shard.witnesses.nodes[2] = TOPOLOGY_NONE;
    expect_reason(&t, shard, "The loss of node h0:1 would stop shard s because it needs 2 witnesses and would have 0.");
    nodes[1].up = false;
    expect_reason(&t, shard,
                  "Shard s is stopped because it needs 2 witnesses and has 1. "
                  "Start the missing nodes or use SYNCSET RESET if they are gone for good.");
}
END_TEST

START_TEST(risk__needs_no_votes_where_the_witnesses_elect)
{
    struct risk_shard shard = {.members = {{0, 1}, 2}, .witnesses = {{0, 1, 2}, 3}, .min_copies = 1, .elects_by_witnesses = true};
    struct topology t = layout("abc");

    expect_reason(&t, shard, "");
    t = layout("abb");
    expect_reason(&t, shard, "The loss of zone b would stop shard s because it needs 2 witnesses and would have 1.");
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("placement");

    tcase_add_test(tests, plan__spreads_the_masters_whenever_that_is_possible_and_moves_none_otherwise);
    tcase_add_loop_test(tests, plan__goes_around_a_node_that_is_not_movable, 0, 2);
    tcase_add_loop_test(tests, plan__spreads_over_machines_if_there_is_one_zone_or_none, 0, 2);
    tcase_add_test(tests, plan__moves_no_more_of_500_masters_than_it_must);
    tcase_add_test(tests, risk__names_the_node_machine_or_zone_that_an_asynchronous_shard_depends_on);
    tcase_add_test(tests, risk__counts_the_members_and_witnesses_of_a_synchronous_shard);
    tcase_add_test(tests, risk__needs_no_votes_where_the_witnesses_elect);
    return suite_run("placement", tests);
}
