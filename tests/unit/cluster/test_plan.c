/*
 * test_plan.c - the planner's steps, refusals and results on small sketches of clusters, and on a cluster of 1000 nodes.
 */
#include "base/rng.h"
#include "cluster/plan/plan.h"
#include "tests/unit/suite.h"

#include <ctype.h>

enum { REPLACE_AFTER_MS = 1000, RANDOM_CLUSTERS = 150 };

static struct inventory cluster;
static struct plan_goal goal;
static char story[PLAN_TEXT_SIZE * 2];
static unsigned moved_slots;

static void mark(size_t node, char sign)
{
    struct inventory_node *n = &cluster.nodes[node];

    if (sign == '+') {
        goal.wishes[node].joins = true;
        n->is_member = node == 0;
    }
    goal.wishes[node].leaves |= sign == '-';
    if (isdigit((unsigned char)sign))
        goal.wishes[node].shard_of = (size_t)(sign - '0');
    n->failed |= sign == '!' || sign == '#';
    n->up &= !n->failed && sign != '?';
    n->down_ms += sign == '#' ? REPLACE_AFTER_MS : 0;
    n->complete &= sign != '~';
    n->is_standby |= sign == '*';
}

static void clear(void)
{
    inventory_fini(&cluster);
    plan_goal_fini(&goal);
}

/*
 * Each letter is the zone of one node, and each word is a master with its replicas. A master in upper case has slots. After a node,
 * "+" means that it joins, a digit names the node whose shard it joins, and "-" means that it leaves. "~" is in a full sync, "?" does not
 * answer, "!" has failed, and "#" has been gone for long. "*" is in the standby region. Node i has the address hi:1.
 */
static void sketch(enum plan_job job, const char *text)
{
    const bool has_regions = strchr(text, '*') != NULL;
    size_t count = 0, master = 0, shards = 0, masters[INVENTORY_MEMBERS_MAX] = {0};

    clear();
    for (const char *at = text; *at != '\0'; at++)
        count += isalpha((unsigned char)*at) != 0;
    inventory_init(&cluster, count);
    plan_goal_init(&goal, job, &cluster);
    goal.replace_after_ms = REPLACE_AFTER_MS;
    for (count = 0; *text != '\0'; text++) {
        struct inventory_node *n = &cluster.nodes[count];

        if (*text == ' ') {
            master = count;
        } else if (!isalpha((unsigned char)*text)) {
            mark(count - 1, *text);
        } else {
            snprintf(n->id, sizeof n->id, "id%zu", count);
            snprintf(n->host, sizeof n->host, "h%zu", count);
            n->zone[0] = (char)tolower((unsigned char)*text);
            n->port = 1;
            n->master = master;
            n->is_member = n->up = n->complete = true;
            if (isupper((unsigned char)*text))
                masters[shards++] = count;
            goal.wishes[count++].restarts = job == PLAN_JOB_RESTART;
        }
    }
    for (size_t i = 0; i < count && has_regions; i++)
        snprintf(cluster.nodes[i].region, sizeof cluster.nodes[i].region, "%s", cluster.nodes[i].is_standby ? "west" : "east");
    for (unsigned slot = 0; slot < SLOTS && shards > 0; slot++)
        cluster.owners[slot] = masters[slot * shards / SLOTS];
}

/* Applies all steps, and returns them in short, followed by the reason for the end. */
static const char *run(void)
{
    struct buf text = {0};
    struct plan_step step;

    moved_slots = 0;
    goal.copies = plan_usual_copies(&cluster, &goal);
    for (plan_next(&cluster, &goal, &step); plan_step_is_action(&step); plan_next(&cluster, &goal, &step)) {
        for (size_t i = 0; i < step.move_count; i++)
            moved_slots += step.moves[i].slot_count;
        if (step.kind != PLAN_JOIN && text.size < PLAN_TEXT_SIZE) {
            buf_append_str(&text, plan_kind_name(step.kind));
            if (step.node != INVENTORY_NONE)
                buf_append_format(&text, " %zu", step.node);
            if (step.kind == PLAN_REPLICATE)
                buf_append_format(&text, ">%zu", step.other);
            buf_append_str(&text, ", ");
        }
        plan_apply(&cluster, &goal, &step);
        plan_step_fini(&step);
    }
    buf_append_format(&text, "%s: %s", plan_kind_name(step.kind), step.text);
    snprintf(story, sizeof story, "%.*s", (int)text.size, (const char *)text.data);
    buf_free(&text);
    return story;
}

#define EXPECT(beginning) ck_assert_msg(strncmp(run(), beginning, strlen(beginning)) == 0, "%s", story)
#define EXPECT_DONE() ck_assert_msg(strstr(run(), "done: ") != NULL, "%s", story)

static void set_bytes(unsigned first, unsigned end, uint64_t bytes)
{
    for (unsigned slot = first; slot < end; slot++)
        cluster.slot_bytes[slot] = bytes;
}

static uint64_t bytes_of(size_t master)
{
    uint64_t bytes = 0;

    for (unsigned slot = 0; slot < SLOTS; slot++)
        bytes += cluster.owners[slot] == master ? cluster.slot_bytes[slot] : 0;
    return bytes;
}

static void expect_separate_zones(void)
{
    for (size_t i = 0; i < cluster.count; i++)
        for (size_t k = 0; k < i; k++)
            if (cluster.nodes[i].master == cluster.nodes[k].master)
                ck_assert_msg(cluster.nodes[i].zone[0] != cluster.nodes[k].zone[0], "nodes %zu and %zu: %s", k, i, story);
}

static const struct {
    enum plan_job job;
    const char *sketch, *story;
} stories[] = {
    {PLAN_JOB_CREATE, "a+ b+ c+ b+ c+ a+", "replicate 3>0, replicate 4>1, replicate 5>2, assign, done"},
    {PLAN_JOB_CREATE, "a+ b+ c+ a+", "refused: Automatic failover needs 3 masters"},
    {PLAN_JOB_CREATE, "a+ a+ a+ a+ b+ c+", "refused: All copies of the new shard"},
    {PLAN_JOB_CREATE, "A+b c+", "refused: The nodes already belong to a cluster with h1:1."},
    {PLAN_JOB_CHANGE, "Ab Bc Ca a+ b+", "replicate 7>6, move, done"},
    {PLAN_JOB_CHANGE, "Ab Bc Ca a+ b+?", "refused: Node h7:1 cannot be reached."},
    {PLAN_JOB_CHANGE, "Ab B Ca c+", "replicate 5>2, done"},
    {PLAN_JOB_CHANGE, "Ab Bc Ca a+", "replicate 6>2, done"},
    {PLAN_JOB_CHANGE, "Ab Bc Ca A-b-", "move, remove 7, remove 6, done"},
    {PLAN_JOB_CHANGE, "Ab Bc! Ca A-b-", "wait: Node h3:1 is down."},
    {PLAN_JOB_CHANGE, "Ab Bc C-a-", "refused: Automatic failover needs 3 masters"},
    {PLAN_JOB_CHANGE, "A-b-", "refused: No shard would be left"},
    {PLAN_JOB_CHANGE, "Ab- Bc Ca", "refused: Without h1:1, its shard would have only 1 of 2 copies."},
    {PLAN_JOB_CHANGE, "Ab-c~ Bc Ca", "wait: Replica h2:1 does not have a complete copy yet."},
    {PLAN_JOB_CHANGE, "Ab-a Bc Ca", "refused: Without h1:1, all copies of its shard would be in one zone"},
    {PLAN_JOB_CHANGE, "Ab!- Bc Ca", "remove 1, done"},
    {PLAN_JOB_CHANGE, "Ab?- Bc Ca", "wait: Node h1:1 does not answer"},
    {PLAN_JOB_CHANGE, "A-b Bc Ca a+0", "replicate 6>0, failover 6, remove 0, done"},
    {PLAN_JOB_CHANGE, "a!- B Bc Ca a+0", "replicate 6>1, remove 0, failover 6, done"},
    {PLAN_JOB_CHANGE, "A!-b! Bc Ca a+0", "refused: Master h0:1 is down, and its shard has no other copy."},
    {PLAN_JOB_REPAIR, "Ab Bc Ca a", "done"},
    {PLAN_JOB_REPAIR, "Ab! Bc Ca b", "wait: Node h1:1 is down."},
    {PLAN_JOB_REPAIR, "a! B Bc Ca a b", "wait: Node h0:1 is down."},
    {PLAN_JOB_REPAIR, "Ab# Bc Ca a b", "replicate 7>0, remove 1, done"},
    {PLAN_JOB_REPAIR, "Ab# Bc Ca", "wait: The shard of h0:1 has 1 of 2 copies"},
    {PLAN_JOB_REPAIR, "Ab# Bcb Ca", "replicate 4>0, remove 1, done"},
    {PLAN_JOB_REPAIR, "Aa Bc Ca b", "replicate 6>0, done"},
    {PLAN_JOB_REPAIR, "A#b# Bc# Ca a b", "replicate 6>2, wait: Master h0:1 is down, and its shard has no other copy."},
    {PLAN_JOB_REPAIR, "A?b B?c Ca# a", "wait: Only 1 of 3 masters"},
    {PLAN_JOB_REPAIR, "Ab Bc Ca a b", "replicate 7>6, move, done"},
    {PLAN_JOB_REPAIR, "Ab Bc Ca ab~", "wait: Replica h7:1 does not have a complete copy yet."},
    {PLAN_JOB_REPAIR, "Ab Bc Ca a a", "wait: All copies of the new shard"},
    {PLAN_JOB_RESTART, "Ab Ba", "restart 1, restart 3, failover 1, restart 0, failover 3, restart 2, done"},
    {PLAN_JOB_RESTART, "Ab Bc! Ca", "wait: Node h3:1 is down."},
    {PLAN_JOB_RESTART, "A B C", "refused: Master h0:1 has no replica"},
    {PLAN_JOB_CREATE, "a+ b+ c+ b+ c+ a+ x*+ y*+ z*+",
     "replicate 3>0, replicate 4>1, replicate 5>2, assign, replicate 6>0, replicate 7>1, replicate 8>2, done"},
    {PLAN_JOB_CHANGE, "Ab Ba x*+ y*+ x*+ y*+", "replicate 4>0, replicate 5>2, replicate 6>2, replicate 7>0, done"},
    {PLAN_JOB_CHANGE, "Ax* By* Cz* d+", "refused: The standby region has no node for the new shard"},
    {PLAN_JOB_CHANGE, "Ax* By* Cz* d+ x*+", "move, replicate 7>6, done"},
    {PLAN_JOB_CHANGE, "Ax*y* By* Cz* d+", "move, replicate 1>7, done"},
    {PLAN_JOB_CHANGE, "Ax* By* Cz* D-x*-", "move, remove 7, remove 6, done"},
    {PLAN_JOB_CHANGE, "Ax* By* Cz* D-x*", "move, replicate 7>2, remove 6, done"},
    {PLAN_JOB_CHANGE, "Ab-x* Bay*", "refused: Without h1:1, its shard would have only 1 of 2 copies."},
    {PLAN_JOB_CHANGE, "A-bx*! Bay*? a+0", "replicate 6>0, failover 6, remove 0, done"},
    {PLAN_JOB_CHANGE, "Ax*- By*", "refused: Without h1:1, the shard of h0:1 would have no standby copy."},
    {PLAN_JOB_CHANGE, "Ax*-z*~ By*", "wait: Node h2:1 has no complete standby copy yet."},
    {PLAN_JOB_CHANGE, "Ax*- By*!-", "remove 1, remove 3, done"},
    {PLAN_JOB_CHANGE, "Ab!c!x*!-", "refused: Most active nodes are down"},
    {PLAN_JOB_CHANGE, "Ab!x*!-", "remove 2, done"},
    {PLAN_JOB_CHANGE, "A!x*- By*- Cz*-", "refused: Master h0:1 is down"},
    {PLAN_JOB_CHANGE, "Ax* By*- z*+3", "replicate 4>2, remove 3, done"},
    {PLAN_JOB_CHANGE, "Ax* By*- c+3", "refused: Node h4:1 cannot replace a node of another region."},
    {PLAN_JOB_REPAIR, "Ab#x*# Bay*# b", "replicate 6>0, remove 1, done"},
    {PLAN_JOB_REPAIR, "Ab#x* Bay* z*", "wait: The shard of h0:1 has 1 of 2 copies"},
    {PLAN_JOB_RESTART, "Abx*", "restart 2, restart 1, failover 1, restart 0, done"},
    {PLAN_JOB_RESTART, "Ax*", "refused: Master h0:1 has no replica"},
};

START_TEST(plan__takes_the_expected_steps)
{
    sketch(stories[_i].job, stories[_i].sketch);
    EXPECT(stories[_i].story);
}
END_TEST

START_TEST(create__separates_the_copies_whenever_the_zones_allow_it)
{
    struct rng rng;

    rng_seed(&rng, suite_seed(1));
    for (unsigned round = 0; round < RANDOM_CLUSTERS; round++) {
        size_t copies = 2 + rng_below(&rng, 2), shards = 3 + rng_below(&rng, 5), zones = copies + rng_below(&rng, 3), in[5] = {0};
        char text[80] = "";

        for (size_t nodes = 0; nodes < copies * shards;) {
            size_t zone = rng_below(&rng, zones);

            if (in[zone]++ < shards)
                snprintf(text + 3 * nodes++, 4, "%c+ ", (char)('a' + zone));
        }
        sketch(PLAN_JOB_CREATE, text);
        goal.copies = (unsigned)copies;
        ck_assert_msg(strstr(run(), "done: ") != NULL, "%s: %s", text, story);
        expect_separate_zones();
    }
}
END_TEST

START_TEST(scaling_in__exchanges_replicas_to_keep_the_zones_apart)
{
    sketch(PLAN_JOB_CHANGE, "Ab Ba Ca- Cb-");
    goal.shards = 3;
    EXPECT_DONE();
    ck_assert_uint_eq(moved_slots, SLOTS / 4);
    expect_separate_zones();
}
END_TEST

START_TEST(repair__keeps_spares_and_uses_no_node_that_has_keys)
{
    sketch(PLAN_JOB_REPAIR, "Ab Bc Ca a b");
    goal.spares = 1;
    EXPECT("done");
    sketch(PLAN_JOB_REPAIR, "Ab! Bc Ca b");
    cluster.nodes[1].wiped = cluster.nodes[6].has_keys = true;
    EXPECT("wait: The shard of h0:1 has 1 of 2 copies");
    cluster.nodes[6].has_keys = false;
    EXPECT("replicate 6>0, remove 1, done");
}
END_TEST

START_TEST(replacing__waits_if_the_inventory_was_taken_during_a_failover)
{
    sketch(PLAN_JOB_CHANGE, "A!- b Bc Ca a+0");
    cluster.nodes[1].has_keys = true;
    EXPECT("wait: Master h0:1 is down, and no replica has taken over yet.");
}
END_TEST

START_TEST(restart__keeps_the_in_sync_set_and_the_witnesses_working)
{
    sketch(PLAN_JOB_RESTART, "Ab");
    cluster.nodes[0].members = (struct risk_list){{0}, 1};
    EXPECT("wait: Replica h1:1 is not in sync");
    cluster.nodes[0].members = (struct risk_list){{0, 1}, 2};
    cluster.nodes[0].witnesses = (struct risk_list){{0, 1, INVENTORY_NONE}, 3};
    EXPECT("wait: Without h1:1, the shard of h0:1 would not have a majority");
    cluster.nodes[0].min_copies = 2;
    EXPECT("refused: Without h1:1, the shard of h0:1 would stop");
    goal.accepts_risk = true;
    EXPECT("restart 1, failover 1, restart 0, done");
}
END_TEST

START_TEST(plan__sends_no_data_to_a_disk_that_is_too_small)
{
    const char *const sketches[] = {"Ab Bc Ca a+ b+", "Ab- Bc Ca a b+1", "Ab Bc A-b- Ca", "Ab Bc C a!- a a+5"};

    sketch(PLAN_JOB_CHANGE, sketches[_i]);
    set_bytes(0, SLOTS, 100000);
    cluster.nodes[7].disk_free_bytes = 100000000;
    ck_assert_msg(strstr(run(), "refused: Node h7:1 needs") != NULL && strstr(story, "move") == NULL, "%s", story);
}
END_TEST

START_TEST(rebalance__divides_the_slots_exactly_by_weight)
{
    sketch(PLAN_JOB_REBALANCE, "A b c");
    goal.balance = PLAN_BALANCE_SLOTS;
    set_bytes(0, 100, 1000000);
    goal.wishes[2].weight = 2;
    EXPECT("move, done");
    for (unsigned slot = 0; slot < SLOTS; slot++)
        ck_assert_uint_eq(cluster.owners[slot], slot < SLOTS / 2 ? slot / (SLOTS / 4) : 2);
    goal.wishes[0].weight = goal.wishes[1].weight = goal.wishes[2].weight = 0;
    EXPECT("refused: The weights are all 0.");
}
END_TEST

START_TEST(rebalance__evens_out_both_bytes_and_slots)
{
    sketch(PLAN_JOB_REBALANCE, "A B C");
    set_bytes(0, 300, 1000000);
    EXPECT("move, done");
    ck_assert_uint_le(moved_slots, 400);
    for (size_t i = 0; i < 3; i++)
        ck_assert_uint_le(bytes_of(i), 105000000);
}
END_TEST

START_TEST(rebalance__leaves_a_small_imbalance_alone)
{
    sketch(PLAN_JOB_REBALANCE, "A B C");
    set_bytes(0, SLOTS, 1000);
    set_bytes(0, 5000, 1040);
    EXPECT("done");
}
END_TEST

START_TEST(adding__continues_after_an_interruption_and_moves_slots_only_to_the_new_shard)
{
    sketch(PLAN_JOB_CHANGE, "Ab Bc Ca ab");
    goal.wishes[6].joins = goal.wishes[7].joins = true;
    for (unsigned slot = 0; slot < 4462; slot++)
        cluster.owners[slot] = slot < 1000 ? 6 : 2;
    EXPECT("move, done");
    ck_assert_uint_eq(inventory_slot_count(&cluster, 0), 1000);
    ck_assert_uint_eq(inventory_slot_count(&cluster, 6), (SLOTS - 1000) / 3);
    ck_assert_uint_eq(moved_slots, (SLOTS - 1000) / 3 - 1000);
}
END_TEST

START_TEST(standby__ends_even_and_in_separate_zones_whichever_shards_its_nodes_have_chosen)
{
    enum { SHARDS = 3, NODES = 6, CHOICES = 4096, STRIDE = 13 }; /* each node has one of the shards, or none */

    for (unsigned choice = 0; choice < CHOICES; choice += STRIDE) {
        unsigned copies[SHARDS + NODES] = {0};

        sketch(PLAN_JOB_CHANGE, "A B C x*+ y*+ z*+ y*+ z*+ x*+");
        for (unsigned i = SHARDS, rest = choice; i < cluster.count; i++, rest /= SHARDS + 1) {
            cluster.nodes[i].is_member = true;
            cluster.nodes[i].master = rest % (SHARDS + 1) < SHARDS ? rest % (SHARDS + 1) : i;
        }
        EXPECT_DONE();
        expect_separate_zones();
        for (size_t i = SHARDS; i < cluster.count; i++)
            copies[cluster.nodes[i].master]++;
        ck_assert_msg(copies[0] == 2 && copies[1] == 2 && copies[2] == 2, "choice %u: %s", choice, story);
    }
}
END_TEST

START_TEST(plan__creates_shrinks_and_grows_a_cluster_of_1000_nodes)
{
    char text[3 * INVENTORY_MEMBERS_MAX + 1];
    size_t master;

    for (size_t i = 0; i < INVENTORY_MEMBERS_MAX; i++)
        snprintf(text + 3 * i, 4, "%c+ ", (char)('a' + i % 3));
    sketch(PLAN_JOB_CREATE, text);
    for (size_t i = 0; i < cluster.count; i++)
        cluster.nodes[i].is_member = true;
    EXPECT_DONE();
    goal.job = PLAN_JOB_CHANGE;
    set_bytes(0, SLOTS, 1000000);
    master = cluster.owners[0];
    for (unsigned turn = 0; turn < 2; turn++) {
        for (size_t i = 0; i < cluster.count; i++) {
            goal.wishes[i].joins = !cluster.nodes[i].is_member;
            goal.wishes[i].leaves = turn == 0 && cluster.nodes[i].master == master;
        }
        EXPECT_DONE();
        ck_assert_msg(moved_slots == 32 || moved_slots == 33, "%u slots: %s", moved_slots, story);
        for (size_t i = 0; i < cluster.count; i++)
            ck_assert_uint_le(inventory_slot_count(&cluster, i), 34);
        expect_separate_zones();
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("plan");

    tcase_set_timeout(tests, 600);
    tcase_add_checked_fixture(tests, NULL, clear);
    tcase_add_loop_test(tests, plan__takes_the_expected_steps, 0, sizeof stories / sizeof *stories);
    tcase_add_test(tests, create__separates_the_copies_whenever_the_zones_allow_it);
    tcase_add_test(tests, scaling_in__exchanges_replicas_to_keep_the_zones_apart);
    tcase_add_test(tests, repair__keeps_spares_and_uses_no_node_that_has_keys);
    tcase_add_test(tests, replacing__waits_if_the_inventory_was_taken_during_a_failover);
    tcase_add_test(tests, restart__keeps_the_in_sync_set_and_the_witnesses_working);
    tcase_add_loop_test(tests, plan__sends_no_data_to_a_disk_that_is_too_small, 0, 4);
    tcase_add_test(tests, rebalance__divides_the_slots_exactly_by_weight);
    tcase_add_test(tests, rebalance__evens_out_both_bytes_and_slots);
    tcase_add_test(tests, rebalance__leaves_a_small_imbalance_alone);
    tcase_add_test(tests, adding__continues_after_an_interruption_and_moves_slots_only_to_the_new_shard);
    tcase_add_test(tests, standby__ends_even_and_in_separate_zones_whichever_shards_its_nodes_have_chosen);
    tcase_add_test(tests, plan__creates_shrinks_and_grows_a_cluster_of_1000_nodes);
    return suite_run("plan", tests);
}
